/**
 * Persists transitions across restarts, and a sign of life that dates a crash. The files are synced
 * in the background with each sign, and nothing waits for that. An I/O error disables the journal
 * but does not stop the node.
 */

import type { Clock } from "../actors/runtime/clock";
import type { Logger } from "../actors/runtime/logger";
import { concatBytes } from "../base/bytes";
import { STALL_SAMPLE_MS } from "../model/conditions";
import { describeWithAdvice } from "../store/directory/data-files";
import type { File, FileSystem } from "../store/ports";
import {
  encodeTransition,
  JOURNAL_SEGMENT_BYTES_MAX,
  joinSegments,
  LATEST_FILE,
  readSegment,
  SEGMENT_HEAD,
  type Segment,
  segmentNames,
  segmentNumber,
} from "./journal-files";
import type { Transition } from "./transitions";

/** The interval between signs of life while entries commit or states change, and otherwise. */
export const SIGN_INTERVAL_MS = { busy: 1_000, idle: 5_000 } as const;
/** Each power failure can end a segment early, so several short ones are kept. */
export const SEGMENTS_MAX = 8;

interface JournalOptions {
  /** The node's data directory, which the caller has already locked. */
  readonly files: FileSystem;
  readonly clock: Pick<Clock, "defer" | "nowMs">;
  readonly logger: Logger;
  readonly segmentBytesMax?: number;
}

export class Journal {
  readonly #options: JournalOptions;
  readonly #segmentBytesMax: number;
  #loaded: readonly Transition[] = [];
  /** The open segment. Null if the next record begins a new one. */
  #file: File | null = null;
  /** The size of each segment by its number, oldest first. */
  readonly #sizes = new Map<number, number>();
  #number = 0;
  #pending: Transition[] = [];
  /** Whether no more records are appended. Signs of life need no space, so they continue. */
  #isDisabled = false;
  #hasUnsyncedRecords = false;
  #latestFile: File | null = null;
  /** The newest transition that could not be appended. */
  #unwritten: Transition | null = null;
  #sign = { atMs: Number.NEGATIVE_INFINITY, commitIndex: -1, intervalMs: 0 };
  /** How long the syncs of the previous sign took. */
  #syncMs = 0;
  /** The files to close when the current syncs have completed. Null if there are none. */
  #closing: File[] | null = null;

  /** Loads the existing segments. Never throws: an error disables the journal. */
  constructor(options: JournalOptions) {
    this.#options = options;
    this.#segmentBytesMax = options.segmentBytesMax ?? JOURNAL_SEGMENT_BYTES_MAX;
    this.#disableOnError(() => this.#open());
  }

  /** Returns the transitions of earlier runs, oldest first. Later calls return an empty list. */
  takeLoaded(): readonly Transition[] {
    const found = this.#loaded;
    this.#loaded = [];
    return found;
  }

