/** The script behind `npm start` and `npm run node`. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { DevFolder } from "../cluster/harness/dev-folder";

test("the lines of an edited Procfile run as written", async () => {
  await using folder = new DevFolder();
  await Bun.write(join(folder.path, "Procfile"), '# n0: no\nn1: false\n\nn2: echo "a:  b"\n');
  expect(await folder.run("scripts/procfile.sh start || echo $?")).toBe("a:  b\n1");
  expect(await folder.run("scripts/procfile.sh node 2 'c  d'")).toBe("a:  b c  d");
  await expect(folder.run("scripts/procfile.sh node 3")).rejects.toThrow("one of: n1 n2");
});

test("the default Procfile runs in one process", async () => {
  await using folder = new DevFolder();
  folder.resetProcfile();
  await folder.run("rm src && mkdir src");
  await Bun.write(join(folder.path, "src/balsa.sh"), '#!/bin/sh\necho "$@"\n');
  await folder.run("chmod +x src/balsa.sh");
  expect(await folder.run("scripts/procfile.sh start --tls")).toBe("dev --tls");
});
