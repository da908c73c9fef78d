import { assert } from "../../base/assert";
import {
  type HardState,
  indexPlus,
  type LogEntry,
  type LogIndex,
  logIndex,
  type Term,
} from "../../model/types";
import { defaultStoreLimits, type StoreLimits } from "../limits";
import {
  type AppendOptions,
  type KeptSet,
  type LogStore,
  NoSpaceError,
  type TermDurability,
} from "../ports";

interface Batch {
  readonly entries: readonly LogEntry[];
  readonly options: AppendOptions;
}

/**
 * Wraps a log with an in-memory cache of the newest entries, so that they can be replicated and
 * applied without reading the disk. It also buffers the entries that a full disk has refused:
 *
 *     on disk     1 2 3 4 5 6
 *     recent            4 5 6 7 8      a read of 2 to 8 takes only 2 and 3 from the disk
 *     buffered                7 8      empty unless the disk is full
 *
 * Buffered entries are written in order once there is space, and are not reported as durable until
 * then. Callers check `isFull` before appending, which keeps the buffer small.
 */
export class BufferingLog implements LogStore {
  readonly #log: LogStore;
  readonly #recentBytesMax: number;
  /** A contiguous suffix of the log. It includes all buffered entries. */
  readonly #recent: LogEntry[] = [];
  #recentBytes = 0;
  #buffered: readonly Batch[] = [];

  constructor(log: LogStore, { recentBytesMax }: Partial<StoreLimits> = {}) {
    this.#log = log;
    this.#recentBytesMax = recentBytesMax ?? defaultStoreLimits.recentBytesMax;
  }

  get isFull(): boolean {
    return this.#buffered.length > 0;
  }
  get hasFreeSpace(): boolean {
    return !this.isFull && this.#log.hasFreeSpace;
  }
  get lastIndex(): LogIndex {
    return this.#recent.at(-1)?.index ?? this.#log.lastIndex;
  }
  /** Invariant: it is below every buffered entry, even one that replaces a durable entry. */
  get durableIndex(): LogIndex {
    const indexesBefore = this.#buffered.map(({ entries }) => (entries[0]?.index ?? 0) - 1);
    return logIndex(Math.min(this.#log.durableIndex, ...indexesBefore));
  }

  append(entries: readonly LogEntry[], options: AppendOptions): void {
    const batch = { entries, options };
    if (this.isFull || !this.#tryWrite(batch)) this.#buffer(batch);
    this.#cache(entries);
  }

  read(first: LogIndex, last: LogIndex, bytesMax: number): readonly LogEntry[] {
    assert(last <= this.lastIndex, "a range ends within the log");
    const firstRecent = this.#recent[0]?.index ?? indexPlus(this.#log.lastIndex, 1);
    const recent = this.#recent.slice(
      Math.max(0, first - firstRecent),
      Math.max(0, last - firstRecent + 1),
    );
    if (first >= firstRecent) {
      const mayExceedLimit = this.#recentBytes > bytesMax;
      return mayExceedLimit ? takeUpToBytes(recent, bytesMax) : recent;
    }
    const older = this.#log.read(first, logIndex(Math.min(last, firstRecent - 1)), bytesMax);
    const reachedByteLimit = first + older.length < firstRecent;
    return reachedByteLimit ? older : takeUpToBytes([...older, ...recent], bytesMax);
  }

  get baseIndex(): LogIndex {
    return this.#log.baseIndex;
  }
  get bytesWritten(): number {
    return this.#log.bytesWritten;
  }
  get syncs(): number {
    return this.#log.syncs;
  }
  roll(): void {
    this.#log.roll();
  }
  truncatePrefix(baseIndex: LogIndex): void {
    this.#log.truncatePrefix(baseIndex);
  }
  prepareReset(): boolean {
    return this.#log.prepareReset();
  }
  persistHardState(hardState: HardState, done: () => void): void {
    this.#log.persistHardState(hardState, done);
  }
  termDurability(term: Term): TermDurability {
    return this.#log.termDurability(term);
  }
  rewriteDurableMark(): void {
    this.#log.rewriteDurableMark();
  }
  clearLostEntries(): void {
    this.#log.clearLostEntries();
  }
  close(done: () => void): void {
    this.#log.close(done);
  }

  /** Also drops the buffered entries, because the snapshot replaces the log that they extend. */
  reset(last: { readonly index: LogIndex; readonly term: Term }, keptAs?: KeptSet): void {
    this.#buffered = [];
    this.#recent.length = 0;
    this.#log.reset(last, keptAs);
  }

  restoreReserve(): void {
    this.#writeBuffered();
    // Buffered entries have priority, because the reserve might take the space that they need.
    if (!this.isFull) this.#log.restoreReserve();
  }

  #buffer(batch: Batch): void {
    assert((batch.entries[0]?.index ?? 0) <= this.lastIndex + 1, "an append leaves no gap");
    this.#buffered = [...this.#buffered, batch];
    // The disk has only just refused a first batch, but may have space by the time of a later one.
    if (this.#buffered.length > 1) this.#writeBuffered();
  }

  #writeBuffered(): void {
    const firstRefused = this.#buffered.findIndex((batch) => !this.#tryWrite(batch));
    this.#buffered = firstRefused === -1 ? [] : this.#buffered.slice(firstRefused);
  }

  /** Writes a batch. Returns false if the disk is full. */
  #tryWrite({ entries, options }: Batch): boolean {
    try {
      this.#log.append(entries, options);
      return true;
    } catch (error) {
      if (error instanceof NoSpaceError) return false;
      throw error;
    }
  }

  /**
   * Caches entries, replacing any conflicting suffix. The cache is cleared once it is over its
   * limit.
   */
  #cache(entries: readonly LogEntry[]): void {
    if (this.#recentBytes > this.#recentBytesMax && !this.isFull) {
      this.#recent.length = 0;
      this.#recentBytes = 0;
    }
    const firstRecent = this.#recent[0]?.index ?? Number.POSITIVE_INFINITY;
    const firstNew = entries[0]?.index ?? 0;
    this.#recent.length = Math.max(0, firstNew - firstRecent);
    for (const entry of entries) {
      this.#recent.push(entry);
      this.#recentBytes += entry.record.length;
    }
  }
}

/** Returns the longest prefix of `entries` that fits in `bytesMax`, but at least one entry. */
function takeUpToBytes(entries: readonly LogEntry[], bytesMax: number): readonly LogEntry[] {
  let bytes = 0;
  const end = entries.findIndex(({ record }, position) => {
    bytes += record.length;
    return bytes > bytesMax && position > 0;
  });
  return end === -1 ? entries : entries.slice(0, end);
}
