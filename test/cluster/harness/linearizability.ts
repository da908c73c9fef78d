/** Checks the history of a load for linearizability. */
import { expect } from "bun:test";
import { checkLinearizability } from "../../checker/linearizability/linearizability";
import type { LoadHistory } from "./history";

/** Minimum number of writes for the check to be meaningful. */
const WRITES_MIN = 30;

/** Fails if the history is not linearizable or the check is inconclusive. */
export function expectLinearizable(history: LoadHistory): void {
  const startMs = performance.now();
  const result = checkLinearizability(history.operations);
  const tookMs = Math.round(performance.now() - startMs);
  console.log(`${history.summary()}; ${result.kind} in ${result.steps} steps, ${tookMs} ms`);
  if (result.kind === "violation") throw new Error(result.explanation);
  expect(result.kind).toBe("linearizable");
  expect(history.written).toBeGreaterThan(WRITES_MIN);
}
