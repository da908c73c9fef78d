/** Orders a stored value as a number, for `gt` and `lt`. */
import { readLatin1 } from "../../base/bytes";
import type { Value } from "../../model/types";

/** Text may be padded with zeros, or end with a line break. */
const NUMBER = /^\s*([+-]?\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,3}))?\s*$/;
/** A longer value is not parsed, so a comparison takes constant time. */
const NUMBER_BYTES_MAX = 128;

/** Three-way comparison with the JSON number `operand`. Returns null if `value` is no number. */
export function compareAsNumber(
  value: Uint8Array,
  kind: Value["kind"],
  operand: Uint8Array,
): number | null {
  const text = value.length > NUMBER_BYTES_MAX ? "" : readLatin1(value);
  if (!NUMBER.test(text)) return null;
  const bound = Number(readLatin1(operand));
  const difference = Number(text) - bound;
  // A JSON number is a double; see `strict-json.ts`. Text can have more digits, which break a tie.
  if (difference !== 0 || kind === "json") return difference;
  const [one, other] = [parseDecimal(text), parseDecimal(String(bound))];
  const unit = Math.min(one.power, other.power);
  const scale = ({ digits, power }: typeof one) => digits * 10n ** BigInt(power - unit);
  return Number(scale(one) - scale(other));
}

function parseDecimal(text: string): { readonly digits: bigint; readonly power: number } {
  const [, whole = "", fraction = "", power = "0"] = NUMBER.exec(text) ?? [];
  return { digits: BigInt(whole + fraction), power: Number(power) - fraction.length };
}
