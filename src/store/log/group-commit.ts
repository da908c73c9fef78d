/**
 * One data sync at a time, for everything that was appended before it began. What is appended
 * meanwhile waits and shares the next one:
 *
 *   append 1   append 2   append 3        append 4
 *   |--- sync of 1 ---------|--- sync of 2 and 3 ---|--- sync of 4 …
 *                           durable(1)              durable(3)
 */
import { FatalError } from "../../model/errors";
import { indexPlus, type LogIndex, logIndex } from "../../model/types";
import { syncFailed, writeFailed } from "../directory/data-files";
import type { DurableMark } from "../directory/hard-state-slot";
import { withReserve } from "../directory/reserve";
import { type DurableListener, NoSpaceError, type SyncListener } from "../ports";
import type { Segment } from "./segment";

/** The newest append: a sync that begins now covers it and everything before it. */
export interface Appended extends DurableMark {
  readonly generation: number;
  readonly segment: Segment;
}

export interface GroupCommitListeners {
  readonly onDurable: DurableListener;
  readonly onSyncing?: SyncListener | undefined;
  readonly onFatal: (error: FatalError) => void;
  /** Called after each sync, before `onDurable`. */
  readonly onSynced: (mark: DurableMark) => void;
  /** Frees the room that was kept back; false when there is none. */
  readonly releaseReserve: () => boolean;
}

/** Behind every last index. */
const WHOLE_LOG = logIndex(Number.POSITIVE_INFINITY);

export class GroupCommit {
  syncs = 0;
  #unsynced: Appended | null = null;
  #syncing = false;
  /** The disk is full, and what was appended waits for a sync. */
  isStalled = false;
  /** The lowest last index that truncations since the sync under way began have left standing. */
  #keptIndex = WHOLE_LOG;
  /** What a sync covers that was appended before this batch counts no more: see `startAnew`. */
  #firstBatch = 0;
  #failed = false;
  #whenIdle: (() => void) | null = null;

  constructor(
    /** Invariant: its index is at most the log's last index, also right after a truncation. */
    public durable: DurableMark,
    private readonly listeners: GroupCommitListeners,
  ) {}

  /** A batch was written: begins its sync, or lets it join the next one. */
  appended(batch: Appended): void {
    this.#unsynced = batch;
    this.#begin();
  }

  /** The next batch replaces everything from `firstIndex` on. */
  truncated(firstIndex: LogIndex): void {
    const kept = indexPlus(firstIndex, -1);
    this.#keptIndex = logIndex(Math.min(kept, this.#keptIndex));
    this.durable = { ...this.durable, index: logIndex(Math.min(this.durable.index, kept)) };
  }

  /** Tries again a sync that found the disk full. */
  retry(): void {
    this.#begin();
  }

  /** Notes that all appended entries are durable, because a new segment was begun. */
  syncedBefore(mark: DurableMark): void {
    this.durable = mark;
  }

  /** The log was replaced by nothing behind `mark`, durably: what was appended before is void. */
  startAnew(mark: DurableMark): void {
    this.durable = mark;
    this.#unsynced = null;
    this.isStalled = false;
    this.#firstBatch = mark.batch;
  }

  /** Calls back once no sync is under way, nor due on a disk with room. Never after a failure. */
  whenIdle(callback: () => void): void {
    this.#whenIdle = callback;
    this.#settle();
  }

  /** Ignores syncs that complete later. */
  stop(): void {
    this.#failed = true;
  }

  #begin(): void {
    const batch = this.#unsynced;
    if (!batch || this.#syncing || this.#failed) return;
    if (batch.segment.isLossy && !this.#rewriteLost(batch)) return;
    this.#unsynced = null;
    this.#keptIndex = WHOLE_LOG;
    this.#syncing = true;
    const onEnded = this.listeners.onSyncing?.();
    batch.segment.startSync((error) => {
      onEnded?.();
      this.#completed(batch, error);
    });
  }

  #completed(batch: Appended, error: Error | null): void {
    this.#syncing = false;
    if (this.#failed) return;
    if (error instanceof NoSpaceError) {
      if (batch.batch >= this.#firstBatch) this.#unsynced ??= batch;
      if (this.listeners.releaseReserve()) this.#begin();
      else this.isStalled = true;
      this.#settle();
      return;
    }
    if (error) {
      this.#fail(syncFailed(batch.segment.path, error));
      return;
    }
    this.syncs++;
    this.isStalled = false;
    if (batch.batch > this.durable.batch) {
      const index = logIndex(Math.min(batch.index, this.#keptIndex));
      this.durable = { batch: batch.batch, index };
    }
    // Begin the next sync before the listeners run, so that the disk does not wait for them.
    this.#begin();
    this.listeners.onSynced(this.durable);
    if (batch.batch >= this.#firstBatch) this.listeners.onDurable(batch.index, batch.generation);
    if (this.#whenIdle) this.#settle();
  }

  /** False while the disk has no room for what a sync has lost. */
  #rewriteLost({ segment }: Appended): boolean {
    try {
      withReserve(this.listeners.releaseReserve, () => segment.rewriteLost());
      return true;
    } catch (error) {
      if (error instanceof NoSpaceError) this.isStalled = true;
      else this.#fail(error instanceof FatalError ? error : writeFailed(segment.path, error));
      return false;
    }
  }

  #fail(error: FatalError): void {
    this.#failed = true;
    this.listeners.onFatal(error);
  }

  #settle(): void {
    const isDue = this.#unsynced !== null && !this.isStalled;
    if (!this.#whenIdle || this.#syncing || isDue || this.#failed) return;
    const callback = this.#whenIdle;
    this.#whenIdle = null;
    callback();
  }
}
