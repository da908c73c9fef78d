/**
 * The results of increments, touches and job operations. They need no history, because the decision
 * stores numbers for them, in the order of the steps.
 */
import { hasStoredResult, type StoredResultOperation } from "../../model/operation-kinds";
import { hasWindow, type OperationResult } from "../../model/txn";
import { type Step, take } from "./txn-path";

/** How many numbers the decision stores for an operation. */
export const countNumbers = (operation: StoredResultOperation): number =>
  hasWindow(operation) ? 2 : 1;

/** Takes the step's numbers from `numbers`. */
export function storedResult(
  step: StoredResultOperation,
  numbers: Iterator<number>,
): OperationResult {
  const value = take(numbers);
  if (step.op === "touch") return { op: "touch", touched: value === 1 };
  if (step.op !== "increment") return { op: "job", isApplied: value > 0 };
  return hasWindow(step)
    ? { op: "increment", value, resetMs: take(numbers) }
    : { op: "increment", value };
}

/** Counts the keys that steps other than deletes and moves have changed. */
export function countWrittenKeys(steps: readonly Step[], returned: readonly number[]): number {
  let count = 0;
  let position = 0;
  for (const step of steps) {
    if (step.op === "put") count++;
    if (!hasStoredResult(step)) continue;
    const value = returned[position] ?? 0;
    position += countNumbers(step);
    if (step.op === "increment") count++;
    else count += step.op === "touch" ? value : Math.max(0, value - 1);
  }
  return count;
}
