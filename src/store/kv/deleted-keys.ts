/**
 * Predicts what a command will delete, before it is proposed. The leader uses that to recognize
 * large commands, and the quota to recognize those that free memory.
 */
import type { StoredCommand } from "../../codec/commands";
import { isDelete, isJobOperation } from "../../model/operation-kinds";
import { queueKey } from "../../model/queue/keys";
import type { Txn } from "../../model/txn";
import type { KvState } from "./kv-state";
import { newestOf } from "./queue/job-states";

/** Estimates how many keys a command deletes through ranges, moves and leases. */
export function estimateDeletedKeys(state: KvState, command: StoredCommand): number {
  if (command.op === "txn") return countInRanges(state, command);
  if (command.op !== "revoke") return 0;
  return command.leases.reduce((sum, id) => sum + state.leases.keysOf(id).size, 0);
}

function countInRanges(state: KvState, { failure, success }: Txn): number {
  let count = 0;
  for (const operation of failure.length === 0 ? success : [...success, ...failure]) {
    if (operation.op === "txn") count += countInRanges(state, operation);
    else if (operation.op === "move") count += operation.limit;
    else if (isDelete(operation) && operation.end !== null) {
      count += state.versions.count(operation, null).count;
    }
  }
  return count;
}

/** Whether a command can free keys or history. The conditions of a transaction are not checked. */
export function mayFreeData(state: KvState, command: StoredCommand): boolean {
  if (command.op === "compact") return command.revision > state.compactedRevision;
  if (command.op === "txn") return hasKeyToDelete(state, command);
  if (command.op !== "delete") return false;
  const current = state.currentVersion(state.versions.idOf(command.key));
  return current !== null && (command.condition ?? current.modRevision) === current.modRevision;
}

const hasKeyToDelete = (state: KvState, { failure, success }: Txn): boolean =>
  [...success, ...failure].some((operation) => {
    if (operation.op === "txn") return hasKeyToDelete(state, operation);
    if (isJobOperation(operation) && operation.op !== "claimJobs") {
      return newestOf(state, queueKey(operation.queue, "jobs", operation.id)) !== null;
    }
    if (!isDelete(operation)) return false;
    if (operation.end !== null) return state.versions.count(operation, null).count > 0;
    return state.currentVersion(state.versions.idOf(operation.key)) !== null;
  });
