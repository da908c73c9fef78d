/**
 * Finds the end of a damaged record, so that a reader can continue after it. Three parts of a
 * record show where it ends, and two of them must agree:
 *
 *     [stated length] [checksum] [payload, whose contents imply a length]
 *
 *     damaged part          proof of the end
 *     a value               the stated and the implied length are equal
 *     the stated length     the checksum matches at the implied length
 *     the implied length    the checksum matches at the stated length, after a correction
 *
 * The stated length alone proves nothing, because the checksum does not cover it, and a wrong
 * length could lead into a value that imitates records.
 */
import { crc32 } from "../../base/crc32";
import { ByteReader, MalformedError, viewOf } from "../../codec/byte-reader";
import { RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import { readConfiguration } from "../../codec/configurations";
import { COMMAND_OVERHEAD_BYTES, ENTRY_PREFIX } from "../../codec/entries";
import { BATCH_MAGIC, impliedHeaderLength } from "./segment-format";

/** Offsets in the payload of an entry. A command's body is a marker, a length and the command. */
const COMMAND_OFFSET = COMMAND_OVERHEAD_BYTES - RECORD_HEADER_BYTES;
const COMMAND_LENGTH_OFFSET = COMMAND_OFFSET - 4;
const BODY_OFFSET = COMMAND_LENGTH_OFFSET - 1;
/** The search for one wrong byte takes quadratic time. Commands do not need it. */
const SEARCHED_BYTES_MAX = 2048;

/** Returns the end of the record at `offset`, or null if there is no proof of it. */
export function proveRecordEnd(reader: ByteReader, offset: number): number | null {
  const start = offset + RECORD_HEADER_BYTES;
  const rest = reader.bytes.subarray(start);
  if (rest.length <= BODY_OFFSET) return null;
  const stated = reader.view.getUint32(offset);
  const checksum = reader.view.getInt32(offset + 4);
  const matches = (payload: Uint8Array) => (crc32(payload) | 0) === checksum;
  for (const length of impliedLengths(rest)) {
    if (length > rest.length) continue;
    if (length === stated || matches(rest.subarray(0, length))) return start + length;
  }
  if (stated <= BODY_OFFSET || stated > rest.length) return null;
  for (const payload of corrections(new Uint8Array(rest.subarray(0, stated)))) {
    if (matches(payload)) return start + stated;
  }
  return null;
}

/** Like `proveRecordEnd`, but computes no checksum, so both lengths must be intact. */
export function confirmRecordEnd(reader: ByteReader, offset: number): number | null {
  const start = offset + RECORD_HEADER_BYTES;
  const rest = reader.bytes.subarray(start);
  if (rest.length <= BODY_OFFSET) return null;
  const stated = reader.view.getUint32(offset);
  if (stated <= BODY_OFFSET || stated > rest.length) return null;
  for (const length of impliedLengths(rest)) {
    if (length === stated) return start + length;
  }
  return null;
}

/** Searches for bytes that begin like a header or an entry. They may be part of a value. */
export function findRecordStart(reader: ByteReader, start: number, end: number): number | null {
  const last = Math.min(end, reader.bytes.length - RECORD_HEADER_BYTES - BODY_OFFSET);
  for (let offset = start; offset < last; offset++) {
    const prefix = reader.view.getInt32(offset + RECORD_HEADER_BYTES);
    if (prefix === BATCH_MAGIC || prefix >>> 8 === ENTRY_PREFIX) return offset;
  }
  return null;
}

/** Yields the length of the payload as a batch header, as a command and as another entry. */
function* impliedLengths(bytes: Uint8Array): Generator<number> {
  const headerBytes = impliedHeaderLength(bytes);
  if (headerBytes !== null) yield headerBytes;
  const hasLength = bytes.length >= COMMAND_OFFSET;
  const commandBytes = hasLength ? viewOf(bytes).getUint32(COMMAND_LENGTH_OFFSET) : 0;
  if (commandBytes > 0) yield COMMAND_OFFSET + commandBytes;
  const body = new ByteReader("log", bytes);
  body.position = BODY_OFFSET;
  try {
    if (!body.nil()) readConfiguration(body);
    yield body.position;
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
  }
}

/** Changes `payload` in place into what it may have been before its body's length was damaged. */
function* corrections(payload: Uint8Array): Generator<Uint8Array> {
  if (payload.length <= SEARCHED_BYTES_MAX) {
    for (const [at, found] of payload.entries()) {
      for (let byte = 0; byte < 256; byte++) {
        payload[at] = byte;
        yield payload;
      }
      payload[at] = found;
    }
  }
  if (payload.length <= COMMAND_OFFSET) return;
  viewOf(payload).setUint32(COMMAND_LENGTH_OFFSET, payload.length - COMMAND_OFFSET);
  yield payload;
}
