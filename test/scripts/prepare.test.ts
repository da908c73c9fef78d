/** `npx balsa` links the clone, which runs `prepare`. Only then may the build be skipped. */
import { expect, test } from "bun:test";
import { scripts } from "../../package.json";
import { DevFolder } from "../cluster/harness/dev-folder";

test.each([
  ["npx balsa", "npm_command=exec npm_package_resolved=null", ""],
  ["npx bun install", "npm_command=exec npm_package_resolved=", "built"],
  ["npm install", "npm_command=install npm_package_resolved=null", "built"],
])("prepare in a built clone, under %s", async (_, variables, output) => {
  await using folder = new DevFolder();
  await folder.run("rm dist && mkdir dist && touch dist/commit");
  await folder.run("echo 'echo built' >scripts/bun.sh && chmod +x scripts/bun.sh");
  expect(await folder.run(`${variables} ${scripts.prepare}`)).toBe(output);
});
