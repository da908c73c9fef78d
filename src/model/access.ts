/**
 * Who may do what. Accounts and their rights are one small value of the replicated state, replaced
 * as a whole by each change. They are no keys, so that no read, list or watch can meet them.
 */

import {
  type Access,
  type Account,
  CLUSTER_RIGHTS,
  type ClusterRight,
  type Owner,
  type Rights,
} from "./account";
import { endOfPrefix } from "./key";
import { isNowhere, type KeySpan } from "./txn";
import type { TxnSummary } from "./txn-summary";
import { type AccountId, accountId, type Key, type LogIndex, logIndex, NOBODY } from "./types";

/** The accounts as of one entry in the log. Never changed in place. */
export class AccessTable {
  readonly isEnabled: boolean;
  readonly #byId = new Map<AccountId, Account>();
  readonly #byToken = new Map<string, Account>();
  readonly #byName = new Map<string, Account>();

  constructor(
    /** The entry that the accounts are of; 0 before the first. */
    readonly index: LogIndex,
    readonly access: Access,
  ) {
    this.isEnabled = access.isEnabled;
    for (const account of access.accounts) {
      this.#byId.set(account.id, account);
      this.#byName.set(account.name, account);
      if (account.proof.kind === "token") this.#byToken.set(account.proof.hash, account);
    }
  }

  get(id: AccountId): Account | undefined {
    return this.#byId.get(id);
  }
  named(name: string): Account | undefined {
    return this.#byName.get(name);
  }
  withToken(hash: string): Account | undefined {
    return this.#byToken.get(hash);
  }
}

export const NO_ACCESS = new AccessTable(logIndex(0), {
  isEnabled: false,
  lastId: NOBODY,
  accounts: [],
});

/** The account number of commands that `--disable-accounts` sends; no account has it. */
export const OPERATOR = accountId(Number.MAX_SAFE_INTEGER);
/** Of commands that are to be refused if accounts are needed at their entry; no account has it. */
export const ANONYMOUS = accountId(Number.MAX_SAFE_INTEGER - 1);

export const isExpired = ({ proof }: Account, clock: { wallMs(): number }): boolean =>
  proof.kind === "token" && proof.expiresMs !== null && proof.expiresMs <= clock.wallMs();

export const hasClusterRight = ({ cluster }: Rights, wanted: ClusterRight): boolean =>
  CLUSTER_RIGHTS.indexOf(cluster) >= CLUSTER_RIGHTS.indexOf(wanted);

export const mayRead = ({ read }: Rights, span: KeySpan): boolean => covers(read, span);

export const mayWrite = ({ write }: Rights, span: KeySpan): boolean => covers(write, span);

/** Reading and writing: most writes tell something of what was there before. */
export const mayChange = ({ read, write }: Rights, span: KeySpan): boolean =>
  covers(write, span) && covers(read, span);

const covers = (prefixes: readonly Key[], { end, key }: KeySpan): boolean =>
  // A span without any key tells nothing, and changes nothing.
  isNowhere({ end, key }) ||
  prefixes.some((prefix) => {
    if (!key.startsWith(prefix)) return false;
    const limit = end === null ? "" : endOfPrefix(prefix);
    return limit === "" || (end !== "" && end !== null && end <= limit);
  });

/** Whether two accounts have the same name, or some key is writable by both. */
export const areRelated = (one: Account, other: Account): boolean =>
  one.name === other.name ||
  one.write.some((a) => other.write.some((b) => a.startsWith(b) || b.startsWith(a)));

/**
 * Whether the owner of a lease allows the account to use it. A lease whose owner was removed has
 * none, so that the account which replaces it can keep the lease alive.
 */
export function mayShareLease(access: AccessTable, account: Account, owner: Owner): boolean {
  const other = owner === null ? undefined : access.named(owner);
  return other === undefined || account.cluster === "administer" || areRelated(account, other);
}

/**
 * Whether the account may renew a lease or attach keys to it. Once the lease has keys, it also
 * needs the rights to one of them, so that a lock ends when its holder loses those rights.
 */
export function mayUseLease(
  access: AccessTable,
  account: Account,
  { keys, owner }: { readonly keys: Iterable<Key>; readonly owner: Owner },
): boolean {
  if (!mayShareLease(access, account, owner)) return false;
  let isEmpty = true;
  for (const key of keys) {
    const span = { key, end: null };
    if (owner === null ? mayChange(account, span) : mayWrite(account, span)) return true;
    isEmpty = false;
  }
  return isEmpty;
}

/** Checks the keys of all branches, because the choice of a branch reveals something too. */
export const mayTransact = ({ read, write }: Rights, { reads, writes }: TxnSummary): boolean =>
  writes.every((span) => covers(write, span)) && reads.every((span) => covers(read, span));
