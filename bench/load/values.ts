/** Values that are cheap to produce, differ for each write, and do not repeat within 32 MiB. */
import { randomBytes } from "node:crypto";

export const VALUE_BYTES = 256;
const VALUE_BYTES_MAX = 64 * 1024;
/** A prime, so that values start at other offsets after the position wraps around. */
const OFFSETS = 33_554_393;
const POOL_BYTES = OFFSETS + VALUE_BYTES_MAX;

/** Returns a function that cuts consecutive values from `pool`. */
function valuesFrom(pool: Buffer): (bytes: number) => string {
  let offset = 0;
  return (bytes) => {
    const value = pool.toString("latin1", offset, offset + bytes);
    offset = (offset + bytes) % OFFSETS;
    return value;
  };
}

/** Base64, because every API here accepts it as text without escaping. */
export const nextValue = valuesFrom(
  Buffer.from(randomBytes(Math.ceil((POOL_BYTES * 3) / 4)).toString("base64"), "latin1"),
);

const FIELD_NAMES = ["name", "labels", "status", "image", "uid"];

function createDocumentPool(): Buffer {
  const pool = Buffer.alloc(POOL_BYTES);
  for (let length = 0; length < pool.length;) {
    const name = FIELD_NAMES[Math.floor(Math.random() * FIELD_NAMES.length)];
    const id = Math.floor(Math.random() * 2 ** 40).toString(16);
    length += pool.write(`"${name}":{"enabled":true,"id":"${id}"},`, length, "latin1");
  }
  return pool;
}

let documents: ((bytes: number) => string) | undefined;

/** Returns JSON-like text that compresses to about a fifth. The first call creates the pool. */
export function nextDocument(bytes: number): string {
  documents ??= valuesFrom(createDocumentPool());
  return documents(bytes);
}
