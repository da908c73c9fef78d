/**
 * Authorization rules. Accounts and their rights are a single value in the replicated state, and
 * each change replaces it. They are not stored as keys, so no read, list or watch can expose them.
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
import { isEmptySpan, type KeySpan } from "./txn";
import type { TxnSummary } from "./txn-summary";
import { type AccountId, accountId, type Key, type LogIndex, logIndex, NO_ACCOUNT } from "./types";

/** An immutable, indexed view of the accounts as of one log entry. */
export class AccessTable {
  readonly isEnabled: boolean;
  readonly #byId = new Map<AccountId, Account>();
  readonly #byToken = new Map<string, Account>();
  readonly #byName = new Map<string, Account>();

  constructor(
    /** The index of the entry that last changed the accounts, or 0 if none has. */
    readonly index: LogIndex,
    readonly access: Access,
  ) {
    this.isEnabled = access.isEnabled;
    for (const account of access.accounts) {
      this.#byId.set(account.id, account);
      this.#byName.set(account.name, account);
      if (account.authMethod.kind === "token") this.#byToken.set(account.authMethod.hash, account);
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
  lastId: NO_ACCOUNT,
  accounts: [],
});

/** The reserved account ID of commands issued by flags, such as `--disable-accounts`. */
export const OPERATOR = accountId(Number.MAX_SAFE_INTEGER);
/**
 * The reserved account ID of commands that must be rejected if authentication is on when they are
 * applied.
 */
export const ANONYMOUS = accountId(Number.MAX_SAFE_INTEGER - 1);

export const isExpired = ({ authMethod }: Account, clock: { wallMs(): number }): boolean =>
  authMethod.kind === "token" &&
  authMethod.expiresMs !== null &&
  authMethod.expiresMs <= clock.wallMs();

export const hasClusterRight = ({ cluster }: Rights, wanted: ClusterRight): boolean =>
  CLUSTER_RIGHTS.indexOf(cluster) >= CLUSTER_RIGHTS.indexOf(wanted);

export const mayRead = ({ read }: Rights, span: KeySpan): boolean => covers(read, span);

export const mayWrite = ({ write }: Rights, span: KeySpan): boolean => covers(write, span);

/** Requires both read and write access, because most writes reveal the previous state. */
export const mayChange = ({ read, write }: Rights, span: KeySpan): boolean =>
  covers(write, span) && covers(read, span);

const covers = (prefixes: readonly Key[], { end, key }: KeySpan): boolean =>
  // An empty span reveals nothing and changes nothing.
  isEmptySpan({ end, key }) ||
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
 * Whether the lease's owner allows the account to use it. A lease whose owner was removed counts as
 * unowned, so that a replacement account can keep it alive.
 */
export function mayShareLease(access: AccessTable, account: Account, owner: Owner): boolean {
  const other = owner === null ? undefined : access.named(owner);
  return other === undefined || account.cluster === "administer" || areRelated(account, other);
}

/**
 * Whether the account may renew a lease or attach keys to it. Once the lease has keys, the account
 * also needs rights to one of them, so that a lock expires when its holder loses those rights.
 */
export function mayUseLease(
  access: AccessTable,
  account: Account,
  { keys, owner }: { readonly keys: Iterable<Key>; readonly owner: Owner },
): boolean {
  if (!mayShareLease(access, account, owner)) return false;
  let isEmpty = true;
  for (const key of keys) {
    if (mayUseKey(account, owner, key)) return true;
    isEmpty = false;
  }
  return isEmpty;
}

/** Whether the account's rights to this key let it use a lease that the key is attached to. */
export const mayUseKey = (account: Account, owner: Owner, key: Key): boolean =>
  (owner === null ? mayChange : mayWrite)(account, { key, end: null });

/** Checks the keys of all branches, because the choice of a branch reveals something too. */
export const mayTransact = ({ read, write }: Rights, { reads, writes }: TxnSummary): boolean =>
  writes.every((span) => covers(write, span)) && reads.every((span) => covers(read, span));
