/**
 * Finds the jobs of queues among the keys that `import` and `rollback` write, and restores them.
 *
 * A job consists of a value and a state key (`model/queue/keys.ts`). A state without a value is
 * dropped, and a job with two states runs twice. So both commands write the keys of a job in one
 * transaction, and only if the job has not changed since they read it.
 *
 *     other keys        import                              rollback
 *     kept result       written unless the cluster has one  restored like any key
 *     marker of `once`  written unless the cluster has one  the same, but deleted only with its job
 *     pause             written before the jobs             left alone
 *     note, worker      skipped                             left alone
 */

import type { Operation, Txn } from "../../client/keys/txn";
import { TXN_OPERATIONS_MAX } from "../../model/limits";
import { parseFailure } from "../../model/queue/failures";
import {
  FOLDER,
  isKeyOfWorker,
  pausedKey,
  queueKey,
  STATE_FOLDERS,
  type StateFolder,
  sideFolder,
  splitState,
} from "../../model/queue/keys";
import { firstReadyPosition, isPriority, readyPosition, timeOf } from "../../model/queue/positions";

/** A job takes up to four operations: a nested transaction, its value, and two state keys. */
export const BATCH_JOBS_MAX = TXN_OPERATIONS_MAX / 4;

/** A key that has the form of a state key, in parts. */
interface StateKey {
  readonly queue: string;
  readonly folder: StateFolder;
  readonly id: string;
  /** The position of a ready or delayed job, and otherwise null. */
  readonly position: string | null;
  /** The key of the job's value. */
  readonly valueKey: string;
}

/** Whether `key` can belong to a queue of any name. */
export const mayBeInQueue = (key: string): boolean => key.search(FOLDER) > 0;

export const isPausedKey = (key: string): boolean => key.endsWith(pausedKey(""));

export const isResultKey = (key: string): boolean => key.includes(sideFolder("done"));

export const isOnceKey = (key: string): boolean => key.includes(sideFolder("once"));

/**
 * Only a note that is newer than its job counts, so a restored one would be ignored or wrong. A
 * worker's key belongs to a running process, even if it has a TTL instead of a lease. `~added`
 * marks a write of 0.14.0 in this cluster's past, like an idempotency key.
 */
export const isTransientKey = (key: string): boolean =>
  key.includes(sideFolder("note")) || isKeyOfWorker(key) || key.includes("/delayed/~added/");

/**
 * Parses a state key of a queue whose name is unknown. There can be several results, because names
 * and IDs may contain slashes: `a/dead/b/dead/c` is in the queue `a`, or in `a/dead/b`.
 */
export function parseStateKey(key: string): StateKey[] {
  return [...key.matchAll(FOLDER)].flatMap(({ index, 1: name }) => {
    const folder = STATE_FOLDERS.find((known) => known === name);
    if (folder === undefined || index === 0) return [];
    const queue = key.slice(0, index);
    const [part = "", id] = splitState(folder, key.slice(queueKey(queue, folder, "").length)) ?? [];
    if (id === undefined) return [];
    const position = folder === "ready" || folder === "delayed" ? part : null;
    return { queue, folder, id, position, valueKey: queueKey(queue, "jobs", id) };
  });
}

/** Whether a state key in `folder` can have this value. */
const isStateValue = (folder: StateFolder, value: unknown): boolean =>
  Number.isSafeInteger(Object(value).attempts) &&
  (folder !== "dead" || parseFailure(value) !== null);

/** Returns the priority in the value of a claim, which has no position. */
function priorityIn(claim: unknown): number {
  const { priority } = Object(claim);
  return isPriority(priority) ? priority : 0;
}

const CLAIM_FIELDS = ["attempts", "suspect", "priority"];

/** Returns the state that makes a claimed job ready again. The attempt does not count. */
export function releasedState({ id, queue }: StateKey, claim: unknown, claimedFrom: string) {
  const { attempts, suspect } = Object(claim);
  const position = readyPosition(claimedFrom);
  const key = queueKey(queue, "ready", `${position}/${id}`);
  const value = { attempts: Math.max(0, attempts - 1), ...(suspect === true && { suspect }) };
  return { key, position, value };
}

export type ReleasedState = ReturnType<typeof releasedState>;
/** By the key of the claim. */
export type ReleasedStates = ReadonlyMap<string, ReleasedState>;

/** Like `isStateValue`, but refuses a claim with fields that `releasedState` would lose. */
const isRestorableState = (folder: StateFolder, value: unknown): boolean =>
  isStateValue(folder, value) &&
  (folder !== "active" || Object.keys(Object(value)).every((name) => CLAIM_FIELDS.includes(name)));

