/** How a segment begins: a preamble, and a record that ties it to the log before it. */

import { ByteReader } from "../../codec/byte-reader";
import { ByteWriter, RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import { type LogEntry, type LogIndex, logIndex } from "../../model/types";
import { encodePreamble, hasPreamble, PREAMBLE_BYTES } from "../directory/data-files";

export interface SegmentHead {
  /** Number of the last batch before the segment; all up to it are durable. */
  readonly previousBatch: number;
  /** Where the log ended when the segment was created; 0 for an empty log. */
  readonly previousIndex: LogIndex;
  /** No earlier segment counts any more: a snapshot stands for all up to `previousIndex`. */
  readonly startsAnew: boolean;
}

const FORMAT = { magic: "BALSALOG", version: 2 } as const;
/** "HEAD" and "BTCH": no entry's payload begins so, and a scan behind damage can look for them. */
const HEAD_MAGIC = 0x48_45_41_44;
const BATCH_MAGIC = 0x42_54_43_48;
const HEAD_PAYLOAD_BYTES = 24;
const BATCH_PAYLOAD_BYTES = 40;

/** Where the first batch of a segment begins. Units: bytes. */
export const FIRST_BATCH_OFFSET = PREAMBLE_BYTES + RECORD_HEADER_BYTES + HEAD_PAYLOAD_BYTES;
/** Units: bytes. */
export const BATCH_HEADER_BYTES = RECORD_HEADER_BYTES + BATCH_PAYLOAD_BYTES;

/** Used again for each head and batch, because nothing else runs meanwhile. */
const writer = new ByteWriter();

/** All bytes before the first batch. Numbers are float64, exact up to 2^53. */
export function encodeSegmentHead(head: SegmentHead): Uint8Array {
  const start = writer.append(encodePreamble(FORMAT)).beginRecord();
  writer
    .u32(HEAD_MAGIC)
    .u32(head.startsAnew ? 1 : 0)
    .f64(head.previousBatch)
    .f64(head.previousIndex);
  return writer.endRecord(start).take();
}

/**
 * What the first bytes of a segment say, or null where they are cut or damaged.
 * Errors: as `hasPreamble`.
 */
export function decodeSegmentHead(bytes: Uint8Array, path: string): SegmentHead | null {
  if (!hasPreamble(bytes, FORMAT, path)) return null;
  const reader = new ByteReader("segment", bytes.subarray(0, FIRST_BATCH_OFFSET));
  if (reader.checkRecord(PREAMBLE_BYTES) !== "intact") return null;
  if (reader.recordEnd(PREAMBLE_BYTES) !== FIRST_BATCH_OFFSET) return null;
  reader.position = PREAMBLE_BYTES + RECORD_HEADER_BYTES;
  if (reader.u32() !== HEAD_MAGIC) return null;
  const startsAnew = reader.u32() === 1;
  return { startsAnew, previousBatch: reader.f64(), previousIndex: logIndex(reader.f64()) };
}

/**
 * What one append writes: a header record and the entries' records, in one piece.
 *
 * Batches are numbered from 1 without a gap, truncating ones included, and each header names the
 * last batch that was durable when it was written: the *durable mark*. Recovery compares numbers of
 * batches, not of entries, for an index means another entry after every truncation.
 */

export interface BatchHeader {
  readonly number: number;
  /** Invariant: at most the last index before the batch plus one; lower, it truncates. */
  readonly firstIndex: LogIndex;
  readonly count: number;
  /** Everything up to this batch was durable. Invariant: `durableBatch < number`. */
  readonly durableBatch: number;
  /** Known committed when the batch was written. */
  readonly commitIndex: LogIndex;
}

/** A batch while it is being read. Invariant: `taken <= header.count`. */
export interface OpenBatch {
  readonly header: BatchHeader;
  /** Where its header stands, in bytes from the segment's start. */
  readonly offset: number;
  /** How many of its entries were read. */
  taken: number;
}

/** Writes the header and, behind it, those of the batch's records that are not on disk yet. */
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
  return writer.take();
}

/** The header in the intact record at `offset`, or null where that is something else. */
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

/** All intact headers at any place behind `offset`, where the order of records is lost. */
export function* findBatchHeaders(reader: ByteReader, offset: number): Generator<BatchHeader> {
  const { bytes } = reader;
  for (let at = offset + RECORD_HEADER_BYTES; ; at++) {
    at = bytes.indexOf(BATCH_MAGIC >>> 24, at);
    if (at === -1 || at + 4 > bytes.length) return;
    const start = at - RECORD_HEADER_BYTES;
    if (reader.view.getUint32(at) !== BATCH_MAGIC) continue;
    const header = reader.checkRecord(start) === "intact" ? readBatchHeader(reader, start) : null;
    if (header) yield header;
  }
}
