/**
 * What people read of a node's condition, in one place: the log, `GET /v1/why`, errors and the
 * dashboard use the same sentences. Below, the small parts of all sentences.
 */
import type { NodeId, Term } from "../../model/types";

/** "node 2 is the leader of term 3"; `own` is the node that speaks. */
export const leaderSentence = (leader: NodeId | null, own: NodeId, term: Term): string =>
  `${leader === own ? "this node" : `node ${leader}`} is the leader of term ${term}`;

/** `reason` as `explainNoLeader` gives it. */
export const noLeaderSentence = (reason: string): string => `no leader: ${reason}`;

export const transferSentence = (to: NodeId | null | undefined): string =>
  `this node transfers leadership to node ${to}`;

export const DISK_FULL = "the disk of this node is completely full";
/** Sets are rejected then; deletes still work. */
export const FEW_HAVE_ROOM = "a majority of nodes is short of disk space";
export const DISK_ON_RESERVE = "the disk of this node is full: it uses its reserve";

/** `syncMs`: how long a data sync takes. */
export const slowDiskSentence = (syncMs: number): string =>
  `the disk of this node is slow: syncs take ${duration(syncMs)}`;

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;

/** "612 ms", "14 s", "3 min", "5 h": as exact as a person wants it. */
export function duration(ms: number): string {
  // What rounds up to the next unit is said in it.
  if (ms < SECOND_MS) return `${Math.round(ms)} ms`;
  if (ms < 10 * SECOND_MS) return `${Number((ms / SECOND_MS).toFixed(1))} s`;
  if (ms < 2 * MINUTE_MS) return `${Math.round(ms / SECOND_MS)} s`;
  if (ms < 2 * HOUR_MS) return `${Math.round(ms / MINUTE_MS)} min`;
  return `${Math.round(ms / HOUR_MS)} h`;
}

/** "1", "1 and 2", "1, 2 and 3". */
export function formatList(words: readonly (string | number)[]): string {
  const last = words.at(-1);
  if (last === undefined) return "none";
  return words.length === 1 ? `${last}` : `${words.slice(0, -1).join(", ")} and ${last}`;
}

/** "node 1", "nodes 1 and 2"; "no node" for none. */
export const formatNodes = (ids: Iterable<number>): string => {
  const sorted = [...ids].sort((a, b) => a - b);
  if (sorted.length === 0) return "no node";
  return `${sorted.length === 1 ? "node" : "nodes"} ${formatList(sorted)}`;
};

/** "1 entry", "2 entries". */
export const formatCount = (count: number, one: string, more: string): string =>
  `${count} ${count === 1 ? one : more}`;
