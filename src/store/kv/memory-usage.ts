/**
 * Estimates the memory that the state occupies and that a command adds to it. The estimates follow
 * from the replicated state alone, so all nodes agree on them. They never affect how an entry is
 * applied, so a release may change them.
 */
import type { StoredCommand } from "../../codec/commands";
import { RESULT_EVICTION_LEVEL } from "../../model/levels";
import { MOVE_BYTES_MAX } from "../../model/limits";
import { hasStoredResult, isKeyWrite, type KeyWrite } from "../../model/operation-kinds";
import { KEEP_TTL, type MoveOperation, type Operation, type Txn } from "../../model/txn";
import { valueBytes } from "../../model/txn-summary";
import type { Key } from "../../model/types";
import {
  estimateResult,
  LEASE_BYTES,
  measureResult,
  RESULT_BYTES,
  SESSION_BYTES,
} from "./holdings";
import { NO_DEADLINE } from "./item-bytes";
import type { KvState } from "./kv-state";
import { findSessionKey } from "./session-commands";

/** The memory of a key beyond its name and value. */
export const KEY_BYTES = 100;
/** What a TTL adds to that: the deadline, and its place in the index. */
export const TTL_BYTES = 24;
/** The longest value of a counter. */
const COUNTER_BYTES = String(Number.MIN_SAFE_INTEGER).length;

type Scope = "data" | "total";

export interface MemoryUsage {
  /** Keys, current values, leases and cached results. Compaction cannot free them. */
  readonly dataBytes: number;
  /** The part of `dataBytes` that cached results and sessions occupy. */
  readonly resultBytes: number;
  readonly historyBytes: number;
}

export function measureState(state: KvState): MemoryUsage {
  const { byteLength, cachedResults, historyBytes, keyCount, leases, level, sessions } = state;
  // Earlier levels cannot evict these results. Counting them could block writes permanently.
  const exempt = level < RESULT_EVICTION_LEVEL ? cachedResults.limits.newerKeysMin : 0;
  const countedBytes = Math.max(0, state.holdings.total.resultBytes - exempt * RESULT_BYTES);
  const resultBytes = countedBytes + sessions.size * SESSION_BYTES;
  const keyBytes = byteLength + keyCount * KEY_BYTES + state.deadlines.size * TTL_BYTES;
  const dataBytes = keyBytes + leases.size * LEASE_BYTES + resultBytes;
  return { dataBytes, resultBytes, historyBytes };
}

/** Returns the most that a command's cached result can occupy, or 0 if it has no key. */
export function estimateResultBytes(command: StoredCommand): number {
  const key = command.idempotencyKey;
  if (key === null) return 0;
  return estimateResult(key, command.op === "txn" ? countResultItems(command) : 0);
}

function countResultItems({ failure, success }: Txn): number {
  const count = (branch: readonly Operation[]) =>
    branch.reduce((sum, operation) => {
      if (operation.op === "txn") return sum + 1 + countResultItems(operation);
      return hasStoredResult(operation) ? sum + 1 : sum;
    }, 0);
  return Math.max(count(success), count(failure));
}

/** Returns the most that a command adds to the cached results, leases and sessions. */
export function estimateHoldingGrowth(state: KvState, command: StoredCommand): number {
  if (command.op === "openSession") return SESSION_BYTES;
  const key = command.idempotencyKey;
  const slot = key === null ? null : findSessionKey(state, key);
  const replaced =
    slot === null ? undefined : state.sessions.get(slot.session)?.slots.get(slot.slot);
  const freedBytes = replaced === undefined ? 0 : measureResult(replaced);
  const leaseBytes = command.op === "grant" ? LEASE_BYTES : 0;
  return leaseBytes + Math.max(0, estimateResultBytes(command) - freedBytes);
}

/**
 * Returns the most that a command can add to the keys and their values. `total` includes the
 * history, which keeps replaced values. `data` does not, so it is 0 unless a value grows.
 */
export function estimateGrowth(state: KvState, command: StoredCommand, scope: Scope): number {
  if (command.op === "txn") return estimateOperation(state, command, scope);
  if (command.op !== "set") return 0;
  return estimatePut(state, command.key, command.value.end - command.value.start, scope);
}

/** Like `estimateGrowth`, for one operation of a transaction. */
export function estimateOperation(state: KvState, operation: Operation, scope: Scope): number {
  if (operation.op === "move") return estimateMove(state, operation, scope);
  if (isKeyWrite(operation)) {
    return estimateValue(state, operation, scope) + estimateTtl(state, operation);
  }
  if (operation.op === "range" || operation.op === "delete") return 0;
  const sum = (branch: readonly Operation[]) =>
    branch.reduce((bytes, one) => bytes + estimateOperation(state, one, scope), 0);
  return Math.max(sum(operation.success), sum(operation.failure));
}

const currentOf = (state: KvState, key: Key) => state.currentVersion(state.versions.idOf(key));

function measureKey(state: KvState, key: Key): number {
  const current = currentOf(state, key);
  return current === null ? 0 : current.byteLength + KEY_BYTES;
}

const estimatePut = (state: KvState, key: Key, bytes: number, scope: Scope): number =>
  Math.max(0, key.length + bytes + KEY_BYTES - (scope === "data" ? measureKey(state, key) : 0));

function estimateValue(state: KvState, write: KeyWrite, scope: Scope): number {
  const { key } = write;
  if (write.op === "increment") {
    // A counter that exists can gain only a few bytes, so it keeps working at the quota.
    if (scope === "data" && currentOf(state, key) !== null) return 0;
    return estimatePut(state, key, COUNTER_BYTES, scope);
  }
  if (write.op === "put" && write.value !== null) {
    return estimatePut(state, key, valueBytes(write.value), scope);
  }
  // The other writes keep the value.
  write.op satisfies "put" | "touch";
  return scope === "data" ? 0 : measureKey(state, key);
}

function estimateTtl(state: KvState, write: KeyWrite): number {
  const ttl = write.op === "put" ? write.ttl : write.ttlMs;
  if (ttl === undefined || ttl === null || ttl === KEEP_TTL) return 0;
  return (currentOf(state, write.key)?.deadlineMs ?? NO_DEADLINE) === NO_DEADLINE ? TTL_BYTES : 0;
}

/** Earlier entries can change which keys a move takes, so this does not read its range. */
function estimateMove(state: KvState, move: MoveOperation, scope: Scope): number {
  const { limit, prefixLength, strip, to, value, where } = move;
  const newBytes = to.length + (value === null ? 0 : valueBytes(value));
  const bytesMax = Math.max(MOVE_BYTES_MAX, newBytes);
  if (scope === "total") {
    return Math.min(bytesMax, state.byteLength + limit * newBytes) + 2 * limit * KEY_BYTES;
  }
  const replacedBytes = prefixLength + strip + (value === null ? 0 : (where?.length ?? 0));
  return Math.min(bytesMax, limit * Math.max(0, newBytes - replacedBytes));
}
