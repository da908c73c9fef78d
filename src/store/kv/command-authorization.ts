/**
 * Authorizes each command against the accounts as of its entry. Removing a right therefore takes
 * effect at one log index on all nodes, whichever node received the request.
 *
 * These rules are deliberately separate from `model/request-kinds.ts`. They determine the effect of
 * an entry, so they may change only with a new level, whereas that table may change at any time.
 */

import type { StoredCommand } from "../../codec/commands";
import { fromLongForm } from "../../codec/single-key";
import {
  hasClusterRight,
  mayChange,
  mayShareLease,
  mayTransact,
  mayUseLease,
  mayWrite,
  OPERATOR,
} from "../../model/access";
import type { Account } from "../../model/account";
import { OWNER_LEVEL } from "../../model/levels";
import { summarize } from "../../model/txn-summary";
import { type AccountId, type Key, type LeaseId, NO_ACCOUNT } from "../../model/types";
import type { KvState } from "./kv-state";

export function isAllowed(state: KvState, id: AccountId, command: StoredCommand): boolean {
  if (id === NO_ACCOUNT) return isInternalCommand(command);
  if (id === OPERATOR) return command.op === "access";
  const account = state.access.get(id);
  if (account === undefined) return false;
  switch (command.op) {
    case "set":
    case "delete": {
      // A short command needs the same rights as the equivalent transaction.
      const span = { key: command.key, end: null };
      const isBlind = command.op === "set" && command.condition === null;
      return isBlind ? mayWrite(account, span) : mayChange(account, span);
    }
    case "txn": {
      // Level 4 checks the long form as stored, so a set with a lease needs read access there.
      const summary = summarize(state.level >= OWNER_LEVEL ? fromLongForm(command) : command);
      return (
        mayTransact(account, summary) &&
        summary.leases.every((lease) => mayUse(state, account, lease))
      );
    }
    case "revoke":
      return command.leases.every((lease) => mayRevoke(state, account, lease));
    case "openSession":
    case "grant":
    case "renew":
      return true;
    case "compact":
    case "raiseLevel":
      return hasClusterRight(account, "operate");
    case "access":
      return hasClusterRight(account, "administer");
    case "finishRestore":
    case "evictResults":
      return false;
  }
}

/** Commands that nodes propose themselves, including batches of already authorized renewals. */
const isInternalCommand = (command: StoredCommand): boolean =>
  command.op === "raiseLevel" ||
  command.op === "finishRestore" ||
  command.op === "evictResults" ||
  command.op === "compact" ||
  command.op === "renew" ||
  (command.op === "revoke" && command.isExpiry);

function mayUse(state: KvState, account: Account, id: LeaseId): boolean {
  const owner = state.leases.get(id)?.owner ?? null;
  return mayUseLease(state.access, account, { owner, keys: keysOfLease(state, id) });
}

/** Revoking deletes all keys of the lease, including those that other accounts have attached. */
function mayRevoke(state: KvState, account: Account, id: LeaseId): boolean {
  if (!mayShareLease(state.access, account, state.leases.get(id)?.owner ?? null)) return false;
  for (const key of keysOfLease(state, id)) {
    if (!mayChange(account, { key, end: null })) return false;
  }
  return true;
}

function* keysOfLease({ leases, versions }: KvState, id: LeaseId): Generator<Key, void> {
  for (const keyId of leases.keysOf(id)) yield versions.open(versions.newest(keyId)).key();
}