/** `key` is null if it is binary, and `value` is absent if it was not read. */
interface KeyItem {
  readonly key: string | null;
  readonly value?: unknown;
}

export interface JobState<Item> extends StateKey {
  readonly key: string;
  readonly item: Item;
  /** Further states of the job, as an earlier job with its ID can leave. They are not restored. */
  readonly leftovers: readonly Item[];
}

/** The states of jobs, by the key of their value. */
export type JobStates<Item> = ReadonlyMap<string, JobState<Item>>;

/** Returns the ways in which an item can be the state of a job. */
export function asStates<Item extends KeyItem>(item: Item): JobState<Item>[] {
  const { key, value } = item;
  if (key === null || !mayBeInQueue(key)) return [];
  return parseStateKey(key)
    .filter(({ folder }) => value === undefined || isRestorableState(folder, value))
    .map((state) => ({ ...state, key, item, leftovers: [] }));
}

export const mayBeState = (item: KeyItem): boolean => asStates(item).length > 0;

/** Returns the items that have the form of a state, and whose job has a value. */
export function findStates<Item extends KeyItem>(
  items: Iterable<Item>,
  hasKey: (key: string) => boolean,
): JobStates<Item> {
  const states = new Map<string, JobState<Item>>();
  for (const item of items) {
    const state = asStates(item).find(({ valueKey }) => hasKey(valueKey));
    if (state === undefined) continue;
    const other = states.get(state.valueKey);
    if (other === undefined) {
      states.set(state.valueKey, state);
      continue;
    }
    const [kept, dropped] = state.folder === "dead" ? [other, state] : [state, other];
    states.set(state.valueKey, { ...kept, leftovers: [...other.leftovers, dropped.item] });
  }
  return states;
}

/** A state, and the key that restores it. */
export interface RestoredState<Item> {
  readonly state: JobState<Item>;
  /** Replaces a claim. It is null for other states, which are restored as they were. */
  readonly released: ReleasedState | null;
}

/**
 * Returns the states in the order of their jobs, because a worker starts each job as it appears.
 * No handler would run a restored claim, so its job becomes ready, ahead of the waiting ones.
 * `prioritized` has the states for claims that do not store their job's priority.
 */
export function restoreStates<Item extends KeyItem>(
  states: JobStates<Item>,
  nowMs: number,
  prioritized: ReleasedStates = new Map(),
): RestoredState<Item>[] {
  const firstMsByQueue = new Map<string, number>();
  const firstMsOf = (queue: string): number => firstMsByQueue.get(queue) ?? Math.floor(nowMs);
  for (const { position, queue } of states.values()) {
    if (position === null) continue;
    firstMsByQueue.set(queue, Math.min(firstMsOf(queue), timeOf(position)));
  }
  const frontOf = ({ item, queue }: JobState<Item>): string =>
    firstReadyPosition(priorityIn(item.value), firstMsOf(queue) - 1);
  const release = (state: JobState<Item>) =>
    prioritized.get(state.key) ?? releasedState(state, state.item.value, frontOf(state));
  const positionOf = ({ released, state }: RestoredState<Item>): string => {
    const { position } = released ?? state;
    return position === null ? "" : readyPosition(position);
  };
  return [...states.values()]
    .map((state) => ({ state, released: state.folder === "active" ? release(state) : null }))
    .sort((one, other) => compareText(positionOf(one), positionOf(other)));
}

const compareText = (one: string, other: string): number =>
  one < other ? -1 : one > other ? 1 : 0;

/** The writes of a job's two keys. */
export interface JobWrites {
  readonly valueKey: string;
  readonly stateKey: string;
  readonly operations: readonly [value: Operation, state: Operation];
}

/** What the cluster has of the jobs to restore, at one revision. */
export interface StoredJobs {
  /** The revisions of the keys that exist. */
  readonly modRevisions: ReadonlyMap<string, number>;
  readonly states: JobStates<{ readonly key: string }>;
}

/**
 * Returns the transaction that writes a job unless its keys or `guardKey` have changed. Returns
 * null if it would give the job a second state.
 */
export function restoreJob(
  { operations, stateKey, valueKey }: JobWrites,
  { modRevisions, states }: StoredJobs,
  guardKey: string,
): Txn | null {
  const storedKey = states.get(valueKey)?.key ?? stateKey;
  const replaced = storedKey === stateKey ? [] : [storedKey];
  // A state without a value belongs to no job, so it can be replaced.
  if (replaced.length > 0 && modRevisions.has(valueKey)) return null;
  const guarded = [valueKey, stateKey, ...replaced, guardKey];
  return {
    if: guarded.map((key) => ({ key, mod_revision: modRevisions.get(key) ?? 0 })),
    then: [...operations, ...replaced.map((key) => ({ delete: key }))],
  };
}
