/**
 * The format of a log segment: a preamble, a header that links it to the earlier log, and batches.
 *
 *     preamble: "BALSALOG" · u32 version · u32 CRC-32
 *     record: "HEAD" · u32 isReset · f64 previousBatch · f64 previousIndex
 *     for each batch:
 *       record: "BTCH" · u32 count · f64 number · f64 firstIndex · f64 durableBatch ·
 *                        f64 commitIndex
 *       record: an entry, see `codec/entries.ts`; repeated `count` times
 *
 * A record starts with its payload's u32 length and u32 CRC-32. Numbers are big-endian.
 */

import { ByteReader, viewOf } from "../../codec/byte-reader";
import { ByteWriter, RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import { type LogEntry, type LogIndex, logIndex } from "../../model/types";
import { encodePreamble, hasPreamble, PREAMBLE_BYTES } from "../directory/data-files";

export interface SegmentHead {
  /** The number of the last batch before this segment. It and all earlier batches are durable. */
  readonly previousBatch: number;
  /** The log's last index when the segment was created; 0 for an empty log. */
  readonly previousIndex: LogIndex;
  /** True if earlier segments are obsolete, because a snapshot covers up to `previousIndex`. */
  readonly isReset: boolean;
}

const FORMAT = { magic: "BALSALOG", version: 2 } as const;
/**
 * "HEAD" and "BTCH". No entry starts with them, so recovery can search for them after corruption.
 */
const HEAD_MAGIC = 0x48_45_41_44;
export const BATCH_MAGIC = 0x42_54_43_48;
const HEAD_PAYLOAD_BYTES = 24;
const BATCH_PAYLOAD_BYTES = 40;

/** The offset of the first batch in a segment. */
export const FIRST_BATCH_OFFSET = PREAMBLE_BYTES + RECORD_HEADER_BYTES + HEAD_PAYLOAD_BYTES;
export const BATCH_HEADER_BYTES = RECORD_HEADER_BYTES + BATCH_PAYLOAD_BYTES;

/** Shared between calls, which is safe because encoding is synchronous. */
const writer = new ByteWriter();

/** Encodes the preamble and the segment header. Numbers are float64, exact up to 2^53. */
export function encodeSegmentHead(head: SegmentHead): Uint8Array {
  const start = writer.append(encodePreamble(FORMAT)).beginRecord();
  writer
    .u32(HEAD_MAGIC)
    .u32(head.isReset ? 1 : 0)
    .f64(head.previousBatch)
    .f64(head.previousIndex);
  return writer.endRecord(start).take();
}

/**
 * Decodes a segment header. Returns null if it is truncated or corrupt. Throws like `hasPreamble`.
 */
export function decodeSegmentHead(bytes: Uint8Array, path: string): SegmentHead | null {
  if (!hasPreamble(bytes, FORMAT, path)) return null;
  const reader = new ByteReader("segment", bytes.subarray(0, FIRST_BATCH_OFFSET));
  if (reader.checkRecord(PREAMBLE_BYTES) !== "intact") return null;
  if (reader.recordEnd(PREAMBLE_BYTES) !== FIRST_BATCH_OFFSET) return null;
  reader.position = PREAMBLE_BYTES + RECORD_HEADER_BYTES;
  if (reader.u32() !== HEAD_MAGIC) return null;
  const isReset = reader.u32() === 1;
  return { isReset, previousBatch: reader.f64(), previousIndex: logIndex(reader.f64()) };
}

/**
 * Each append writes one batch, which is a header record followed by the records of its entries.
 *
 * Batches are numbered consecutively from 1, including those that truncate the log. Each header
 * names the last batch that was durable when it was written, called the durable mark. Recovery
 * compares batch numbers instead of log indexes, because a truncation reuses indexes.
 */
export interface BatchHeader {
  readonly number: number;
  /** At most the previous last index plus one. A lower value truncates the log. */
  readonly firstIndex: LogIndex;
  readonly count: number;
  /** Everything up to this batch was durable. Invariant: `durableBatch < number`. */
  readonly durableBatch: number;
  /** The commit index when the batch was written. */
  readonly commitIndex: LogIndex;
}

/** A batch while it is being read. Invariant: `taken <= header.count`. */
export interface OpenBatch {
  readonly header: BatchHeader;
  /** The offset of its header in the segment. */
  readonly offset: number;
  /** How many of its entries were read. */
  taken: number;
}

export interface Batch {
  readonly header: BatchHeader;
  readonly entries: readonly LogEntry[];
}

/**
 * Encodes a batch header followed by the records of `entries`. The result is valid until the next
 * call in this file.
 */
export function encodeBatch(header: BatchHeader, entries: readonly LogEntry[] = []): Uint8Array {
  const start = writer.beginRecord();
  writer
    .u32(BATCH_MAGIC)
    .u32(header.count)
    .f64(header.number)
    .f64(header.firstIndex)
    .f64(header.durableBatch)
    .f64(header.commitIndex)
    .endRecord(start);
  for (const { record } of entries) writer.append(record);
  return writer.takeSubarray();
}

/** Decodes the intact record at `offset` as a batch header. Returns null for any other record. */
export function readBatchHeader(reader: ByteReader, offset: number): BatchHeader | null {
  if (reader.recordEnd(offset) - offset !== BATCH_HEADER_BYTES) return null;
  reader.position = offset + RECORD_HEADER_BYTES;
  if (reader.u32() !== BATCH_MAGIC) return null;
  return {
    count: reader.u32(),
    number: reader.f64(),
    firstIndex: logIndex(reader.f64()),
    durableBatch: reader.f64(),
    commitIndex: logIndex(reader.f64()),
  };
}

/** Returns the length of a header's payload if `bytes` start like one, or else null. */
export const impliedHeaderLength = (bytes: Uint8Array): number | null =>
  viewOf(bytes).getUint32(0) === BATCH_MAGIC ? BATCH_PAYLOAD_BYTES : null;

/** Scans byte by byte for intact headers after `offset`, where record boundaries are unknown. */
export function* findBatchHeaders(reader: ByteReader, offset: number): Generator<BatchHeader> {
  const { bytes } = reader;
  for (let at = offset + RECORD_HEADER_BYTES; ; at++) {
    at = bytes.indexOf(BATCH_MAGIC >>> 24, at);
    if (at === -1 || at + 4 > bytes.length) return;
    const start = at - RECORD_HEADER_BYTES;
    if (reader.view.getUint32(at) !== BATCH_MAGIC) continue;
    // The length is checked first, because long checksums would make the scan quadratic.
    if (reader.recordEnd(start) !== start + BATCH_HEADER_BYTES) continue;
    const header = reader.checkRecord(start) === "intact" ? readBatchHeader(reader, start) : null;
    if (header) yield header;
  }
}
