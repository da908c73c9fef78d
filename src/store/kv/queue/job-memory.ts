/**
 * What job operations cost the memory quota. `memory-usage.ts` explains the two scopes, and
 * `draining.ts` the reserve with which workers can drain a queue at a full quota.
 */
import {
  JOBS_CLAIMED_MAX,
  type JobContext,
  type JobOperation,
  onlyDeletesJob,
} from "../../../model/job-operations";
import type { Operation } from "../../../model/txn";
import { valueBytes } from "../../../model/txn-summary";
import { addWritesNote } from "./job-applier";

/**
 * What a key of a queue needs beyond the queue's name and the job's ID: folder, position and state.
 */
const STATE_BYTES = 64;
/** How much a state key can grow when its job moves. */
const MOVE_BYTES = 64;
/** A dead letter with such details may use the reserve. */
const LEAN_DETAILS_BYTES_MAX = 256;

export interface JobCosts {
  readonly scope: "data" | "total";
  /** The memory of a key beyond its name and value, including a TTL. */
  readonly keyBytes: number;
  readonly writesNotes: boolean;
}

/** Returns the most that an operation can add, apart from the history of promoted jobs. */
export function estimateJobOperation(operation: JobOperation, costs: JobCosts): number {
  const { queue } = operation;
  const idBytes = operation.op === "claimJobs" ? STATE_BYTES : operation.id.length;
  const keyBytes = costs.keyBytes + queue.length + idBytes + STATE_BYTES;
  // The history keeps the old state key and its tombstone.
  const moveBytes = costs.scope === "data" ? MOVE_BYTES : 2 * keyBytes;
  const noteBytes = costs.writesNotes ? keyBytes : 0;
  if (onlyDeletesJob(operation)) return 0;
  switch (operation.op) {
    case "addJob": {
      const sideBytes =
        (addWritesNote(operation) ? noteBytes : 0) + (operation.onceMs ? keyBytes : 0);
      return valueBytes(operation.value) + 2 * keyBytes + sideBytes;
    }
    case "claimJobs":
      return (
        Math.min(operation.max, JOBS_CLAIMED_MAX) * moveBytes + (operation.ttlMs > 0 ? keyBytes : 0)
      );
    case "changeJob":
      return (costs.scope === "data" && isRetry(operation) ? 0 : moveBytes) + noteBytes;
    case "endJob": {
      const { details, outcome } = operation;
      const detailsBytes = details === null ? 0 : valueBytes(details);
      if (outcome === "completed") return keyBytes + detailsBytes;
      if (outcome === "dead") return moveBytes + detailsBytes;
      return moveBytes + (costs.writesNotes ? keyBytes + detailsBytes : 0);
    }
  }
}

/** Whether an operation restarts a dead letter, which is larger than the state that replaces it. */
export const isRetry = (operation: Operation): boolean =>
  operation.op === "changeJob" && operation.ifState === "dead";

/** Whether an operation writes a note, unless its context forbids that. */
export function writesNote(operation: JobOperation): boolean {
  if (operation.op === "changeJob") return operation.delayMs !== null;
  if (operation.op !== "endJob") return false;
  const { durationMs, outcome } = operation;
  return outcome === "released" ? durationMs > 0 : outcome !== "completed" && outcome !== "dead";
}

/** Whether an operation only moves or deletes its jobs, and stores nothing else of any size. */
export function isDraining(operation: JobOperation, { writesNotes }: JobContext): boolean {
  if (operation.op === "addJob" || (writesNotes && writesNote(operation))) return false;
  if (operation.op !== "endJob" || operation.details === null) return true;
  const { details, outcome } = operation;
  return outcome === "dead"
    ? valueBytes(details) <= LEAN_DETAILS_BYTES_MAX
    : outcome !== "completed";
}
