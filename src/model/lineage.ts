/**
 * A recovery starts a new history, so it gives the cluster a new ID. That ID shows which clusters
 * it descends from, because snapshots, flags, clients and other nodes still have their IDs:
 *
 *     random (12 digits) | generation (4) | lineage (8, copied from the old ID) | RECOVERED_MARK
 */

/**
 * What one history is to another. Of two with one origin, the `successor` has been through more
 * recoveries than the `ancestor`, and `forked` ones through equally many. A `foreign` one was
 * founded or restored separately.
 */
export type Relation = "same" | "ancestor" | "successor" | "forked" | "foreign";

const RECOVERED_MARK = "5ec0fe5d";

/** The number of recoveries since the cluster was founded or restored. */
const generationOf = (id: string): number =>
  id.endsWith(RECOVERED_MARK) ? Number.parseInt(id.slice(12, 16), 16) : 0;

/** These digits are the same in a provisional ID and in the final one. */
const lineageOf = (id: string): string => id.slice(16, 24).padEnd(8, "0");

export function nextGeneration(id: string, randomHex: string): string {
  const generation = (generationOf(id) + 1).toString(16).padStart(4, "0");
  return randomHex.slice(0, 12) + generation + lineageOf(id) + RECOVERED_MARK;
}

/** Whether `later` has the origin of `earlier`, and has been through more recoveries. */
export const isSuccessor = (later: string, earlier: string): boolean =>
  generationOf(later) > generationOf(earlier) && lineageOf(later) === lineageOf(earlier);

/** Returns what `other` is to `own`, for the IDs of two different clusters. */
export function relateLineages(own: string, other: string): Exclude<Relation, "same"> {
  if (isSuccessor(other, own)) return "successor";
  if (isSuccessor(own, other)) return "ancestor";
  return generationOf(own) > 0 && lineageOf(own) === lineageOf(other) ? "forked" : "foreign";
}
