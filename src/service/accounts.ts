/** Accounts and their rights, as administrators change them. */

import { hasClusterRight } from "../model/access";
import type { Access, Account, Proof, Rights } from "../model/account";
import { invalidRequest, notFound, refused } from "../model/errors";
import {
  ACCOUNT_NAME_MAX,
  ACCOUNT_PREFIX_BYTES_MAX,
  ACCOUNT_PREFIXES_MAX,
  ACCOUNTS_MAX,
  PASSWORD_LENGTH_MAX,
} from "../model/limits";
import { accountId, type Key } from "../model/types";
import { decidedAs } from "./decisions";
import type { AccountChange, GuardedNode } from "./guarded-node";
import { hashOfPassword, hashOfToken, makeToken } from "./secrets";
import { assertPrefixSize } from "./sizes";

/** How a new account is to show itself. */
export type WantedProof =
  | { readonly kind: "token"; readonly expiresMs: number | null }
  | { readonly kind: "password"; readonly password: string }
  | { readonly kind: "certificate" };

/** What is told of an account: nothing of its secret. */
export interface ShownAccount extends Rights {
  readonly name: string;
  readonly kind: Proof["kind"];
  readonly expiresMs: number | null;
}

export interface Made {
  readonly account: ShownAccount;
  /** Told once: only its hash is kept. */
  readonly token: string | null;
}

/** Of a change that others overtake: scripts make many accounts at once. */
const TRIES_MAX = 32;
const ALL = "" as Key;
const ALL_RIGHTS: Rights = { read: [ALL], write: [ALL], cluster: "administer" };

/** Every method's **Errors**: `RequestError`, with a true outcome. */
export class Accounts {
  constructor(private readonly node: GuardedNode) {}

  /** The caller's own account; null where nobody needs one, and the caller has none. */
  get own(): ShownAccount | null {
    const account = this.node.ownAccount;
    return account === undefined ? null : shown(account);
  }

  async all(timeoutMs: number): Promise<{
    readonly isEnabled: boolean;
    readonly accounts: readonly ShownAccount[];
  }> {
    const { accounts, isEnabled } = await this.node.readAccess(timeoutMs);
    return { isEnabled, accounts: accounts.map(shown) };
  }

  /**
   * From then on everybody needs an account. Makes the administrator `name` unless there is one
   * that can sign in; answers its token.
   */
  async enable(name: string, timeoutMs: number): Promise<Made | null> {
    const attempt = { action: "enable accounts", of: [] };
    const { made } = await this.#change(attempt, timeoutMs, async (access) => {
      if (access.isEnabled) throw refused("access_conflict", "accounts are needed already");
      if (access.accounts.some(isAdministrator)) {
        return { access: { ...access, isEnabled: true }, made: null };
      }
      const made = await add(access, name, ALL_RIGHTS, { kind: "token", expiresMs: null });
      return { access: { ...made.access, isEnabled: true }, made };
    });
    return made;
  }

  /** Everybody may do everything again. The accounts stay. */
  async disable(timeoutMs: number): Promise<void> {
    const attempt = { action: "disable accounts", of: [] };
    await this.#change(attempt, timeoutMs, (access) => ({
      access: { ...access, isEnabled: false },
    }));
  }

  /** **Errors**: `access_conflict` for a name that is taken. */
  add(name: string, rights: Rights, proof: WantedProof, timeoutMs: number): Promise<Made> {
    return this.#change({ action: "add account", of: [name] }, timeoutMs, async (access) => {
      const made = await add(access, name, rights, proof);
      if (made.access.accounts.some((one) => one.name === name && this.node.isExpired(one))) {
        throw invalidRequest("the token would have expired already: compare the clocks");
      }
      return made;
    });
  }

  /** Gives an account other rights; its secret stays. **Errors**: `not_found`. */
  async grant(name: string, rights: Rights, timeoutMs: number): Promise<ShownAccount> {
    const attempt = { action: "change account", of: [name] };
    const { account } = await this.#change(attempt, timeoutMs, (access) => {
      const account = { ...find(access, name), ...checked(rights) };
      const accounts = access.accounts.map((other) => (other.name === name ? account : other));
      return { access: { ...access, accounts }, account };
    });
    return shown(account);
  }

  /**
   * Replaces the password. The account gets a new number, so the old password, its session tokens
   * and its open streams stop working. **Errors**: `not_found`, `access_conflict`.
   */
  async setPassword(name: string, password: string, timeoutMs: number): Promise<ShownAccount> {
    const attempt = { action: "change account", of: [name] };
    let proof: Proof | undefined;
    const { account } = await this.#change(attempt, timeoutMs, async (access) => {
      const old = find(access, name);
      if (old.proof.kind !== "password") {
        const detail = `account ${name} signs in with a ${old.proof.kind}, not with a password`;
        throw refused("access_conflict", detail);
      }
      proof ??= await proofOf({ kind: "password", password }, null);
      const account = { ...old, id: accountId(access.lastId + 1), proof };
      const accounts = [...access.accounts.filter((other) => other !== old), account];
      return { access: { ...access, accounts, lastId: account.id }, account };
    });
    return shown(account);
  }

  /** Whatever it has under way ends within a second. **Errors**: `not_found`. */
  async remove(name: string, timeoutMs: number): Promise<void> {
    await this.#change({ action: "remove account", of: [name] }, timeoutMs, (access) => {
      const removed = find(access, name);
      const accounts = access.accounts.filter((account) => account !== removed);
      return { access: { ...access, accounts } };
    });
  }

  /** Makes new accounts of the present ones; begins again where another change came between. */
  async #change<Changed extends { readonly access: Access }>(
    attempt: AccountChange,
    timeoutMs: number,
    change: (access: Access) => Changed | Promise<Changed>,
  ): Promise<Changed> {
    for (let tries = 1; ; tries++) {
      const { basis, ...before } = await this.node.readAccess(timeoutMs, attempt);
      const changed = await change(before);
      const { accounts, isEnabled, lastId } = changed.access;
      if (isEnabled && !accounts.some(isAdministrator)) {
        throw refused("access_conflict", "nobody could administer the cluster any more");
      }
      const actual = prefixBytesOf(accounts);
      const limit = Math.max(ACCOUNT_PREFIX_BYTES_MAX, prefixBytesOf(before.accounts));
      if (actual > limit) {
        throw refused("too_large", "the accounts have too many and long prefixes", {
          actual,
          limit,
        });
      }
      const access = { accounts, isEnabled, lastId };
      const command = { op: "access", idempotencyKey: crypto.randomUUID(), basis, access } as const;
      const result = await this.node.changeAccess(command, timeoutMs);
      const isOvertaken = result.kind === "refused" && result.reason === "accessChanged";
      if (isOvertaken && tries < TRIES_MAX) continue;
      decidedAs(["accessChanged"], result);
      return changed;
    }
  }
}

