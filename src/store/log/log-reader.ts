/** Reads entries from their segments, a page at a time. */
import { assert } from "../../base/assert";
import { ByteReader } from "../../codec/byte-reader";
import { RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import { decodeEntryAt } from "../../codec/entries";
import { FatalError } from "../../model/errors";
import { type IndexRange, indexPlus, type LogEntry, type LogIndex } from "../../model/types";
import { adviceForDamage } from "../directory/data-files";
import { CoveredDamageError } from "../ports";
import type { Position, Positions } from "./positions";
import type { SegmentList } from "./segment-list";

/** The size of one read. A larger record is read separately. */
const PAGE_BYTES = 256 * 1024;

export interface LogReaderParts {
  readonly segments: SegmentList;
  readonly positions: Positions;
  /** The last indexes of the snapshots that can replace a damaged entry, newest first. */
  readonly snapshotIndexes?: () => readonly LogIndex[];
}

export class LogReader {
  readonly #parts: LogReaderParts;

  constructor(parts: LogReaderParts) {
    this.#parts = parts;
  }

  /** Returns the longest prefix of `range` that fits in `bytesMax`, but at least one entry. */
  read({ firstIndex, lastIndex }: IndexRange, bytesMax: number): LogEntry[] {
    const entries: LogEntry[] = [];
    let bytes = 0;
    while (firstIndex + entries.length <= lastIndex) {
      const next = indexPlus(firstIndex, entries.length);
      const page = this.#readPage({ firstIndex: next, lastIndex }, bytesMax - bytes);
      for (const entry of page) {
        bytes += entry.record.length;
        if (bytes > bytesMax && entries.length > 0) return entries;
        entries.push(entry);
      }
    }
    return entries;
  }

  /** Like `read`, but stops at the end of one page. */
  #readPage(range: IndexRange, bytesMax: number): LogEntry[] {
    const { positions } = this.#parts;
    const start = positions.get(range.firstIndex);
    const page = this.#page(start);
    const entries: LogEntry[] = [];
    let bytes = 0;
    for (let index = range.firstIndex; index <= range.lastIndex; index = indexPlus(index, 1)) {
      const position = positions.get(index);
      const offset = position.offset - start.offset;
      if (position.segment !== start.segment || offset < 0) break;
      // A header that is split by the end of the page may look like zeros, so it is not checked.
      const isHeaderCut = page.bytes.length - offset < RECORD_HEADER_BYTES;
      const check = isHeaderCut ? "cut" : page.checkRecord(offset);
      if (check === "cut" && entries.length > 0) break;
      if (check !== "intact") throw this.#damaged(index, position);
      const entry = decodeEntryAt(page, offset);
      assert(entry.index === index, "an entry is at its recorded position");
      bytes += entry.record.length;
      if (bytes > bytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    return entries;
  }

  #page({ segment, offset }: Position): ByteReader {
    const { file } = this.#parts.segments.get(segment);
    const page = new ByteReader("log", file.read(offset, PAGE_BYTES));
    if (page.checkRecord(0) !== "cut" || page.bytes.length < RECORD_HEADER_BYTES) return page;
    return new ByteReader("log", file.read(offset, page.recordEnd(0)));
  }

  #damaged(index: LogIndex, { offset, segment }: Position): CoveredDamageError | FatalError {
    const file = this.#parts.segments.get(segment).path;
    const message = `${file}: the record at byte ${offset} is damaged, but was intact when written`;
    const snapshotIndex = this.#parts.snapshotIndexes?.().findLast((last) => last >= index);
    if (snapshotIndex !== undefined) return new CoveredDamageError(message, snapshotIndex);
    return new FatalError("log_corrupted", message, {
      file,
      offset,
      nextStep: adviceForDamage(file),
    });
  }
}
