/** Tests of `npm test`, in a repository of their own. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../architecture/source";
import { runProgram } from "../support/run-program";

const cwd = mkdtempSync(join(tmpdir(), "balsa-quick-"));
afterAll(() => rmSync(cwd, { recursive: true }));

const env = { PATH: process.env.PATH };
const ran = async (...args: string[]) => {
  const script = join(projectRoot, "scripts/quick-tests.ts");
  const { stderr, stdout } = await runProgram([process.execPath, script, ...args], { cwd, env });
  return `${stdout}${stderr}`.match(/(?<=ran:)\S+/g)?.sort();
};

test("--changed runs the affected slow files too, but no test on real processes", async () => {
  const write = (name: string) =>
    Bun.write(join(cwd, `test/${name}.test.ts`), `test("", () => console.log("ran:${name}"));`);
  const git = (...args: string[]) => runProgram(["git", ...args], { cwd, env });
  await Bun.write(join(cwd, "bunfig.toml"), '[test]\npathIgnorePatterns = ["**/*.slow.test.ts"]');
  await Promise.all(["old", "old.slow"].map(write));
  await git("init");
  await git("add", ".");
  await git("-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-m", "Start");
  await Promise.all(["new", "new.slow"].map(write));
  expect(await ran()).toEqual(["new", "old"]);
  await Promise.all(["cluster/faults/new", "kubernetes/new"].map(write));
  expect(await ran("--changed")).toEqual(["new", "new.slow"]);
});
