import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runProgram } from "./run-program";

const folder = mkdtempSync(join(tmpdir(), "balsa-sleep-"));
afterAll(() => rmSync(folder, { recursive: true }));

const HEAD = `
import { test } from "bun:test";
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { sleep as sleepOn } from "${import.meta.dir}/../../src/api/service/sleep";
import { defaultRuntime, pause } from "${import.meta.dir}/../../src/client/http/runtime";
import { bunClock } from "${import.meta.dir}/../../src/platform/clock";
import { until } from "${import.meta.dir}/until";
const repeat = async (times, step) => { for (let at = 0; at < times; at++) await step(); };
const hasPassed = (ms, endMs = performance.now() + ms) => () => performance.now() > endMs;
const resolved = (ms, { promise, resolve } = Promise.withResolvers()) =>
  setTimeout(resolve, ms) && promise;
`;

const TOO_LONG = {
  "Bun.sleep": "Bun.sleep(1001)",
  "timers/promises": "sleep(1001)",
  "a promise": "new Promise((resolve) => setTimeout(() => resolve(), 1001))",
  withResolvers: "resolved(1001)",
  "a loop on the real clock": "repeat(11, () => sleepOn(bunClock, 100))",
  "sleeps around a poll": "repeat(2, () => sleep(600).then(() => until(() => true)))",
  "a loop of short sleeps": "repeat(21, () => sleep(50))",
  "a loop beside a process": "spawn('true') && repeat(11, () => sleep(100))",
  "a loop with other work": "repeat(11, () => sleep(100).then(() => Bun.file(Bun.main).text()))",
};
const ALLOWED = {
  "the limit": "repeat(10, () => Bun.sleep(100))",
  "overlapping sleeps": "Promise.all([sleep(600), sleep(600)])",
  "an aborted sleep": "sleep(5000, null, { signal: AbortSignal.timeout(1) }).catch(() => {})",
  polls: "until(hasPassed(1100), { intervalMs: 100 })",
  "polls for a process": "spawn('true') && repeat(21, () => sleep(50))",
  "the pauses of a client": "pause(defaultRuntime, 1001)",
  "a poll that times out": "until(() => sleep(1001, true))",
  "a timer in the background": "setTimeout(() => {}, 1001) && until(hasPassed(1100))",
  "a loop that it leaves running": "void repeat(11, () => sleep(100))",
};

/** Runs one concurrent test for each expression, and returns the output. */
async function run(file: string, cases: Record<string, string>) {
  const tests = Object.entries(cases).map(
    ([name, code]) => `test.concurrent.each([1])("${name}", async () => { await (${code}); });`,
  );
  writeFileSync(join(folder, file), HEAD + tests.join("\n"));
  const preload = join(import.meta.dir, "../preload.ts");
  const command = [
    process.execPath,
    "test",
    "--max-concurrency=99",
    "--preload",
    preload,
    `./${file}`,
  ];
  return (await runProgram(command, { cwd: folder, env: { PATH: process.env.PATH } })).stderr;
}

test("a test fails if it sleeps for over a second, unless its file is slow", async () => {
  const [quick, slow] = await Promise.all([
    run("a.test.ts", { ...TOO_LONG, ...ALLOWED }),
    run("a.slow.test.ts", { one: TOO_LONG["Bun.sleep"] }),
  ]);
  const namesOf = (result: string) =>
    quick.match(new RegExp(`(?<=^\\(${result}\\) ).+(?= \\[)`, "gm"))?.sort();
  expect(namesOf("fail")).toEqual(Object.keys(TOO_LONG).sort());
  expect(namesOf("pass")).toEqual(Object.keys(ALLOWED).sort());
  expect(quick).toContain("this test slept for 1100 ms of real time");
  expect(slow).toContain(" 1 pass\n 0 fail");
});
