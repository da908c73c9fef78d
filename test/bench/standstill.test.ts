/** A machine stall invalidates the measurement that it interrupts. */
import { expect, test } from "bun:test";
import { STANDSTILL_MS, undisturbed, type Watched, watched } from "../../bench/standstill";

/** Creates work that counts its runs, and a watcher that reports these pauses. */
function rig(pausesMs: readonly number[], work: (run: number) => Promise<number>) {
  const logged: string[] = [];
  let runs = 0;
  const watch = async <Result>(task: () => Promise<Result>): Promise<Watched<Result>> => {
    const longestPauseMs = pausesMs[runs++] ?? 0;
    const [outcome] = await Promise.allSettled([task()]);
    return { outcome, longestPauseMs };
  };
  const result = undisturbed(() => work(runs), { print: (line) => logged.push(line), watch });
  return { result, logged };
}

test("a measurement without a stall is not repeated", async () => {
  const { result, logged } = rig([STANDSTILL_MS - 1], async (run) => run);
  expect(await result).toBe(1);
  expect(logged).toEqual([]);
});

test("a stalled measurement is repeated, whether or not it failed", async () => {
  const { result, logged } = rig([STANDSTILL_MS, 90_000.4], async (run) => {
    if (run === 2) throw new Error("an election");
    return run;
  });
  expect(await result).toBe(3);
  expect(logged).toEqual([
    `the machine stalled for ${STANDSTILL_MS} ms; retrying`,
    "the machine stalled for 90000 ms; retrying",
  ]);
});

test("an error without a stall is rethrown", () => {
  const { result } = rig([], async () => {
    throw new Error("refused");
  });
  expect(result).rejects.toThrow("refused");
});

test("gives up if the machine stalls on every attempt", () => {
  const { result } = rig(Array(9).fill(STANDSTILL_MS), async (run) => run);
  expect(result).rejects.toThrow("stalled 4 times");
});

test("detects a pause of this process", async () => {
  const { longestPauseMs, outcome } = await watched(async () => {
    const endMs = performance.now() + 150;
    while (performance.now() < endMs);
    return "done";
  });
  expect(outcome).toEqual({ status: "fulfilled", value: "done" });
  expect(longestPauseMs).toBeGreaterThanOrEqual(45);
});
