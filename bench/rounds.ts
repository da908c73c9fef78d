/** Interleaves measurements so that compared ones run back to back. */

/** Rotates a list, so that no item is always first. */
export const rotated = <Item>(items: readonly Item[], by: number): readonly Item[] =>
  items.map((_, at) => items[(at + by) % items.length] as Item);

/** Like `rotated`, but every other cycle runs backward, so that items change their predecessor. */
export function rotatedBothWays<Item>(items: readonly Item[], by: number): readonly Item[] {
  const isBackward = Math.floor(by / items.length) % 2 === 1;
  return rotated(isBackward ? items.toReversed() : items, by);
}

/** One load on one system. */
export interface Cell<Load, System> {
  readonly load: Load;
  readonly system: System;
}

/**
 * Returns the order of a round. The systems of a load run back to back, and a different one goes
 * first in each round (A B, then B A), so that background noise affects all of them equally.
 */
export function orderOfRound<Load, System>(
  round: number,
  loads: readonly Load[],
  systemsOf: (load: Load) => readonly System[],
): readonly Cell<Load, System>[] {
  return loads.flatMap((load, at) =>
    rotated(systemsOf(load), round + at).map((system) => ({ load, system })),
  );
}
