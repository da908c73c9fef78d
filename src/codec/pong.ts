/**
 * The body of a pong. It is empty, or holds the low bandwidth at which the link's data arrives, in
 * bytes per second. Releases up to 0.4.0 send no body and ignore one.
 */
import { ByteReader } from "./byte-reader";

const RATE_BYTES = 4;

export function encodePong(bytesPerSecond: number | null): Uint8Array | undefined {
  if (bytesPerSecond === null) return undefined;
  const body = new Uint8Array(RATE_BYTES);
  new DataView(body.buffer).setUint32(0, bytesPerSecond);
  return body;
}

/** Returns the reported bandwidth, or null. Further bytes are left to later releases. */
export const decodePong = (body: Uint8Array): number | null =>
  body.length < RATE_BYTES ? null : new ByteReader("pong", body).u32();
