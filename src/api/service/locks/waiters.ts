/** Counts the requests that wait for each lock on this node. Only speed depends on the counts. */
import type { Key } from "../../../model/types";
import type { Caller, Environment } from "../caller";

const countsByNode = new WeakMap<Environment, Map<Key, number>>();

export const hasWaiters = ({ environment }: Caller, name: Key): boolean =>
  countsByNode.get(environment)?.has(name) === true;

/** Returns a function that removes the waiter. */
export function addWaiter({ environment }: Caller, name: Key): () => void {
  const counts = countsByNode.getOrInsertComputed(environment, () => new Map());
  counts.set(name, (counts.get(name) ?? 0) + 1);
  return () => {
    const remaining = (counts.get(name) ?? 1) - 1;
    if (remaining === 0) counts.delete(name);
    else counts.set(name, remaining);
  };
}
