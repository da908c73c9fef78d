/**
 * Reads adjacent records of a segment, and groups them into batches. Unlike a node's replay, a walk
 * steps over each damaged record whose end it can determine:
 *
 *     records:  [batch 7]  20  xx  22  [xxxxxxx]  23  [batch 9]  24  xxxxxxxxxxxxxxxx
 *     result:   batch 7: 20, (21), 22      batch 8: 23      batch 9: 24      stops
 *
 * Entry 21 is known only by its position, and batch 8 only by its predecessor. The walk stops at a
 * record whose end is unknown, or at an intact one that is out of order. There are two kinds:
 *
 *                                     ProvenWalk                SearchWalk
 *     starts at                       the first batch           any bytes that look like a record
 *     passes a damaged header         always                    if a record follows it
 *     passes a damaged entry          if its end is provable    if both its lengths are intact
 *     passes one of unknown kind      yes                       no
 *
 * A record has two lengths: the one that it states, and the one that its payload implies. Its end
 * is provable if they agree, or if the checksum confirms one of them (`log/record-bounds.ts`).
 */
import type { ByteReader } from "../../codec/byte-reader";
import type { Term } from "../../model/types";
import { confirmRecordEnd, proveRecordEnd } from "../log/record-bounds";
import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  FIRST_BATCH_OFFSET,
  readBatchHeader,
} from "../log/segment-format";
import { entryAt } from "../log/segment-replay";

/** The location of an entry in its segment. */
export interface ScannedEntry {
  readonly index: number;
  /** Null if the record is damaged. */
  readonly term: Term | null;
  readonly checksum: number;
  readonly offset: number;
  readonly end: number;
}

export interface ScannedBatch {
  /** Null if neither its header nor the batch before it shows the number. */
  readonly number: number | null;
  /** Null if it is damaged. */
  readonly header: BatchHeader | null;
  /** Their indexes are consecutive. */
  readonly entries: ScannedEntry[];
}

/** A record that is damaged, torn or misplaced. */
export interface Flaw {
  readonly offset: number;
  /** The batch that it belongs to, if that is known. */
  readonly batch: number | null;
  readonly isMisplaced: boolean;
}

abstract class RecordWalk {
  readonly batches: ScannedBatch[] = [];
  firstFlaw: Flaw | null = null;
  /** If the walk has stopped early, this is the reason. */
  lastFlaw: Flaw | null = null;
  /** Whether the last record that the walk has passed is damaged. */
  isAfterDamage = false;

  constructor(
    protected readonly reader: ByteReader,
    /** Where the next record begins. */
    public offset: number,
    /** The number of the next batch, if that is known. */
    private nextNumber: number | null,
  ) {}

  /** Returns false if it has stopped before `end`. */
  advanceTo(end: number): boolean {
    while (this.offset < end) {
      const canContinue = this.isIntact() ? this.#takeRecord() : this.#skipRecord();
      if (!canContinue) return false;
    }
    return true;
  }

  /** The number of the batch that the next record belongs to, if that is known. */
  get currentBatch(): number | null {
    return this.openBatch?.number ?? this.nextNumber;
  }

  /** Whether the next record is intact. */
  protected abstract isIntact(): boolean;
  /** Returns the end of the damaged record where a header is expected, or null. */
  protected abstract findHeaderEnd(): number | null;
  /** Returns the end of the damaged record within a batch, or null. */
  protected abstract findRecordEnd(): number | null;
  /** Whether to continue after a damaged record that may be either an entry or a header. */
  protected abstract readonly passesUnknownRecords: boolean;

  /** The batch to which the next entry would belong, or null if a header must follow. */
  protected get openBatch(): ScannedBatch | null {
    const batch = this.batches.at(-1);
    return batch === undefined || batch.entries.length === batch.header?.count ? null : batch;
  }

  protected continuesWith({ number }: BatchHeader): boolean {
    const lacksEntries = this.openBatch !== null && this.openBatch.header !== null;
    return !lacksEntries && (this.nextNumber === null || number === this.nextNumber);
  }

  /** Continues at an unknown position in the log, until an entry or a header shows it. */
  protected beginUnknownBatch(): void {
    this.#beginBatch(null, null);
  }

