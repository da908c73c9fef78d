/**
 * Finds the jobs of queues among the keys that `import` and `rollback` write.
 *
 * A job consists of a value and a state key (`client/queue/store.ts`). A worker drops a state that
 * has no value, and runs a job twice if it has two states. So both commands write the keys of a job
 * in one transaction, and only if the job has not changed since they read it.
 */
import {
  isStateValue,
  mayBeInQueue,
  readStateKey,
  releasedState,
  type StateKey,
  TIME_DIGITS,
} from "../../client/queue/store";

/** `key` is null if it is binary, and `value` is absent if it was not read. */
interface KeyItem {
  readonly key: string | null;
  readonly value?: unknown;
}

export interface JobState<Item> extends StateKey {
  readonly key: string;
  readonly item: Item;
}

/** The states of jobs, by the key of their value. */
export type JobStates<Item> = ReadonlyMap<string, JobState<Item>>;

/** Returns the ways in which an item can be the state of a job. */
function readState<Item extends KeyItem>(item: Item): JobState<Item>[] {
  const { key, value } = item;
  if (key === null || !mayBeInQueue(key)) return [];
  return readStateKey(key)
    .filter(({ folder }) => value === undefined || isStateValue(folder, value))
    .map((state) => ({ ...state, key, item }));
}

export const mayBeState = (item: KeyItem): boolean => readState(item).length > 0;

/** Returns the items that have the form of a state, and whose job has a value. */
export function findStates<Item extends KeyItem>(
  items: Iterable<Item>,
  hasKey: (key: string) => boolean,
): JobStates<Item> {
  const states = new Map<string, JobState<Item>>();
  for (const item of items) {
    const state = readState(item).find(({ valueKey }) => hasKey(valueKey));
    // A dead letter beside another state is left over from an earlier job with the same ID.
    if (state === undefined || (state.folder === "dead" && states.has(state.valueKey))) continue;
    states.set(state.valueKey, state);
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
