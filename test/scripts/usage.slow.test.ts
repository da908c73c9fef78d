import { describe, expect, test } from "bun:test";
import { projectRoot } from "../architecture/source";
import { runProgram } from "../support/run-program";

const run = (...args: string[]) => runProgram([process.execPath, ...args], { cwd: projectRoot });

describe.each([
  ["simulate", "scripts/simulate.ts"],
  ["build:binary", "scripts/build-binary.ts"],
  ["build:playground", "scripts/build-playground.ts"],
  ["build:release", "scripts/build-release.ts"],
  ["build:rootfs", "scripts/build-rootfs.ts"],
  ["test:file", "scripts/test-file.ts"],
  ["bench", "bench/main.ts"],
  ["bench:report", "bench/report.ts"],
  ["generate", "scripts/manual-tables.ts"],
  ["chart", "scripts/chart.ts"],
])("npm run %s", (name, path) => {
  test("prints its usage for --help, and a short error for an unknown option", async () => {
    const [help, wrong] = await Promise.all([run(path, "--help"), run(path, "--nope")]);
    expect(help).toMatchObject({ exitCode: 0, stderr: "" });
    expect(help.stdout).toStartWith(`usage: npm run ${name}`);
    expect(wrong).toMatchObject({ exitCode: 2, stdout: "" });
    expect(wrong.stderr).toContain(`usage: npm run ${name}`);
    expect(wrong.stderr.trim().split("\n").length).toBeLessThanOrEqual(2);
  });
});

test("npm run simulate names a scenario that it cannot read", async () => {
  const { exitCode, stderr } = await run("scripts/simulate.ts", "--scenario", "missing.json");
  expect(stderr).toMatch(/^cannot read missing.json: .*\nusage: .*\n$/);
  expect(exitCode).toBe(2);
});