export const PASSWORD_RULE = `a password has 1 to ${PASSWORD_LENGTH_MAX} characters`;
/** No URL can name `.` and `..`: such accounts could never be removed. */
export const ACCOUNT_NAME_PATTERN = `^(?!\\.{1,2}$)[A-Za-z0-9_.@-]{1,${ACCOUNT_NAME_MAX}}$`;
export const ACCOUNT_NAME_RULE =
  `an account's name has 1 to ${ACCOUNT_NAME_MAX} characters: ` +
  "A to Z, a to z, 0 to 9 and any of _ . @ -, and is neither . nor ..";
const nameForm = new RegExp(ACCOUNT_NAME_PATTERN);

async function add(access: Access, name: string, rights: Rights, wanted: WantedProof) {
  const { accounts, lastId } = access;
  if (!nameForm.test(name)) throw invalidRequest(ACCOUNT_NAME_RULE);
  if (accounts.some((account) => account.name === name)) {
    throw refused("access_conflict", `there is an account ${name} already`);
  }
  if (accounts.length >= ACCOUNTS_MAX) {
    throw refused("too_large", `a cluster has at most ${ACCOUNTS_MAX} accounts`);
  }
  const token = wanted.kind === "token" ? makeToken() : null;
  const id = accountId(lastId + 1);
  const account: Account = { id, name, ...checked(rights), proof: await proofOf(wanted, token) };
  return {
    account: shown(account),
    token,
    access: { ...access, accounts: [...accounts, account], lastId: id },
  };
}

async function proofOf(wanted: WantedProof, token: string | null): Promise<Proof> {
  switch (wanted.kind) {
    case "token":
      return { kind: "token", hash: hashOfToken(token ?? ""), expiresMs: wanted.expiresMs };
    case "password": {
      const { length } = wanted.password;
      if (length > 0 && length <= PASSWORD_LENGTH_MAX) {
        return { kind: "password", hash: await hashOfPassword(wanted.password) };
      }
      throw invalidRequest(PASSWORD_RULE);
    }
    case "certificate":
      return { kind: "certificate" };
  }
}

/** Without what a caller may have added, and each prefix once. */
function checked({ cluster, read, write }: Rights): Rights {
  if (Math.max(read.length, write.length) > ACCOUNT_PREFIXES_MAX) {
    throw invalidRequest(`an account has at most ${ACCOUNT_PREFIXES_MAX} prefixes of each kind`);
  }
  for (const { length } of [...read, ...write]) assertPrefixSize(length);
  return { cluster, read: [...new Set(read)], write: [...new Set(write)] };
}

const prefixBytesOf = (accounts: readonly Account[]): number =>
  accounts
    .flatMap(({ read, write }) => [...read, ...write])
    .reduce((bytes, { length }) => bytes + length, 0);

function find({ accounts }: Access, name: string): Account {
  const account = accounts.find((other) => other.name === name);
  if (account !== undefined) return account;
  throw notFound(`there is no account ${name}`);
}

const shown = ({ cluster, name, proof, read, write }: Account): ShownAccount => ({
  name,
  kind: proof.kind,
  expiresMs: proof.kind === "token" ? proof.expiresMs : null,
  read,
  write,
  cluster,
});

/** One whose token does not expire. */
const isAdministrator = (account: Account): boolean =>
  hasClusterRight(account, "administer") &&
  (account.proof.kind !== "token" || account.proof.expiresMs === null);
