/**
 * CRC-32 (ISO-HDLC, as in zip and gzip), the checksum of every record and frame.
 *
 * Bun's native one takes 56 ns for a 300-byte record, `node:zlib`'s 61 ns and the table below
 * 695 ns, so Bun's is used where it exists and the table in a browser.
 */
import { bun } from "./bun";

const table = Uint32Array.from({ length: 256 }, (_, byte) => {
  let remainder = byte;
  for (let bit = 0; bit < 8; bit++) {
    remainder = remainder & 1 ? 0xedb88320 ^ (remainder >>> 1) : remainder >>> 1;
  }
  return remainder;
});

/** The portable implementation. A test compares it with the native one. */
export function crc32ByTable(bytes: Uint8Array, before = 0): number {
  let remainder = ~before;
  for (const byte of bytes) {
    remainder = (table[(remainder ^ byte) & 0xff] ?? 0) ^ (remainder >>> 8);
  }
  return ~remainder >>> 0;
}

/**
 * Returns the checksum of `bytes` as an unsigned 32-bit integer. To checksum data in chunks, pass
 * the checksum of the preceding bytes as `before`.
 *
 * Pass the result to a `DataView` as a signed number (`| 0`), which has the same bytes. Large
 * values in `getUint32` or `setUint32` can make the JIT deoptimize repeatedly.
 */
export const crc32: (bytes: Uint8Array, before?: number) => number =
  bun?.hash.crc32 ?? crc32ByTable;
