/**
 * IDs of restored and recovered clusters.
 *
 * In a restore, each founding member derives the same provisional ID from its flags and the backup,
 * so all restores of one backup share that ID. The first leader then replaces its leading zeros
 * with random digits; see `restore.ts`.
 *
 * A recovery changes the ID too; see `lineage.ts`.
 */
import { isSuccessor, nextGeneration, type Relation, relateLineages } from "./lineage";
import { type ClusterId, clusterId } from "./types";

const PROVISIONAL_PREFIX = "0".repeat(16);
/** Marks a state that was imported from etcd, for which `finishRestore` keeps the revision. */
const IMPORTED_PREFIX = `${"0".repeat(15)}1`;

const getSuffix = (id: ClusterId): string => id.slice(PROVISIONAL_PREFIX.length);

export const isImported = (id: ClusterId): boolean => id.startsWith(IMPORTED_PREFIX);

export const isProvisional = (id: ClusterId): boolean =>
  id.startsWith(PROVISIONAL_PREFIX) || isImported(id);

export const importedId = (id: ClusterId): ClusterId => clusterId(IMPORTED_PREFIX + getSuffix(id));

export const provisionalId = (id: ClusterId): ClusterId =>
  clusterId(PROVISIONAL_PREFIX + getSuffix(id));

/** `randomHex` has at least 16 digits and does not start with a zero. */
export const finalId = (provisional: ClusterId, randomHex: string): ClusterId =>
  clusterId(randomHex.slice(0, PROVISIONAL_PREFIX.length) + getSuffix(provisional));

/**
 * The part of `relation` that needs only IDs, which is all that the store has. A provisional ID
 * matches every ID that can be made from it. Two final IDs must be equal.
 */
export function relateIds(own: ClusterId, other: ClusterId): Relation {
  const isUnfinished = isProvisional(own) || isProvisional(other);
  const isSame = isUnfinished ? getSuffix(own) === getSuffix(other) : own === other;
  return isSame ? "same" : relateLineages(own, other);
}

/** Whether a cluster accepts the snapshots and flags of another, which a recovery leaves behind. */
export const INHERITS_FROM: Readonly<Record<Relation, boolean>> = {
  same: true,
  ancestor: true,
  successor: false,
  forked: false,
  foreign: false,
};

/** `randomHex` has at least 12 digits, which are not all zeros. */
export const recoveredId = (id: ClusterId, randomHex: string): ClusterId =>
  clusterId(nextGeneration(id, randomHex));

/** A restore replaces the ID in the state, and a recovery replaces the one in the identity. */
export const currentClusterId = (inIdentity: ClusterId, inState: ClusterId | null): ClusterId =>
  inState === null || isSuccessor(inIdentity, inState) ? inIdentity : inState;
