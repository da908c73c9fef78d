/**
 * Tracks the contents of one node's log and how much of it is durable, without trusting the node or
 * the store. An entry is durable once the disk has synced it and all earlier entries.
 *
 * Each index has a chain hash, which covers its record and all earlier records. Two logs with the
 * same chain hash at an index are identical up to that index. For entries covered by a snapshot,
 * the cluster supplies the chain hash of the committed log.
 */

import { viewOf } from "../../codec/byte-reader";
import {
  type LogEntry,
  type LogIndex,
  logIndex,
  type SnapshotInfo,
  type Term,
  term,
} from "../../model/types";
import type { KeptSet, LogStore } from "../../store/ports";
import type { SnapshotReceiving, SnapshotStore } from "../../store/snapshots/snapshot-store";
import { type DiskMark, isSettled, type SimulatedDisk } from "../disk/disk";
import { overriding } from "../runtime/overriding";

/** File name prefix of log segments. */
const SEGMENT_PREFIX = "log-";
/** Byte offset of a record's checksum. See `ByteWriter.endRecord`. */
const CHECKSUM_OFFSET = 4;
/** Synced batches are dropped from this many on, even if `durableIndex` is never read. */
const PENDING_BATCHES_MAX = 256;

/** Extends the chain hash `before` with one entry. */
export function extendChain(before: number, { record, term }: LogEntry): number {
  const checksum = viewOf(record).getUint32(CHECKSUM_OFFSET);
  const mixed = Math.imul(before ^ checksum ^ (before >>> 15), 0x9e3779b1);
  return Math.imul(mixed ^ (mixed >>> 13) ^ term, 0x85ebca6b) ^ (mixed >>> 16);
}

/** Returns the committed log's chain hash, or undefined if the index is not known committed. */
export type CommittedChain = (index: LogIndex) => number | undefined;

const emptyChain: CommittedChain = (index) => (index === 0 ? 0 : undefined);

interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

interface PendingBatch {
  lastIndex: LogIndex;
  /** Null until the batch is written to the disk. */
  mark: DiskMark | null;
}

export class LogTracker {
  readonly #disk: SimulatedDisk;
  readonly #failedSyncs: number;
  readonly #committedChain: CommittedChain;
  /** The entry before the first tracked one. A snapshot covers it. */
  #base: LogPosition;
  #terms: Term[] = [];
  #chains: number[] = [];
  #pending: PendingBatch[] = [];
  #durableIndex = logIndex(0);
  /** Entries covered by an installed snapshot are durable regardless of the log. */
  #snapshotIndex = logIndex(0);
  #isFrozen = false;

  /** Starts from the recovered log, all of which is durable. */
  constructor(
    disk: SimulatedDisk,
    recovered: readonly LogEntry[],
    base: LogPosition = { index: logIndex(0), term: term(0) },
    committedChain: CommittedChain = emptyChain,
  ) {
    this.#disk = disk;
    this.#failedSyncs = disk.failedSyncs;
    this.#base = base;
    this.#committedChain = committedChain;
    for (const entry of recovered) this.#push(entry);
    this.#durableIndex = this.lastIndex;
  }

