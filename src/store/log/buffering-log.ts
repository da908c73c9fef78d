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
import { type AppendOptions, type LogStore, NoSpaceError } from "../ports";

interface Batch {
  readonly entries: readonly LogEntry[];
  readonly options: AppendOptions;
}

/**
 * The log as a node uses it. The newest entries stay in memory, so that a batch is sent and applied
 * without reading it back.
 *
 * So do those for which a full disk has no room: they are written, in order, once there is some.
 * Until then they are not durable, and never reported as such. Callers look at `isFull` before they
 * append more, so that little ever waits.
 */
export class BufferingLog implements LogStore {
  readonly #log: LogStore;
  readonly #recentBytesMax: number;
  /** Without a gap up to the log's last one. All that wait are among them. */
  readonly #recent: LogEntry[] = [];
  #recentBytes = 0;
  #waiting: readonly Batch[] = [];

  constructor(log: LogStore, { recentBytesMax }: Partial<StoreLimits> = {}) {
    this.#log = log;
    this.#recentBytesMax = recentBytesMax ?? defaultStoreLimits.recentBytesMax;
  }

  get isFull(): boolean {
    return this.#waiting.length > 0;
  }
  get hasRoom(): boolean {
    return !this.isFull && this.#log.hasRoom;
  }
  get lastIndex(): LogIndex {
    return this.#recent.at(-1)?.index ?? this.#log.lastIndex;
  }
  /** Invariant: below what waits, also where that replaces entries which were durable. */
  get durableIndex(): LogIndex {
    const waiting = this.#waiting.map(({ entries }) => (entries[0]?.index ?? 0) - 1);
    return logIndex(Math.min(this.#log.durableIndex, ...waiting));
  }

  append(entries: readonly LogEntry[], options: AppendOptions): void {
    const batch = { entries, options };
    if (this.isFull || !this.#isWritten(batch)) this.#wait(batch);
    this.#remember(entries);
  }

  read(first: LogIndex, last: LogIndex, bytesMax: number): readonly LogEntry[] {
    assert(last <= this.lastIndex, "a range ends within the log");
    const start = this.#recent[0]?.index ?? indexPlus(this.#log.lastIndex, 1);
    const recent = this.#recent.slice(Math.max(0, first - start), Math.max(0, last - start + 1));
    if (first >= start) return this.#recentBytes > bytesMax ? firstOf(recent, bytesMax) : recent;
    const older = this.#log.read(first, logIndex(Math.min(last, start - 1)), bytesMax);
    const isPage = first + older.length < start;
    return isPage ? older : firstOf([...older, ...recent], bytesMax);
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
  cut(baseIndex: LogIndex): void {
    this.#log.cut(baseIndex);
  }
  prepareReset(): boolean {
    return this.#log.prepareReset();
  }
  persistHardState(hardState: HardState, done: () => void): void {
    this.#log.persistHardState(hardState, done);
  }
  repeatMark(): void {
    this.#log.repeatMark();
  }
  clearForgotten(): void {
    this.#log.clearForgotten();
  }
  close(done: () => void): void {
    this.#log.close(done);
  }

  /** What waits is dropped, for it stood behind what the snapshot replaces. */
  reset(last: { readonly index: LogIndex; readonly term: Term }): void {
    this.#waiting = [];
    this.#recent.length = 0;
    this.#log.reset(last);
  }

  restoreReserve(): void {
    this.#writeWaiting();
    // What waits comes first: the room of a reserve may be just what it needs.
    if (!this.isFull) this.#log.restoreReserve();
  }

  #wait(batch: Batch): void {
    assert((batch.entries[0]?.index ?? 0) <= this.lastIndex + 1, "an append leaves no gap");
    this.#waiting = [...this.#waiting, batch];
    if (this.#waiting.length > 1) this.#writeWaiting();
  }

  #writeWaiting(): void {
    const left = this.#waiting.findIndex((batch) => !this.#isWritten(batch));
    this.#waiting = left === -1 ? [] : this.#waiting.slice(left);
  }

  /** Writes a batch; false where the disk has no room for it. */
  #isWritten({ entries, options }: Batch): boolean {
    try {
      this.#log.append(entries, options);
      return true;
    } catch (error) {
      if (error instanceof NoSpaceError) return false;
      throw error;
    }
  }

  /** Entries may replace others, and all behind those. Past the limit the newest batch is kept. */
  #remember(entries: readonly LogEntry[]): void {
    if (this.#recentBytes > this.#recentBytesMax && !this.isFull) {
      this.#recent.length = 0;
      this.#recentBytes = 0;
    }
    const start = this.#recent[0]?.index ?? Number.POSITIVE_INFINITY;
    this.#recent.length = Math.max(0, (entries[0]?.index ?? 0) - start);
    for (const entry of entries) {
      this.#recent.push(entry);
      this.#recentBytes += entry.record.length;
    }
  }
}

/** The first of `entries` that fit `bytesMax`, but at least one. */
function firstOf(entries: readonly LogEntry[], bytesMax: number): readonly LogEntry[] {
  let bytes = 0;
  const end = entries.findIndex(({ record }, place) => {
    bytes += record.length;
    return bytes > bytesMax && place > 0;
  });
  return end === -1 ? entries : entries.slice(0, end);
}
