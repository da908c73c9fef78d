/**
 * Recognizes the writes that a consumer needs in order to delete a backlog, although they add a
 * little data. They may use a reserve of the memory quota. The size of that reserve bounds them, so
 * these rules only have to keep ordinary writes out of it.
 */
import type { StoredCommand } from "../../codec/commands";
import { fromLongForm } from "../../codec/single-key";
import { SHORT_KEY_BYTES_MAX } from "../../model/limits";
import { isDelete } from "../../model/operation-kinds";
import type { Compare, Operation, PutOperation, Txn } from "../../model/txn";
import { valueBytes } from "../../model/txn-summary";
import type { KvState } from "./kv-state";
import { estimateOperation, KEY_BYTES } from "./memory-usage";

/** How much a key may grow when it is moved, or is deleted and set under another name. */
export const RENAME_GROWTH_BYTES_MAX = 128;
/** The size of the value with which a consumer announces itself. */
export const WORKER_VALUE_BYTES_MAX = 256;

/**
 * The steps of a queue worker. Any other write of the same shape counts too.
 *
 * - `registerWorker`: a lease, or its only key.
 * - `claimJob`: a transaction that adds about what it removes.
 * - `finishJob`: one that adds no more than it removes, so it may continue when the others cannot.
 */
export type DrainStep = "registerWorker" | "claimJob" | "finishJob";

export function findDrainStep(state: KvState, command: StoredCommand): DrainStep | null {
  if (command.op === "grant") return "registerWorker";
  if (command.op !== "txn") return null;
  const { failure, success } = fromLongForm(command);
  const [first, ...others] = [...success, ...failure];
  if (first?.op === "put" && others.length === 0)
    return isWorkerKey(state, first) ? "registerWorker" : null;
  if (!removesKeys(command) || measureExcess(state, command, RENAME_GROWTH_BYTES_MAX) > 0) {
    return null;
  }
  return measureExcess(state, command, 0) > 0 ? "claimJob" : "finishJob";
}

function isWorkerKey({ leases, versions }: KvState, { key, lease, value }: PutOperation): boolean {
  if (!lease || value === null) return false;
  if (key.length > SHORT_KEY_BYTES_MAX || valueBytes(value) > WORKER_VALUE_BYTES_MAX) return false;
  const attached = leases.keysOf(lease);
  return attached.size === 0 || (attached.size === 1 && [...attached][0] === versions.idOf(key));
}

const removesKeys = ({ failure, success }: Txn): boolean =>
  [...success, ...failure].some((operation) =>
    operation.op === "txn"
      ? removesKeys(operation)
      : isDelete(operation) || operation.op === "move",
  );

/** Returns the most that a transaction adds beyond `growthBytes` for each key that it removes. */
function measureExcess(
  state: KvState,
  txn: Txn,
  growthBytes: number,
  outer: readonly Compare[] = [],
): number {
  const compares = [...outer, ...txn.compares];
  const ofOperation = (operation: Operation): number => {
    if (operation.op === "txn") return measureExcess(state, operation, growthBytes, compares);
    const addedBytes = estimateOperation(state, operation, "data");
    if (operation.op === "move") return addedBytes - operation.limit * growthBytes;
    if (!isDelete(operation) || operation.end !== null) return addedBytes;
    const { key } = operation;
    const current = state.currentVersion(state.versions.idOf(key));
    // A consumer that has lost a race must get its failed condition, not a rejection.
    if (current === null && !compares.some((compare) => compare.key === key)) return 0;
    return -((current?.byteLength ?? key.length) + KEY_BYTES + growthBytes);
  };
  const sum = (branch: readonly Operation[]) =>
    branch.reduce((bytes, operation) => bytes + ofOperation(operation), 0);
  return Math.max(sum(txn.success), sum(txn.failure));
}