  get lastIndex(): LogIndex {
    return logIndex(this.#base.index + this.#terms.length);
  }

  /** The last index that would survive a power loss now. Never above `lastIndex`. */
  get durableIndex(): LogIndex {
    this.#advance();
    return logIndex(Math.max(this.#durableIndex, this.#snapshotIndex));
  }

  /** Returns 0 if the log does not contain the index. */
  termAt(index: LogIndex): Term {
    if (index === this.#base.index) return this.#base.term;
    return this.#terms[index - this.#base.index - 1] ?? term(0);
  }

  /** Returns the chain hash at `index`, or undefined if the log does not reach it. */
  chainAt(index: LogIndex): number | undefined {
    if (index <= this.#base.index) return this.#committedChain(index);
    return this.#chains[index - this.#base.index - 1];
  }

  /** Stops tracking when the process exits, because later disk changes are not its own. */
  freeze(): void {
    this.#advance();
    this.#isFrozen = true;
  }

  /**
   * Wraps the log that the node uses. `onAppended` is called before each append reaches the store,
   * with the number of entries that it replaces.
   */
  watchNode(
    log: LogStore,
    onAppended: (entries: readonly LogEntry[], replaced: number) => void,
  ): LogStore {
    return overriding(log, {
      append: (entries, options) => {
        const before = this.lastIndex;
        this.#recordAppend(entries);
        onAppended(entries, before + entries.length - this.lastIndex);
        log.append(entries, options);
      },
      reset: (last, keptAs) => {
        this.#beginReset(last);
        log.reset(last, keptAs);
        this.#endReset(last);
      },
    });
  }

  /** Wraps the log that writes to the disk. Batches arrive in the order of the node's appends. */
  watchDisk(log: LogStore): LogStore {
    return overriding(log, {
      append: (entries, options) => {
        log.append(entries, options);
        this.#recordWrite();
      },
    });
  }

  /** Wraps the snapshot store, because an installed snapshot replaces part of the log. */
  watchSnapshots(snapshots: SnapshotStore): SnapshotStore {
    return overriding(snapshots, {
      receive: (info) => {
        const receiving = snapshots.receive(info);
        return overriding(receiving, { publish: (keptAs) => this.#install(receiving, keptAs) });
      },
    });
  }

  #recordAppend(entries: readonly LogEntry[]): void {
    const first = entries[0]?.index ?? indexAfter(this.lastIndex);
    const kept = logIndex(first - 1);
    if (kept < this.lastIndex) {
      this.#advance();
      this.#terms.length = kept - this.#base.index;
      this.#chains.length = kept - this.#base.index;
      if (this.#durableIndex > kept) this.#durableIndex = kept;
      for (const batch of this.#pending) if (batch.lastIndex > kept) batch.lastIndex = kept;
    }
    for (const entry of entries) this.#push(entry);
    this.#pending.push({ lastIndex: this.lastIndex, mark: null });
  }

  /** Keeps the log if it contains the snapshot's last entry. It is then durable up to there. */
  #install(receiving: SnapshotReceiving, keptAs?: KeptSet): SnapshotInfo {
    const { lastIndex: index, lastTerm } = receiving.info;
    const isKept = this.chainAt(index) === this.#committedChain(index);
    if (!isKept) this.#beginReset({ index, term: lastTerm });
    const info = receiving.publish(keptAs);
    if (isKept) this.#snapshotIndex = index;
    return info;
  }

  /** A crash during a reset leaves the log or the snapshot, so only their common prefix is safe. */
  #beginReset({ index }: LogPosition): void {
    this.#advance();
    let shared = Math.min(this.#durableIndex, index);
    while (this.chainAt(logIndex(shared)) !== this.#committedChain(logIndex(shared))) shared--;
    this.#durableIndex = logIndex(shared);
    this.#pending = [];
  }

  #endReset(last: LogPosition): void {
    this.#base = last;
    this.#terms = [];
    this.#chains = [];
    this.#durableIndex = last.index;
  }

  #push(entry: LogEntry): void {
    this.#chains.push(extendChain(this.chainAt(this.lastIndex) ?? 0, entry));
    this.#terms.push(entry.term);
  }

  #recordWrite(): void {
    if (this.#pending.length > PENDING_BATCHES_MAX) this.#advance();
    const batch = this.#pending.find(({ mark }) => mark === null);
    if (batch) batch.mark = this.#disk.mark(SEGMENT_PREFIX);
  }

  #advance(): void {
    if (this.#isFrozen || this.#disk.failedSyncs !== this.#failedSyncs) return;
    for (let next = this.#pending[0]; next; next = this.#pending[0]) {
      if (next.mark === null || !isSettled(next.mark)) return;
      this.#pending.shift();
      this.#durableIndex = next.lastIndex;
    }
  }
}

const indexAfter = (index: LogIndex): LogIndex => logIndex(index + 1);
