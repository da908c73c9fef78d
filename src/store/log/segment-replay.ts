/**
 * Reads the records of one segment into a `ReplayedLog` at startup. Normally, each batch header is
 * followed by its entries, and zeros end the segment. The replay stops at anything else, and
 * `log-replay.ts` decides how to continue.
 */
import { ByteReader, isZero, MalformedError } from "../../codec/byte-reader";
import { RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import { decodeEntryAt } from "../../codec/entries";
import type { LogEntry } from "../../model/types";
import type { ReplayedLog } from "./replayed-log";
import type { Segment } from "./segment";
import { FIRST_BATCH_OFFSET, type OpenBatch, readBatchHeader } from "./segment-format";

/** A record boundary in a segment. */
export interface ScanStart {
  readonly offset: number;
  /** The batch whose next entry is expected there, or null if a header is. */
  readonly openBatch: OpenBatch | null;
}

/** Where and why the replay of a segment stopped. */
export interface ScanEnd {
  /** The end of the usable part of the segment. */
  readonly offset: number;
  /** The offset of the bad record. It exceeds `offset` if a whole batch is discarded. */
  readonly badOffset: number;
  /** The batch that the missing or bad record belongs to. */
  readonly batch: number;
  /** That batch, if its header is intact. */
  readonly openBatch: OpenBatch | null;
  /** `eof` is the normal end. `log-rules.ts` defines the three kinds of bad record. */
  readonly stopReason: "eof" | "cut" | "corrupt" | "misplaced";
  readonly detail: string;
}

/** Replays a segment up to its end or its first invalid record. */
export function scanSegment(segment: Segment, bytes: Uint8Array, log: ReplayedLog): ScanEnd {
  if (!segment.hasHead) {
    const stopReason = bytes.length < FIRST_BATCH_OFFSET ? "cut" : "corrupt";
    return stop(null, 0, log, stopReason, "invalid segment header");
  }
  const mismatch = log.beginSegment(segment.head);
  if (mismatch) return stop(null, 0, log, "misplaced", mismatch);
  return scanRecords(segment, bytes, log, { offset: FIRST_BATCH_OFFSET, openBatch: null });
}

/** Like `scanSegment`, but from `start` on. */
export function scanRecords(
  segment: Segment,
  bytes: Uint8Array,
  log: ReplayedLog,
  start: ScanStart,
): ScanEnd {
  const reader = new ByteReader("log", bytes);
  let batch = start.openBatch;
  for (let { offset } = start; ; offset = reader.recordEnd(offset)) {
    const check = reader.checkRecord(offset);
    if (check === "absent") return stopAtZeros(batch, offset, log, bytes);
    if (check === "cut") return stop(batch, offset, log, "cut", "the file ends within a record");
    if (check === "damaged") {
      return stop(batch, offset, log, "corrupt", "record checksum mismatch");
    }

    const header = readBatchHeader(reader, offset);
    if (header) {
      if (isIncomplete(batch) || !log.continuesWith(header)) {
        return stop(batch, offset, log, "misplaced", `batch ${header.number} is out of order`);
      }
      log.applyHeader(header);
      batch = { header, offset, taken: 0 };
      continue;
    }

    const entry = entryAt(reader, offset);
    if (!batch || !entry || !belongsToBatch(entry, batch)) {
      return stop(batch, offset, log, "misplaced", "an intact record is not the expected entry");
    }
    if (batch.taken === 0) log.beginBatch(batch.header, batch.offset);
    log.addEntry(entry, segment.sequence, offset);
    batch.taken++;
  }
}

function belongsToBatch(entry: LogEntry, { header, taken }: OpenBatch): boolean {
  return taken < header.count && entry.index === header.firstIndex + taken;
}

/** Decodes the intact record at `offset`. Returns null if it is not an entry. */
export function entryAt(reader: ByteReader, offset: number): LogEntry | null {
  try {
    return decodeEntryAt(reader, offset);
  } catch (error) {
    if (error instanceof MalformedError) return null;
    throw error;
  }
}

/** Ends the scan where no record begins, which is normally the segment's unused space. */
function stopAtZeros(
  batch: OpenBatch | null,
  offset: number,
  log: ReplayedLog,
  bytes: Uint8Array,
): ScanEnd {
  if (!isZero(bytes, offset)) return stop(batch, offset, log, "corrupt", "zeros between records");
  const followsHeader = batch?.taken === 0;
  if (!followsHeader) return stop(batch, offset, log, "eof", "");
  // The header must be removed, or new entries after it would be read as part of its batch. If
  // the file is too short for another record, it was truncated, because segments end in zeros.
  const stopReason = bytes.length - offset < RECORD_HEADER_BYTES ? "cut" : "corrupt";
  return stop(batch, offset, log, stopReason, "a batch has none of its entries");
}

/** Ends the scan. A batch without an intact entry is discarded, including its header. */
function stop(
  batch: OpenBatch | null,
  badOffset: number,
  log: ReplayedLog,
  stopReason: ScanEnd["stopReason"],
  detail: string,
): ScanEnd {
  if (!isIncomplete(batch)) {
    return {
      offset: badOffset,
      badOffset,
      batch: log.lastBatch + 1,
      openBatch: null,
      stopReason,
      detail,
    };
  }
  const isEmpty = batch.taken === 0;
  log.incomplete = isEmpty ? null : batch;
  const offset = isEmpty ? batch.offset : badOffset;
  return { offset, badOffset, batch: batch.header.number, openBatch: batch, stopReason, detail };
}

function isIncomplete(batch: OpenBatch | null): batch is OpenBatch {
  return batch !== null && batch.taken < batch.header.count;
}
