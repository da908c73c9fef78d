/** Checks the history of a load for linearizability. */
import { expect } from "bun:test";
import { checkLinearizability } from "../../checker/linearizability/linearizability";
import type { LoadHistory } from "./history";

/** Minimum number of writes for the check to be meaningful. */
const WRITES_MIN = 30;

/** Fails if the history is not linearizable or the check is inconclusive. */
export function expectLinearizable(history: LoadHistory): void {
  const result = checkLinearizability(history.operations);
  const summary = `${history.summary()}; ${result.kind} in ${result.steps} steps`;
  if (result.kind === "violation") throw new Error(`${summary}\n${result.explanation}`);
  expect(result.kind, summary).toBe("linearizable");
  expect(history.written, summary).toBeGreaterThan(WRITES_MIN);
}
