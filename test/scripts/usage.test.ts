/** The longest commands must not start for `--help`. An empty PATH stops them if they do. */
import { expect, test } from "bun:test";
import { projectRoot } from "../architecture/source";
import { runProgram } from "../support/run-program";

const run = (...command: string[]) =>
  runProgram(command, { cwd: projectRoot, env: { PATH: "/nonexistent" } });
const bash = Bun.which("bash");

test(".ci/run prints its usage for --help, and rejects other arguments", async () => {
  const usage = "usage: .ci/run\n";
  expect(await run(bash, ".ci/run", "--help")).toEqual({ exitCode: 0, stdout: usage, stderr: "" });
  const stderr = `unknown argument locks\n${usage}`;
  expect(await run(bash, ".ci/run", "locks")).toEqual({ exitCode: 2, stdout: "", stderr });
});

test("npm run test:kubernetes prints its usage for --help", async () => {
  const { exitCode, stdout } = await run(process.execPath, "test/kubernetes/run.ts", "--help");
  expect(stdout).toStartWith("usage: npm run test:kubernetes");
  expect(exitCode).toBe(0);
});
