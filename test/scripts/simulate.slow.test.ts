/** End-to-end tests of `npm run simulate`. */
import { describe, expect, test } from "bun:test";
import { projectRoot } from "../architecture/source";
import { runProgram } from "../support/run-program";

const simulate = (...args: readonly string[]) =>
  runProgram([process.execPath, "scripts/simulate.ts", ...args], { cwd: projectRoot });

/** In a run this short, the optimizing compilers cost more CPU time than they save. */
const replayShortSeed = () =>
  runProgram([process.execPath, "scripts/simulate.ts", "--seed", "403"], {
    cwd: projectRoot,
    env: { ...process.env, BUN_JSC_useDFGJIT: "0" },
  });

// The seeds draw short scenarios, because the length of a run does not matter here.
describe("npm run simulate", () => {
  test("replays a seed deterministically", async () => {
    const { exitCode, stdout: told } = await replayShortSeed();
    expect(exitCode).toBe(0);
    // Avoid printing thousands of lines on failure.
    expect(/this node is the leader of term \d+/.test(told)).toBe(true);
    expect(told.trim().split("\n").slice(-2)).toEqual([
      "all invariants held",
      expect.stringMatching(/trace [0-9a-f]{8}$/),
    ]);
    expect((await replayShortSeed()).stdout === told).toBe(true);
  });

  test("reports the invariant that a mutant violates, and fails", async () => {
    const { exitCode, stdout: told } = await simulate("--seed", "1", "--mutant", "vote-forgotten");
    expect(exitCode).toBe(1);
    expect(told).toMatch(/\nmonotonic state: node \d changes its vote/);
  });

  test("searches on all cores and prints a summary", async () => {
    const { exitCode, stderr, stdout: told } = await simulate("--seeds", "3", "--from", "173");
    expect(stderr).toContain("3/3 seeds, 0 failed");
    expect(told).toMatch(/^3 seeds, \d+ events in/);
    expect(told).toMatch(/\nactions: .*write \d+/);
    expect(told).toMatch(/\ncoverage: .*a leader was deposed \d/);
    expect(exitCode).toBe(0);
  });

  test("rejects invalid arguments", async () => {
    for (const args of [[], ["--seeds", "none"], ["--seed", "1", "--mutant", "no-such-mutant"]]) {
      expect((await simulate(...args)).exitCode).toBe(2);
    }
  });
});
