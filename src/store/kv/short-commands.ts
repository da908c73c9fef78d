/**
 * Applies a short command: the compact form of a plain set or delete of one key, with at most one
 * condition. `TxnApplier` would have the same effect, but take twice the time.
 */

import type { ShortCommand, ShortSet } from "../../codec/commands";
import type { CommandResult } from "../../model/command";
import type { BaseCondition } from "../../model/single-key";
import { type Key, NO_LEASE, revision } from "../../model/types";
import type { ItemFields } from "./item-bytes";
import type { KeyId } from "./key-index";
import type { KvState } from "./kv-state";

/** The revision that results report for a missing key. */
const ABSENT = revision(0);

export function applyShortCommand(state: KvState, command: ShortCommand): CommandResult {
  const id = state.versions.idOf(command.key);
  const present = state.currentVersion(id);
  if (!holds(command.condition, present)) {
    const modRevision = present?.modRevision ?? ABSENT;
    return { kind: "preconditionFailed", modRevision, ...state.commitInfo };
  }
  if (command.op === "set") return setKey(state, command, id, present);
  return deleteKey(state, command.key, id, present !== null);
}

/** Sets a key without a lease or TTL. A set with either is encoded as a transaction. */
function setKey(
  state: KvState,
  { key, value }: ShortSet,
  id: KeyId,
  present: ItemFields | null,
): CommandResult {
  const modRevision = state.nextRevision();
  const createRevision = present?.createRevision ?? modRevision;
  const version = (present?.version ?? 0) + 1;
  const item = { key, value, createRevision, modRevision, version, lease: NO_LEASE };
  state.put(id, item, present);
  // Spreading `commitInfo` here would double the cost of a set.
  return { kind: "set", revision: modRevision, term: state.lastTerm, index: state.lastIndex };
}

function deleteKey(state: KvState, key: Key, id: KeyId, exists: boolean): CommandResult {
  if (exists) state.remove(id, key, state.nextRevision());
  return { kind: "deleted", deleted: exists, ...state.commitInfo };
}

/** A missing key matches no revision, not even 0. */
function holds(condition: BaseCondition, present: ItemFields | null): boolean {
  if (condition === null) return true;
  return condition === "absent" ? present === null : present?.modRevision === condition;
}
