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
  ROOT_ROLE,
  type Role,
} from "./account";
import type { Command } from "./command";
import { ALL_KEYS, combineRights, covers, type EffectiveRights, sharesKeys } from "./rights";
import type { KeySpan, Txn } from "./txn";
import type { TxnSummary } from "./txn-summary";
import { type AccountId, accountId, type Key, type LogIndex, logIndex, NO_ACCOUNT } from "./types";

/** An account with the rights that it has directly or through its roles. */
export interface Principal extends EffectiveRights, Pick<Account, "id" | "name" | "authMethod"> {
  readonly stored: Account;
}

const IMPLICIT_ROOT: Role = { name: ROOT_ROLE, permissions: [], cluster: "none" };

/** An immutable, indexed view of the accounts as of one log entry. */
export class AccessTable {
  readonly isEnabled: boolean;
  readonly #byId = new Map<AccountId, Account>();
  readonly #byToken = new Map<string, Account>();
  readonly #byName = new Map<string, Account>();
  readonly #roles = new Map([[ROOT_ROLE, IMPLICIT_ROOT]]);
  /** Filled on first use, so that a change does not recompute the rights of idle accounts. */
  readonly #principals = new Map<AccountId, Principal>();

  constructor(
    /** The index of the entry that last changed the accounts, or 0 if none has. */
    readonly index: LogIndex,
    readonly access: Access,
  ) {
    this.isEnabled = access.isEnabled;
    for (const role of access.roles ?? []) this.#roles.set(role.name, role);
    for (const account of access.accounts) {
      this.#byId.set(account.id, account);
      this.#byName.set(account.name, account);
      if (account.authMethod.kind === "token") this.#byToken.set(account.authMethod.hash, account);
    }
  }

  get(id: AccountId): Principal | undefined {
    return this.#principals.get(id) ?? this.#resolve(this.#byId.get(id));
  }
  named(name: string): Principal | undefined {
    const account = this.#byName.get(name);
    return account && this.get(account.id);
  }
  withToken(hash: string): Principal | undefined {
    const account = this.#byToken.get(hash);
    return account && this.get(account.id);
  }
  /** The account that a verified client certificate with this common name signs in to. */
  withCertificate(name: string): Principal | undefined {
    const account = this.named(name);
    const accepts =
      account?.authMethod.kind === "certificate" || account?.stored.acceptsCertificate;
    return accepts ? account : undefined;
  }
  rolesOf({ roles = [] }: Account): Role[] {
    return roles.flatMap((name) => this.#roles.get(name) ?? []);
  }

  #resolve(stored: Account | undefined): Principal | undefined {
    if (stored === undefined) return undefined;
    const { authMethod, id, name } = stored;
    const rights = combineRights(stored, this.rolesOf(stored));
    const principal = { id, name, authMethod, stored, ...rights };
    this.#principals.set(id, principal);
    return principal;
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
 * applied. A lagging node accepts clients without an account, and this ID distinguishes their
 * commands from the same ones that a node issues itself.
 */
export const ANONYMOUS = accountId(Number.MAX_SAFE_INTEGER - 1);

/**
 * Commands that nodes propose themselves, including batches of already authorized renewals. They
 * are applied without an account, so this list may change only with a new level.
 */
export const isInternalCommand = (command: Command | { readonly op: "set" | "delete" }): boolean =>
  command.op === "raiseLevel" ||
  command.op === "finishRestore" ||
  command.op === "evictResults" ||
  command.op === "expireKeys" ||
  command.op === "compact" ||
  command.op === "renew" ||
  (command.op === "revoke" && command.isExpiry);

export const isExpired = (
  { authMethod }: Pick<Account, "authMethod">,
  clock: { wallMs(): number },
): boolean =>
  authMethod.kind === "token" &&
  authMethod.expiresMs !== null &&
  authMethod.expiresMs <= clock.wallMs();

export const hasClusterRight = ({ cluster }: EffectiveRights, wanted: ClusterRight): boolean =>
  CLUSTER_RIGHTS.indexOf(cluster) >= CLUSTER_RIGHTS.indexOf(wanted);

export const mayRead = ({ readable }: EffectiveRights, span: KeySpan): boolean =>
  covers(readable, span);

export const mayWrite = ({ writable }: EffectiveRights, span: KeySpan): boolean =>
  covers(writable, span);

/** Requires both read and write access, because most writes reveal the previous state. */
export const mayChange = ({ readable, writable }: EffectiveRights, span: KeySpan): boolean =>
  covers(writable, span) && covers(readable, span);

/** Administrators can list all accounts, and a backup contains them too. */
export const maySeeAllAccounts = (viewer: Principal): boolean =>
  hasClusterRight(viewer, "administer") ||
  (hasClusterRight(viewer, "operate") && mayRead(viewer, ALL_KEYS));

/** Whether a response may name an account to `viewer`. */
export const maySeeAccount = (viewer: Principal, name: string): boolean =>
  viewer.name === name || maySeeAllAccounts(viewer);

/** Whether two accounts have the same name, or some key is writable by both. */
export const areRelated = (one: Principal, other: Principal): boolean =>
  one.name === other.name || sharesKeys(one.writable, other.writable);

/**
 * Whether the lease's owner allows the account to use it. A lease whose owner was removed counts as
 * unowned, so that a replacement account can keep it alive.
 */
export function mayShareLease(access: AccessTable, account: Principal, owner: Owner): boolean {
  const other = owner === null ? undefined : access.named(owner);
  return other === undefined || account.cluster === "administer" || areRelated(account, other);
}

/**
 * Whether the account may renew a lease or attach keys to it. Once the lease has keys, the account
 * also needs rights to one of them, so that a lock expires when its holder loses those rights.
 */
export function mayUseLease(
  access: AccessTable,
  account: Principal,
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
export const mayUseKey = (account: Principal, owner: Owner, key: Key): boolean =>
  (owner === null ? mayChange : mayWrite)(account, { key, end: null });

/**
 * Whether the transaction is only a put with etcd's `ignore_value` or `ignore_lease` of a writable
 * key. As in etcd, that needs no read access, although it fails if the key is absent.
 */
export function mayPutPartially(rights: EffectiveRights, txn: Txn): boolean {
  const { compares, failure, success } = txn;
  const [put] = success;
  if (compares.length > 0 || failure.length > 0 || success.length > 1) return false;
  if (put?.op !== "put" || put.wantsPrevious) return false;
  const isPartial = put.value === null || put.lease === null;
  return isPartial && mayWrite(rights, { key: put.key, end: null });
}

/** Checks the keys of all branches, because the choice of a branch reveals something too. */
export const mayTransact = (
  { readable, writable }: EffectiveRights,
  { reads, writes }: TxnSummary,
): boolean =>
  writes.every((span) => covers(writable, span)) && reads.every((span) => covers(readable, span));
