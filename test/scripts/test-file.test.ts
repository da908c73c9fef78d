/** Tests of `npm run test:file`. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bunTestArguments, testFileCommand } from "../../scripts/run-tests/test-files";
import { projectRoot } from "../architecture/source";

const QUICK = "test/store/log.test.ts";
const SLOW = "test/store/seeds.slow.test.ts";
const FAULT = "test/cluster/faults/log.test.ts";

const root = mkdtempSync(join(tmpdir(), "balsa-test-file-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
for (const path of [QUICK, SLOW, FAULT, "test/kubernetes/pods.test.ts", "examples/app.test.ts"]) {
  const body = `expect(${path !== FAULT}).toBe(true)`;
  await Bun.write(
    join(root, path),
    `import { expect, test } from "bun:test"; test("runs", () => ${body});`,
  );
}

test.each([
  [QUICK, [QUICK]],
  [`./${SLOW}`, [SLOW]],
  ["test/store/", [QUICK, SLOW]],
  ["seeds", [SLOW]],
  ["seeds.slow.test.ts", [SLOW]],
  ["faults/log", [FAULT]],
])("finds %s", (name, paths) => {
  expect(testFileCommand([name], root, root)).toEqual(bunTestArguments(paths));
});

test("a name selects a file together with its slow cases", async () => {
  const paths = ["test/api/keys.slow.test.ts", "test/api/keys.test.ts"];
  for (const path of paths) await Bun.write(join(root, path), "");
  expect(testFileCommand(["keys"], root, root)).toEqual(bunTestArguments(paths));
});

test("resolves absolute paths and paths from the user's folder, and passes options on", () => {
  const args = ["log.test.ts", join(root, FAULT), "-t", "seeds"];
  const command = testFileCommand(args, root, join(root, "test/store"));
  expect(command).toEqual([...bunTestArguments([QUICK, FAULT]), "-t", "seeds"]);
});

test("leaves the Kubernetes tests to their own runner", () => {
  expect(testFileCommand(["pods"], root, root)).toEqual(["test/kubernetes/run.ts"]);
});

test.each([
  [[], "name a test file"],
  [["seeds", "eeds"], "no test file is named eeds"],
  [["log"], `log is ambiguous:\n  ${FAULT}\n  ${QUICK}`],
  [["pods", "seeds"], "cannot run with other tests"],
])("rejects %j", (args, message) => {
  expect(() => testFileCommand(args, root, root)).toThrow(message);
});

test("runs files that bunfig.toml ignores, and exits with their result", async () => {
  for (const path of ["scripts", "src/base/thrown.ts"]) {
    cpSync(join(projectRoot, path), join(root, path), { recursive: true });
  }
  await Bun.write(join(root, "bunfig.toml"), '[test]\npathIgnorePatterns = ["test/**"]');
  const run = (name: string) => {
    const command = [process.execPath, "scripts/test-file.ts", name];
    const { exitCode, stderr } = Bun.spawnSync(command, { cwd: root, env: {} });
    return [exitCode, /\d+ fail|usage/.exec(stderr.toString())?.[0]];
  };
  expect(run("seeds")).toEqual([0, "0 fail"]);
  expect(run(FAULT)).toEqual([1, "1 fail"]);
  expect(run("missing")).toEqual([2, "usage"]);
});
