/** Values that are cheap to produce, differ for each write, and do not repeat within 32 MiB. */
import { randomBytes } from "node:crypto";

export const VALUE_BYTES = 256;
const VALUE_BYTES_MAX = 64 * 1024;
/** A prime, so that values start at other offsets after the position wraps around. */
const OFFSETS = 33_554_393;

/** Base64, because every API here accepts it as text without escaping. */
const pool = Buffer.from(
  randomBytes(Math.ceil(((OFFSETS + VALUE_BYTES_MAX) * 3) / 4)).toString("base64"),
  "latin1",
);
let offset = 0;

export function nextValue(bytes: number): string {
  const value = pool.toString("latin1", offset, offset + bytes);
  offset = (offset + bytes) % OFFSETS;
  return value;
}
