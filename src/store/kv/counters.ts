/** The rules of increments. A counter is a decimal integer that JavaScript represents exactly. */
import { assert } from "../../base/assert";
import { readLatin1 } from "../../base/bytes";
import { type ValueSlice, valueInPlace } from "../../codec/value-slice";
import { hasWindow, type IncrementOperation, type TxnRefusal } from "../../model/txn";
import { type ItemFields, NO_DEADLINE } from "./item-bytes";
import { deadlineAfter } from "./key-expiry";
import type { KvState } from "./kv-state";
import { addToWindow, countInWindow, lastWindow, NO_WINDOWS, type Window } from "./windows";

/** A counter after an increment. */
export interface Counted {
  readonly value: number;
  readonly deadlineMs: number;
  readonly windows: readonly Window[];
  /** What the call has counted in: one of the windows, or else the whole key. */
  readonly own: Pick<Window, "count" | "endMs">;
}

/** Some JSON libraries write the integer 5 as `5.0`. */
const INTEGER = /^-?(?:0|[1-9][0-9]*)(?:\.0+)?$/;
/** A longer value is not parsed, so an increment takes constant time. */
const INTEGER_BYTES_MAX = 64;

/** Returns the sum of a key's value and `by`, or why there is none. An absent key counts as 0. */
export function addToCounter(counter: ItemFields | null, by: number): number | TxnRefusal {
  if (counter === null) return by;
  const { bytes, kind, valueEnd, valueStart } = counter;
  if (kind === "bytes" || valueEnd - valueStart > INTEGER_BYTES_MAX) return "notAnInteger";
  const text = readLatin1(bytes, valueStart, valueEnd);
  if (!INTEGER.test(text)) return "notAnInteger";
  const value = Number(text);
  const sum = value + by;
  return Number.isSafeInteger(value) && Number.isSafeInteger(sum) ? sum : "integerOverflow";
}

/**
 * Computes a validated increment. A plain one adds to all windows, as a refund must. Any other
 * write drops them. If it leaves a TTL, as a ban does, that holds for every rate limit.
 */
export function increment(
  state: KvState,
  counter: ItemFields | null,
  operation: IncrementOperation,
): Counted {
  const { by, ttlMs } = operation;
  const sum = addToCounter(counter, by);
  assert(typeof sum === "number", "an increment is validated before any step runs");
  const endMs = ttlMs === null ? NO_DEADLINE : deadlineAfter(state, ttlMs);
  const before = counter?.windows ?? NO_WINDOWS;
  const hasOwnTtl = counter !== null && counter.deadlineMs !== NO_DEADLINE && before.length === 0;
  if (!hasWindow(operation) || hasOwnTtl) {
    const deadlineMs = counter?.deadlineMs ?? endMs;
    const windows = before.map((one) => addToWindow(one, by));
    return { value: sum, deadlineMs, windows, own: { count: sum, endMs: deadlineMs } };
  }
  const count = before.length === 0 ? sum : by;
  const fresh = { limit: operation.windowLimit, lengthMs: operation.ttlMs, endMs, count };
  const windows = countInWindow(before, fresh, state.lastTimeMs);
  const value = Math.max(...windows.map((one) => one.count));
  return { value, deadlineMs: lastWindow(windows).endMs, windows, own: windows[0] };
}

/** Encodes the new value of a counter. Text stays text, and a new counter is a JSON number. */
export const encodeCounter = (counter: ItemFields | null, value: number): ValueSlice =>
  valueInPlace(
    counter?.kind === "text"
      ? { kind: "text", text: String(value) }
      : { kind: "json", json: String(value) },
  );
