/**
 * The rules for keys with a TTL. A deadline is the timestamp of a log entry plus the TTL, and only
 * a later entry deletes the key, so all nodes agree on when it exists.
 */
import type { Sliced } from "../../base/sliced";
import type { ExpireKeysCommand } from "../../model/command";
import { KEEP_TTL, type PutTtl } from "../../model/txn";
import { type Key, revision } from "../../model/types";
import { type ItemFields, NO_DEADLINE } from "./item-bytes";
import type { KvState } from "./kv-state";

/** The bounds of one `expireKeys` command. */
export interface DueKeysQuery {
  readonly keysMax: number;
  /** No further key is added once the keys have this total size. */
  readonly bytesMax: number;
}

/** The deadline of a TTL that the current entry starts. */
export const deadlineAfter = ({ lastTimeMs }: KvState, ttlMs: number): number =>
  Math.max(NO_DEADLINE + 1, Math.ceil(lastTimeMs) + ttlMs);

/** Whether a version's TTL has run out at the time of the current entry. */
export const isDue = ({ lastTimeMs }: KvState, { deadlineMs }: ItemFields): boolean =>
  deadlineMs !== NO_DEADLINE && deadlineMs <= lastTimeMs;

/**
 * The deadline that a put gives to the successor of `present`. For `NewKeyTtl`, a key that is due
 * counts as new, because the value would otherwise be deleted at once.
 */
export function deadlineAfterPut(state: KvState, present: ItemFields | null, ttl: PutTtl): number {
  if (typeof ttl === "number") return deadlineAfter(state, ttl);
  if (ttl === KEEP_TTL) return present?.deadlineMs ?? NO_DEADLINE;
  const isNew = present === null || isDue(state, present);
  return isNew ? deadlineAfter(state, ttl.newKeyMs) : present.deadlineMs;
}

/** Returns keys that are due at `nowMs`, in key order. They include the earliest one. */
export function findDueKeys(state: KvState, nowMs: number, query: DueKeysQuery): readonly Key[] {
  const { deadlines, versions } = state;
  const keys: Key[] = [];
  let bytes = 0;
  for (const id of deadlines.due(nowMs)) {
    const key = versions.open(versions.newest(id)).key();
    keys.push(key);
    bytes += key.length;
    if (keys.length >= query.keysMax || bytes >= query.bytesMax) break;
  }
  return keys.sort();
}

/**
 * Deletes the keys of the command at one revision, and returns their number. It skips a key that is
 * not due, because a write may have been applied since the leader chose it.
 */
export function* expireKeys(state: KvState, { keys }: ExpireKeysCommand): Sliced<number> {
  const at = revision(state.currentRevision + 1);
  let deleted = 0;
  for (const key of keys) {
    const id = state.versions.idOf(key);
    const present = state.currentVersion(id);
    if (present !== null && isDue(state, present)) {
      state.remove(id, key, at);
      deleted++;
    }
    yield 1;
  }
  return deleted;
}
