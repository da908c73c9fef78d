/**
 * What a node needs to know about queues in order to wake workers, recover jobs and list names. It
 * reads the newest keys, even those of an unfinished entry, so each result is only a hint.
 */

import { JOBS_SKIPPED_MAX } from "../../../model/job-operations";
import { textOfKey } from "../../../model/key";
import {
  FOLDER,
  isWorkerId,
  pausedKey,
  QUEUE_NAME_BYTES_MAX,
  queueKey,
  STATE_FOLDERS,
  sideKey,
  waitingPrefix,
} from "../../../model/queue/keys";
import { POSITION, POSITION_DIGITS, timeOf } from "../../../model/queue/positions";
import type { Claim } from "../../../model/queue/requests";
import { ALL_KEYS } from "../../../model/rights";
import { spanOfPrefix } from "../../../model/txn";
import type { Key } from "../../../model/types";
import type { KeyId } from "../key-index";
import type { KvState } from "../kv-state";
import { dueEnd, findClaimKeys, hasSelection } from "./job-selection";
import { isWorkerKey, type JobState, newestOf, parseState } from "./job-states";

/** The part of a key in which the folder of a queue can start. */
const NAME_AND_FOLDER_LENGTH = QUEUE_NAME_BYTES_MAX + "/workers/".length;

/** A name that is not a worker's ID, so it has no claims. */
const NO_WORKER = "" as Key;

/** A copy, because `exec` changes its `lastIndex`. */
const folderPattern = new RegExp(FOLDER);

/** Returns each queue and folder in which a key can lie. Names and IDs may contain slashes. */
export function foldersOf(key: Key): readonly (readonly [queue: Key, folder: string])[] {
  const head = key.length > NAME_AND_FOLDER_LENGTH ? key.slice(0, NAME_AND_FOLDER_LENGTH) : key;
  const found: (readonly [Key, string])[] = [];
  for (let match = folderPattern.exec(head); match !== null; match = folderPattern.exec(head)) {
    if (match.index > 0) found.push([head.slice(0, match.index) as Key, match[1] ?? ""]);
  }
  return found;
}

export class QueueMonitor {
  readonly #state: () => KvState;

  constructor(state: () => KvState) {
    this.#state = state;
  }

  /** Counts the jobs that are ready or due, or returns 0 during a pause. */
  countDue(queue: Key, wallMs: number): number {
    const state = this.#state();
    if (newestOf(state, pausedKey(queue)) !== null) return 0;
    const ready = spanOfPrefix(waitingPrefix(queue, "ready"));
    const due = { key: waitingPrefix(queue, "delayed"), end: dueEnd(queue, wallMs) };
    return state.versions.count(ready, null).count + state.versions.count(due, null).count;
  }

  /** Returns the wall time at which the next delayed job becomes due, or infinity. */
  nextDueMs(queue: Key, wallMs: number): number {
    const { length } = queueKey(queue, "delayed");
    const key = this.#firstKey(dueEnd(queue, wallMs), queueKey(queue, "delayed", "01"));
    if (key === null) return Number.POSITIVE_INFINITY;
    const position = key.slice(length, length + POSITION_DIGITS);
    // Another key hides the time, so the caller checks again after its longest wait.
    return POSITION.test(position) ? timeOf(position) : Number.MAX_SAFE_INTEGER;
  }

  countClaims(queue: Key, worker: Key): number {
    const claims = spanOfPrefix(queueKey(queue, "active", `${worker}/`));
    return this.#state().versions.count(claims, null).count;
  }

  /** Returns what a worker with a free slot would find, unless the queue is paused. */
  findWork(queue: Key, wallMs: number): "jobs" | "suspects" | null {
    const finds = (takesSuspect: boolean) =>
      hasSelection(this.#state(), { queue, takesSuspect, worker: NO_WORKER }, wallMs);
    if (finds(false)) return "jobs";
    return finds(true) ? "suspects" : null;
  }

  /** Returns up to `limit` claims of a worker, or none if it is alive. */
  findOrphans(queue: Key, worker: Key, limit: number): Claim[] {
    const state = this.#state();
    if (newestOf(state, queueKey(queue, "workers", worker)) !== null) return [];
    return findClaimKeys(state, queue, worker, limit + JOBS_SKIPPED_MAX)
      .values()
      .map((keyId) => this.#claimAt(queue, keyId))
      .filter((claim): claim is JobState => claim !== null && this.#hasJob(queue, claim))
      .take(limit)
      .map(({ attempts, id, revision }) => ({ id, token: revision, attempt: attempts, worker }))
      .toArray();
  }

  /**
   * Returns the first name from `start` on that has keys in `active`, and where to continue. That
   * takes one search, however many claims the worker has.
   */
  findClaimant(
    queue: Key,
    start: string,
  ): { readonly worker: Key | null; readonly next: string } | null {
    const folder = queueKey(queue, "active");
    const key = this.#firstKey(folder + start, spanOfPrefix(folder).end);
    if (key === null) return null;
    const rest = key.slice(folder.length);
    const slash = rest.indexOf("/");
    if (slash < 0) return { worker: null, next: `${rest}\0` };
    const name = rest.slice(0, slash) as Key;
    return { worker: isWorkerId(name) ? name : null, next: `${name}0` };
  }

  /** Whether a key is a job's state or kept record, a worker's key or the pause of this queue. */
  isKeyOf(queue: Key, folder: string, key: Key): boolean {
    const item = newestOf(this.#state(), key);
    if (item === null || textOfKey(queue) === null) return false;
    if (folder === "workers") {
      const worker = key.slice(queueKey(queue, folder).length);
      return key === pausedKey(queue) || (isWorkerId(worker) && isWorkerKey(item));
    }
    if (key.startsWith(sideKey(queue, "done", ""))) return true;
    const stateFolder = STATE_FOLDERS.find((name) => name === folder);
    const job = stateFolder === undefined ? null : parseState(queue, stateFolder, item, key);
    return job !== null && this.#hasJob(queue, job);
  }

  /** False if the queue certainly has no job, kept result, worker or pause. */
  mayBeInUse(queue: Key): boolean {
    const prefixes = [
      waitingPrefix(queue, "ready"),
      waitingPrefix(queue, "delayed"),
      sideKey(queue, "done", ""),
      ...(["active", "dead", "workers"] as const).map((folder) => queueKey(queue, folder)),
    ];
    return prefixes.some((prefix) => this.#firstKey(prefix, spanOfPrefix(prefix).end) !== null);
  }

  /** Yields all keys. The state may change between two of them. */
  *allKeys(): Generator<Key, void> {
    for (const [key] of this.#state().versions.live(ALL_KEYS, null)) yield key;
  }

  #hasJob(queue: Key, { id, revision }: JobState): boolean {
    const addedAt = newestOf(this.#state(), queueKey(queue, "jobs", id))?.createRevision;
    return addedAt !== undefined && addedAt <= revision;
  }

  #claimAt(queue: Key, id: KeyId): JobState | null {
    const { versions } = this.#state();
    return parseState(queue, "active", versions.open(versions.newest(id)));
  }

  #firstKey(start: string, end: string): Key | null {
    const { versions } = this.#state();
    const [id] = versions.findLive(start, end, 1);
    return id === undefined ? null : versions.open(versions.newest(id)).key();
  }
}
