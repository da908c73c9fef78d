/** The values that an increment works on: decimal integers that JavaScript represents exactly. */
import { readLatin1 } from "../../base/bytes";
import { type ValueSlice, valueInPlace } from "../../codec/value-slice";
import type { TxnRefusal } from "../../model/txn";
import type { ItemFields } from "./item-bytes";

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

/** Encodes the new value of a counter. Text stays text, and a new counter is a JSON number. */
export const encodeCounter = (counter: ItemFields | null, value: number): ValueSlice =>
  valueInPlace(
    counter?.kind === "text"
      ? { kind: "text", text: String(value) }
      : { kind: "json", json: String(value) },
  );
