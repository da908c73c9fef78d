/**
 * Judges commands by the accounts as they are at their entry. So a right ends at one place in the
 * log: whatever comes behind it is refused on every node, whichever node took the request.
 */

import type { CommandInPlace } from "../../codec/commands";
import { type JudgedCommand, mayChange, mayPropose, OPERATOR } from "../../model/access";
import type { Account } from "../../model/account";
import type { Txn } from "../../model/txn";
import { type AccountId, type LeaseId, NOBODY } from "../../model/types";
import type { KvState } from "./kv-state";

export function isAllowed(
  state: KvState,
  id: AccountId,
  command: CommandInPlace & JudgedCommand,
): boolean {
  if (id === NOBODY) return isOfNode(command);
  if (id === OPERATOR) return command.op === "access";
  const account = state.access.get(id);
  if (account === undefined || !mayPropose(account, command)) return false;
  if (command.op === "txn")
    return leasesIn(command).every((lease) => mayJoin(state, account, lease));
  if (command.op !== "revoke") return true;
  // It deletes keys that others may have attached.
  return command.leases.every((lease) =>
    state.leases
      .keysOf(lease)
      .values()
      .every((key) => mayChange(account, spanOf(state, key))),
  );
}

/** What nodes propose by themselves, or gather of what they have judged one by one. */
const isOfNode = (command: JudgedCommand): boolean =>
  command.op === "raiseLevel" ||
  command.op === "finishRestore" ||
  command.op === "compact" ||
  command.op === "renew" ||
  (command.op === "revoke" && command.isExpiry);

/**
 * A lease is for those who may change one of its keys. Otherwise a stranger could attach a key of
 * his own, and its owner could not end it any more.
 */
function mayJoin(state: KvState, account: Account, lease: LeaseId): boolean {
  const keys = state.leases.keysOf(lease);
  return keys.size === 0 || keys.values().some((key) => mayChange(account, spanOf(state, key)));
}

const spanOf = ({ versions }: KvState, id: number) => ({
  key: versions.open(versions.newest(id)).key(),
  end: null,
});

const leasesIn = ({ failure, success }: Txn): readonly LeaseId[] =>
  [...success, ...failure].flatMap((operation) => {
    if (operation.op === "txn") return leasesIn(operation);
    return operation.op === "put" && operation.lease ? [operation.lease] : [];
  });