  /** Queues a transition, which is written at the end of this event loop iteration. */
  add(transition: Transition): void {
    if (this.#pending.push(transition) === 1) this.#options.clock.defer(() => this.#flush());
  }

  /**
   * Stores a sign of life if one is due and the previous one is durable. `createSign` gets the time
   * within which the next one will be durable. Call it every `STALL_SAMPLE_MS`.
   */
  sample(commitIndex: number, createSign: (withinMs: number) => Transition): void {
    const atMs = this.#options.clock.nowMs();
    const isBusy = commitIndex !== this.#sign.commitIndex || this.#hasUnsyncedRecords;
    const dueMs = this.#sign.atMs + (isBusy ? SIGN_INTERVAL_MS.busy : this.#sign.intervalMs);
    // Timers can be slightly early.
    if (this.#closing !== null || atMs < dueMs - STALL_SAMPLE_MS / 2) return;
    const intervalMs = isBusy ? SIGN_INTERVAL_MS.busy : SIGN_INTERVAL_MS.idle;
    this.#sign = { atMs, commitIndex, intervalMs };
    this.#flush();
    this.#writeLatest(createSign(Math.round(intervalMs + STALL_SAMPLE_MS + 2 * this.#syncMs)));
    const files = [this.#hasUnsyncedRecords ? this.#file : null, this.#latestFile];
    this.#hasUnsyncedRecords = false;
    this.#closing = [];
    this.#sync(files.filter((file) => file !== null));
  }

  /** Flushes pending records and ignores any that are added later. */
  close(): void {
    this.#flush();
    if (this.#unwritten !== null) this.#writeLatest(this.#unwritten);
    this.#isDisabled = true;
    this.#closeSegment();
    this.#closeFile(this.#latestFile);
    this.#latestFile = null;
  }

  #flush(): void {
    const transitions = this.#pending;
    this.#pending = [];
    if (!this.#isDisabled)
      this.#disableOnError(() => this.#append(transitions.map(encodeTransition)));
    if (this.#isDisabled) this.#unwritten = transitions.at(-1) ?? this.#unwritten;
  }

  /** Writes the records that fit into one segment together. */
  #append(records: Uint8Array[]): void {
    const size = (): number => this.#sizes.get(this.#number) ?? 0;
    const fit = (bytes: number): boolean => size() + bytes <= this.#segmentBytesMax;
    while (records[0] !== undefined) {
      const file = (fit(records[0].length) ? this.#file : null) ?? this.#roll();
      let bytes = 0;
      const excess = records.findIndex(({ length }, at) => {
        bytes += length;
        return at > 0 && !fit(bytes);
      });
      const batch = concatBytes(records.splice(0, excess === -1 ? records.length : excess));
      file.write(size(), batch);
      this.#sizes.set(this.#number, size() + batch.length);
      this.#hasUnsyncedRecords = true;
    }
  }

  #writeLatest(transition: Transition): void {
    try {
      this.#latestFile?.write(0, concatBytes([SEGMENT_HEAD, encodeTransition(transition)]));
    } catch {
      this.#discardLatest();
    }
  }

  /** A sign of life that is no longer renewed would date a crash too early. */
  #discardLatest(): void {
    if (this.#latestFile === null) return;
    this.#closeFile(this.#latestFile);
    this.#latestFile = null;
    this.#disableOnError(() => this.#options.files.remove(LATEST_FILE));
  }

  #sync([file, ...others]: readonly File[]): void {
    if (file === undefined) {
      const closing = this.#closing ?? [];
      this.#closing = null;
      this.#syncMs = this.#options.clock.nowMs() - this.#sign.atMs;
      for (const retired of closing) this.#closeFile(retired);
      return;
    }
    file.startDataSync((error) => {
      if (error !== null && file === this.#latestFile) this.#discardLatest();
      this.#sync(others);
    });
  }

  /** A descriptor must not be reused while a sync may still refer to it. */
  #closeFile(file: File | null): void {
    if (file === null) return;
    if (this.#closing === null) this.#disableOnError(() => file.close());
    else this.#closing.push(file);
  }

  #closeSegment(): void {
    const file = this.#file;
    this.#file = null;
    this.#closeFile(file);
  }

  #read(file: File, name: string): Segment | null {
    const bytes = file.read(0, Math.min(file.size(), this.#segmentBytesMax));
    return readSegment(bytes, this.#options.files.describe(name));
  }

  #open(): void {
    const { files } = this.#options;
    const segments = segmentNames(files.list()).map((name) => {
      this.#closeSegment();
      const file = files.open(name, { create: false });
      this.#file = file;
      this.#number = segmentNumber(name);
      this.#sizes.set(this.#number, file.size());
      const segment = this.#read(file, name);
      if (segment?.end !== file.size() || segment.isEarlierFormat) this.#closeSegment();
      return segment;
    });
    if (files.exists(LATEST_FILE)) this.#latestFile = files.open(LATEST_FILE, { create: false });
    const latest = this.#latestFile && this.#read(this.#latestFile, LATEST_FILE);
    const { last, recorded } = joinSegments(segments, latest);
    this.#loaded = last === null ? recorded : [...recorded, last];
    if (last !== null) this.add(last);
    if (this.#file !== null && latest !== null) return;
    // After a rollback, it can hold a record that does not continue the segments.
    this.#latestFile ??= files.open(LATEST_FILE, { create: true });
    if (last === null) this.#latestFile.write(0, new Uint8Array(SEGMENT_HEAD.length));
    if (this.#file === null) this.#roll();
    files.syncDirectory();
  }

  /** Keeps the previous segment, and those before it that fit into the size of one. */
  #roll(): File {
    const { files } = this.#options;
    this.#closeSegment();
    let keptBytes = 0;
    for (const [at, [number, bytes]] of [...this.#sizes].reverse().entries()) {
      keptBytes += bytes;
      if (at === 0 || (keptBytes <= this.#segmentBytesMax && at < SEGMENTS_MAX - 1)) continue;
      files.remove(`journal-${number}`);
      this.#sizes.delete(number);
    }
    this.#number += 1;
    const file = files.open(`journal-${this.#number}`, { create: true });
    this.#file = file;
    file.write(0, SEGMENT_HEAD);
    this.#sizes.set(this.#number, SEGMENT_HEAD.length);
    return file;
  }

  #disableOnError(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (this.#isDisabled) return;
      this.#isDisabled = true;
      const message = "the transition journal is disabled until the next restart";
      this.#options.logger("warn", message, { why: describeWithAdvice(error) });
    }
  }
}
