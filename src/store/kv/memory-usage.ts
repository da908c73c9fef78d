/**
 * Estimates the memory that the state occupies and that a command adds to it. The estimates follow
 * from the replicated state alone, so all nodes agree on them. They never affect how an entry is
 * applied, so a release may change them.
 */
import type { StoredCommand } from "../../codec/commands";
import { RESULT_EVICTION_LEVEL, SESSION_LEVEL } from "../../model/levels";
import { parseSessionKey } from "../../model/session";
import { isKeyWrite, KEEP_TTL, type KeyWrite, type Operation } from "../../model/txn";
import { valueBytes } from "../../model/txn-summary";
import type { Key } from "../../model/types";
import { LEASE_BYTES, RESULT_BYTES, SESSION_BYTES } from "./holdings";
import { NO_DEADLINE } from "./item-bytes";
import type { KvState } from "./kv-state";

/** The memory of a key beyond its name and value. */
export const KEY_BYTES = 100;
/** What a TTL adds to that: the deadline, and its place in the index. */
export const TTL_BYTES = 24;
/** The longest value of a counter. */
const COUNTER_BYTES = String(Number.MIN_SAFE_INTEGER).length;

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

/**
 * `known`: a command with this key will not be executed, because it is a retry or its session has
 * expired. `replaces`: its result replaces an earlier one of its session. `new`: it adds a result.
 */
export type KeyUse = "known" | "replaces" | "new";

export function classifyKey(state: KvState, idempotencyKey: string): KeyUse {
  const key = state.level >= SESSION_LEVEL ? parseSessionKey(idempotencyKey) : null;
  if (key === null) return state.cachedResults.get(idempotencyKey).length > 0 ? "known" : "new";
  const session = state.sessions.get(key.session);
  if (session === undefined) return "known";
  const last = session.slots.get(key.slot);
  if (last === undefined) return "new";
  return last.sequence >= key.sequence ? "known" : "replaces";
}

/**
 * Returns the most that a command can add, apart from its cached result. `total` includes the
 * history, which keeps replaced values. `data` does not, so it is 0 unless a value grows.
 */
export function estimateGrowth(
  state: KvState,
  command: StoredCommand,
  scope: "data" | "total",
): number {
  const currentOf = (key: Key) => state.currentVersion(state.versions.idOf(key));
  const currentBytes = (key: Key) => {
    const current = currentOf(key);
    return current === null ? 0 : current.byteLength + KEY_BYTES;
  };
  const ofPut = (key: Key, bytes: number) =>
    Math.max(0, key.length + bytes + KEY_BYTES - (scope === "data" ? currentBytes(key) : 0));
  const ofValue = (write: KeyWrite): number => {
    const { key } = write;
    if (write.op === "increment") {
      // A counter that exists can gain only a few bytes, so it keeps working at the quota.
      return scope === "data" && currentOf(key) !== null ? 0 : ofPut(key, COUNTER_BYTES);
    }
    if (write.op === "put" && write.value !== null) return ofPut(key, valueBytes(write.value));
    return scope === "data" ? 0 : currentBytes(key);
  };
  const ofTtl = (write: KeyWrite): number => {
    const ttl = write.op === "put" ? write.ttl : write.ttlMs;
    if (ttl === undefined || ttl === null || ttl === KEEP_TTL) return 0;
    return (currentOf(write.key)?.deadlineMs ?? NO_DEADLINE) === NO_DEADLINE ? TTL_BYTES : 0;
  };
  const ofOperation = (operation: Operation): number => {
    if (operation.op === "txn") return ofBranches(operation.success, operation.failure);
    return isKeyWrite(operation) ? ofValue(operation) + ofTtl(operation) : 0;
  };
  const ofBranches = (...branches: (readonly Operation[])[]) =>
    Math.max(...branches.map((branch) => branch.reduce((sum, one) => sum + ofOperation(one), 0)));

  if (command.op === "set") return ofPut(command.key, command.value.end - command.value.start);
  if (command.op === "txn") return ofBranches(command.success, command.failure);
  return command.op === "grant" ? LEASE_BYTES : 0;
}