  #beginBatch(number: number | null, header: BatchHeader | null): void {
    this.batches.push({ number, header, entries: [] });
    this.nextNumber = number === null ? null : number + 1;
  }

  #takeRecord(): boolean {
    const { offset, reader } = this;
    const header = readBatchHeader(reader, offset);
    const isInOrder = header === null ? this.#takeEntry() : this.#takeHeader(header);
    if (!isInOrder) {
      this.#noteFlaw({ isMisplaced: true });
      // The next walk of a search starts from `this.offset`, and can use a header or an entry
      // there. Any other record is skipped, or that walk would compute its checksum again.
      const canStartWalk = header !== null || entryAt(reader, offset) !== null;
      if (!canStartWalk) this.offset = reader.recordEnd(offset);
      return false;
    }
    this.offset = reader.recordEnd(offset);
    this.isAfterDamage = false;
    return true;
  }

  #takeHeader(header: BatchHeader): boolean {
    if (!this.continuesWith(header)) return false;
    this.#beginBatch(header.number, header);
    return true;
  }

  #takeEntry(): boolean {
    const { offset, openBatch, reader } = this;
    const entry = entryAt(reader, offset);
    if (openBatch === null || entry === null || !canContinueAt(openBatch, entry.index))
      return false;
    const { index, term } = entry;
    const checksum = reader.view.getInt32(offset + 4);
    openBatch.entries.push({ index, term, checksum, offset, end: reader.recordEnd(offset) });
    return true;
  }

  #skipRecord(): boolean {
    this.#noteFlaw({ isMisplaced: false });
    const { openBatch } = this;
    return openBatch === null ? this.#skipHeader() : this.#skipWithin(openBatch);
  }

  #skipHeader(): boolean {
    const end = this.findHeaderEnd();
    if (end === null) return false;
    this.#passDamage(end);
    this.#beginBatch(this.nextNumber, null);
    return true;
  }

  /** The record is the batch's next entry, unless a damaged header has left that uncertain. */
  #skipWithin(openBatch: ScannedBatch): boolean {
    const { offset } = this;
    const end = this.findRecordEnd();
    if (end === null) return false;
    this.#passDamage(end);
    const index = nextIndexOf(openBatch);
    const mayBeHeader = openBatch.header === null && end - offset === BATCH_HEADER_BYTES;
    if (index === null || mayBeHeader) {
      this.beginUnknownBatch();
      return this.passesUnknownRecords;
    }
    openBatch.entries.push({ index, term: null, checksum: 0, offset, end });
    return true;
  }

  #passDamage(end: number): void {
    this.offset = end;
    this.isAfterDamage = true;
  }

  #noteFlaw({ isMisplaced }: Pick<Flaw, "isMisplaced">): void {
    this.lastFlaw = { offset: this.offset, batch: this.currentBatch, isMisplaced };
    this.firstFlaw ??= this.lastFlaw;
  }
}

/** Starts at the segment's first batch, so each of its records is certain to belong to the log. */
export class ProvenWalk extends RecordWalk {
  protected readonly passesUnknownRecords = true;

  constructor(reader: ByteReader, previousBatch: number | null) {
    super(reader, FIRST_BATCH_OFFSET, previousBatch === null ? null : previousBatch + 1);
  }

  protected isIntact(): boolean {
    return this.reader.checkRecord(this.offset) === "intact";
  }

  protected findHeaderEnd(): number {
    return this.offset + BATCH_HEADER_BYTES;
  }

  protected findRecordEnd(): number | null {
    return proveRecordEnd(this.reader, this.offset);
  }
}

/**
 * Starts at bytes that look like a record, anywhere in a batch or even in a value. It accepts only
 * consecutive batches. A search starts many walks, so each check must fail quickly on garbage.
 */
export class SearchWalk extends RecordWalk {
  protected readonly passesUnknownRecords = false;

  constructor(reader: ByteReader, offset: number) {
    super(reader, offset, null);
    this.beginUnknownBatch();
  }

  protected isIntact(): boolean {
    return this.findRecordEnd() !== null && this.reader.checkRecord(this.offset) === "intact";
  }

  /** Unless a record follows, these bytes may be the end of a value. */
  protected findHeaderEnd(): number | null {
    const end = this.offset + BATCH_HEADER_BYTES;
    return confirmRecordEnd(this.reader, end) === null ? null : end;
  }

  protected findRecordEnd(): number | null {
    return confirmRecordEnd(this.reader, this.offset);
  }

  /** The first entries have no batch number, so only their indexes connect them to a header. */
  protected override continuesWith(header: BatchHeader): boolean {
    const { openBatch } = this;
    if (openBatch?.number === null) return canContinueAt(openBatch, header.firstIndex);
    return super.continuesWith(header);
  }
}

/** Returns null for a batch that has neither a header nor an entry. */
function nextIndexOf({ entries, header }: ScannedBatch): number | null {
  const firstIndex = header?.firstIndex ?? entries[0]?.index;
  return firstIndex === undefined ? null : firstIndex + entries.length;
}

function canContinueAt(batch: ScannedBatch, index: number): boolean {
  const nextIndex = nextIndexOf(batch);
  return nextIndex === null || nextIndex === index;
}
