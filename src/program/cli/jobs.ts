/**
 * Finds the jobs of queues among the keys that `import` and `rollback` write.
 *
 * A job consists of a value and a state key (`client/queue/store.ts`). A worker drops a state that
 * has no value, and runs a job twice if it has two states. So both commands write the keys of a job
 * in one transaction, and only if the job has not changed since they read it.
 */
import {
  isRestorableState,
  mayBeInQueue,
  parseStateKey,
  releasedState,
  type StateKey,
  TIME_DIGITS,
} from "../../client/queue/store";
import { TXN_OPERATIONS_MAX } from "../../model/limits";
import { createCollector } from "../../platform/memory";

/** A job takes up to four operations: a nested transaction, its value, and two state keys. */
export const BATCH_JOBS_MAX = TXN_OPERATIONS_MAX / 4;

/** Roughly the garbage that parsing or planning one job leaves. */
export const JOB_GARBAGE_BYTES = 4096;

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
function asStates<Item extends KeyItem>(item: Item): JobState<Item>[] {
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
  const collect = createCollector();
  for (const item of items) {
    collect(JOB_GARBAGE_BYTES);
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
  readonly released: ReturnType<typeof releasedState> | null;
}

/**
 * Returns the states in the order of their jobs, because a worker starts each job as it appears.
 * No handler would run a restored claim, so its job becomes ready, ahead of the waiting ones.
 */
export function restoreStates<Item extends KeyItem>(
  states: JobStates<Item>,
  nowMs: number,
): RestoredState<Item>[] {
  const firstMsByQueue = new Map<string, number>();
  const firstMsOf = (queue: string): number => firstMsByQueue.get(queue) ?? Math.floor(nowMs);
  for (const { position, queue } of states.values()) {
    if (position === null) continue;
    firstMsByQueue.set(queue, Math.min(firstMsOf(queue), Number(position.slice(0, TIME_DIGITS))));
  }
  const release = (state: JobState<Item>) =>
    releasedState(state, state.item.value, Math.max(0, firstMsOf(state.queue) - 1));
  const positionOf = ({ released, state }: RestoredState<Item>): string =>
    (released ?? state).position ?? "";
  return [...states.values()]
    .map((state) => ({ state, released: state.folder === "active" ? release(state) : null }))
    .sort((one, other) => compareText(positionOf(one), positionOf(other)));
}

const compareText = (one: string, other: string): number =>
  one < other ? -1 : one > other ? 1 : 0;
