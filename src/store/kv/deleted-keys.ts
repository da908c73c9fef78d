import type { StoredCommand } from "../../codec/commands";
import type { Txn } from "../../model/txn";
import type { KvState } from "./kv-state";

/** Estimates how many keys a command deletes through ranges and leases, without visiting them. */
export function estimateDeletedKeys(state: KvState, command: StoredCommand): number {
  if (command.op === "txn") return countInRanges(state, command);
  if (command.op !== "revoke") return 0;
  return command.leases.reduce((sum, id) => sum + state.leases.keysOf(id).size, 0);
}

function countInRanges(state: KvState, { failure, success }: Txn): number {
  let count = 0;
  for (const operation of failure.length === 0 ? success : [...success, ...failure]) {
    if (operation.op === "txn") count += countInRanges(state, operation);
    else if (operation.op === "delete" && operation.end !== null) {
      count += state.versions.count(operation, null).count;
    }
  }
  return count;
}
