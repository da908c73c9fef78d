/** The keys of one queue at one revision, for the reads in `job-reads.ts` and `queue-reads.ts`. */
import {
  queueKey,
  runKey,
  type StateFolder,
  sideKey,
  waitingPrefix,
} from "../../../model/queue/keys";
import type { WorkerProcess } from "../../../model/queue/requests";
import { type KeySpan, spanOfPrefix } from "../../../model/txn";
import type { Key, Revision } from "../../../model/types";
import { type ItemFields, NO_DEADLINE } from "../item-bytes";
import type { ReadView } from "../read-view";
import { openLive, versionAt } from "../reads";
import { type JobState, jsonOf, membersOf, parseState } from "./job-states";

export interface ScanOptions {
  readonly isDescending?: boolean;
  /** Lets the scan skip keys that were not written at this revision. */
  readonly createdAt?: number;
}

/** What this node knows about the wall time. None of it is replicated. */
export interface WallTimes {
  readonly nowMs: number;
  /** When a revision was written, or null if that is unknown. */
  of(revision: Revision): number | null;
  /** The first known time since a revision. */
  since(revision: Revision): number | null;
}

export class QueueView {
  constructor(
    readonly view: ReadView,
    readonly queue: Key,
    readonly times: WallTimes,
    readonly at: Revision = view.revision,
  ) {}

  /** Returns a key's item, which is valid until the next one is opened. */
  item(key: Key): ItemFields | null {
    const { state } = this.view;
    return openLive(state, versionAt(state, key, state.versions.idOf(key), this.at));
  }

  /** Returns the revision at which a job was added, or 0 if it has no value. */
  addedAt(id: Key): number {
    return this.item(queueKey(this.queue, "jobs", id))?.createRevision ?? 0;
  }

  /** The keys that can be states of this queue. */
  spanOf(folder: StateFolder): KeySpan {
    const { queue } = this;
    const isWaiting = folder === "ready" || folder === "delayed";
    return spanOfPrefix(isWaiting ? waitingPrefix(queue, folder) : queueKey(queue, folder));
  }

  /** Yields the keys of a span. It can also yield keys that did not exist at the revision. */
  *keys(span: KeySpan, { createdAt, isDescending }: ScanOptions = {}): Generator<Key, void> {
    for (const [key] of this.view.state.versions.live(span, this.at, isDescending, createdAt)) {
      yield key;
    }
  }

  /** Returns null unless the key is the state of a job. A value is never newer than its state. */
  stateAt(folder: StateFolder, key: Key): JobState | null {
    const item = this.item(key);
    const job = item && parseState(this.queue, folder, item, key);
    const addedAt = job === null ? 0 : this.addedAt(job.id);
    return job !== null && addedAt > 0 && addedAt <= job.revision ? job : null;
  }

  /**
   * Returns when a claim was made. A node has no time for one that it has received in a snapshot,
   * or hours ago. It then uses the worker's report, and without one a later time.
   */
  claimedAtMs({ id, revision }: JobState): number | null {
    const knownMs = this.times.of(revision);
    if (knownMs !== null) return Math.floor(knownMs);
    const { startedAtMs } = membersOf(jsonOf(this.item(runKey(this.queue, revision, id))));
    const atMs = typeof startedAtMs === "number" ? startedAtMs : this.times.since(revision);
    return atMs === null ? null : Math.floor(atMs);
  }

  /** Returns whether a worker is alive, and the time that it has left if it has a TTL. */
  lifeOf(worker: string): { readonly isAlive: boolean; readonly expiresInMs?: number } {
    const deadlineMs = this.item(queueKey(this.queue, "workers", worker))?.deadlineMs;
    if (deadlineMs === undefined || deadlineMs === NO_DEADLINE) {
      return { isAlive: deadlineMs !== undefined };
    }
    return { isAlive: true, expiresInMs: Math.max(0, deadlineMs - this.view.timeMs) };
  }

  processOf(worker: string): WorkerProcess {
    const { host, pid } = membersOf(jsonOf(this.item(sideKey(this.queue, "worker", worker))));
    return { ...(typeof host === "string" && { host }), ...(typeof pid === "number" && { pid }) };
  }
}
