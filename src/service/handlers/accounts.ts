/** Accounts and their rights. Each change replaces all accounts with one compare-and-swap. */
import { AccessTable, isExpired } from "../../model/access";
import {
  type Access,
  type Account,
  type AuthMethod,
  isValidName,
  nameRule,
  type Rights,
} from "../../model/account";
import { asNotApplied, invalidRequest, notFound, RequestError, refused } from "../../model/errors";
import {
  ACCOUNT_PREFIX_BYTES_MAX,
  ACCOUNT_PREFIXES_MAX,
  ACCOUNTS_MAX,
  PASSWORD_LENGTH_MAX,
} from "../../model/limits";
import type { AccountInfo, NewAccount, NewAuthMethod } from "../../model/service-request";
import { accountId, type Key, logIndex, type Revision } from "../../model/types";
import { hashToken, makeToken } from "../auth/secrets";
import type { Caller, Handlers } from "../caller";
import { unwrapResult } from "../rejections";
import { assertPrefixSize } from "../validation";

/** Maximum compare-and-swap attempts. It is high because scripts add accounts concurrently. */
const TRIES_MAX = 32;
const ALL = "" as Key;
export const ALL_RIGHTS: Rights = { read: [ALL], write: [ALL], cluster: "administer" };
const ACCOUNTS = { kind: "accounts" } as const;

export const accountHandlers: Handlers<
  | "signIn"
  | "ownAccount"
  | "accounts"
  | "access"
  | "enableAuth"
  | "disableAuth"
  | "addAccount"
  | "setRights"
  | "setPassword"
  | "removeAccount"
> = {
  signIn: (caller, login) => caller.environment.authenticator.startSession(login),

  ownAccount: async ({ account }) => (account === undefined ? null : toAccountInfo(account.stored)),

  async accounts(caller, request, timeoutMs) {
    const { accounts, isEnabled } = await caller.execute(request, timeoutMs);
    return { isEnabled, accounts: accounts.map(toAccountInfo) };
  },

  access: async (caller, request, timeoutMs) =>
    unwrapResult("accessChanged", await caller.execute(request, timeoutMs)),

  enableAuth: (caller, { administrator: name }) =>
    update<{ administrator: NewAccount | null }>(caller, async (access) => {
      if (access.isEnabled) throw refused("access_conflict", "authentication is already on");
      if (hasAdministrator(access)) {
        return [{ ...access, isEnabled: true }, { administrator: null }];
      }
      const authMethod = { kind: "token", expiresMs: null } as const;
      const [added, administrator] = await add(caller, access, {
        name,
        rights: ALL_RIGHTS,
        authMethod,
      });
      return [{ ...added, isEnabled: true }, { administrator }];
    }),

  disableAuth: (caller) => update(caller, async (access) => [{ ...access, isEnabled: false }, {}]),

  addAccount: (caller, request) => update(caller, (access) => add(caller, access, request)),

  setRights: (caller, { name, rights }) =>
    update(caller, async (access) => {
      const account = { ...find(access, name), ...normalizeRights(rights) };
      const accounts = access.accounts.map((other) => (other.name === name ? account : other));
      return [{ ...access, accounts }, { account: toAccountInfo(account) }];
    }),

  /** The account gets a new ID, which invalidates all sessions of the old password. */
  setPassword(caller, { name, password }) {
    let authMethod: AuthMethod | undefined;
    return update(caller, async (access) => {
      const old = find(access, name);
      if (old.authMethod.kind !== "password") {
        const { kind } = old.authMethod;
        const detail = `account ${name} signs in with a ${kind}, not with a password`;
        throw refused("access_conflict", detail);
      }
      authMethod ??= await createAuthMethod(caller, { kind: "password", password }, null);
      const account = { ...old, id: accountId(access.lastId + 1), authMethod };
      const accounts = [...access.accounts.filter((other) => other !== old), account];
      return [{ ...access, accounts, lastId: account.id }, { account: toAccountInfo(account) }];
    });
  },

  removeAccount: (caller, { name }) =>
    update(caller, async (access) => {
      const removed = find(access, name);
      return [{ ...access, accounts: access.accounts.filter((other) => other !== removed) }, {}];
    }),
};

/** Applies `change` to the current accounts, and starts over after a concurrent change. */
async function update<Response>(
  caller: Caller,
  change: (access: Access) => Promise<readonly [Access, Response]>,
): Promise<Response & { readonly revision: Revision }> {
  const { timeoutMs } = caller.options;
  for (let tries = 1; ; tries++) {
    const { expectedIndex, ...before } = await caller
      .execute(ACCOUNTS, timeoutMs)
      .catch((error) =>
        Promise.reject(error instanceof RequestError ? asNotApplied(error) : error),
      );
    // Authorize first, because the errors of `change` reveal which accounts exist.
    const refusal = caller.refusal(ACCOUNTS);
    if (refusal !== null) throw refusal;
    const [access, response] = await change(before);
    assertAcceptable(access, before);
    const command = {
      op: "access",
      idempotencyKey: caller.uniqueId(),
      expectedIndex,
      access,
    } as const;
    const result = await caller.execute({ kind: "access", command }, timeoutMs);
    const hasConflict = result.kind === "refused" && result.reason === "accessChanged";
    if (hasConflict && tries < TRIES_MAX) continue;
    return { ...response, revision: unwrapResult("accessChanged", result).revision };
  }
}

function assertAcceptable(access: Access, before: Access): void {
  const { accounts, isEnabled } = access;
  if (isEnabled && !hasAdministrator(access)) {
    throw refused("access_conflict", "this change would leave no administrator");
  }
  const actual = totalPrefixBytes(accounts);
  const limit = Math.max(ACCOUNT_PREFIX_BYTES_MAX, totalPrefixBytes(before.accounts));
  if (actual <= limit) return;
  throw refused("too_large", "the accounts' prefixes are too large in total", { actual, limit });
}

export const PASSWORD_RULE = `a password has 1 to ${PASSWORD_LENGTH_MAX} characters`;

async function add(
  caller: Caller,
  access: Access,
  requested: { readonly name: string; readonly rights: Rights; readonly authMethod: NewAuthMethod },
) {
  const { clock, cryptography } = caller.environment;
  const { name, rights } = requested;
  const { accounts, lastId } = access;
  if (!isValidName(name)) throw invalidRequest(nameRule("an account"));
  if (accounts.some((account) => account.name === name)) {
    throw refused("access_conflict", `account ${name} already exists`);
  }
  if (accounts.length >= ACCOUNTS_MAX) {
    throw refused("too_large", `a cluster has at most ${ACCOUNTS_MAX} accounts`);
  }
  const token = requested.authMethod.kind === "token" ? makeToken(cryptography) : null;
  const id = accountId(lastId + 1);
  const account: Account = {
    id,
    name,
    ...normalizeRights(rights),
    authMethod: await createAuthMethod(caller, requested.authMethod, token),
  };
  if (isExpired(account, clock)) {
    throw invalidRequest("the token's expiry is in the past; check the clocks");
  }
  const added = { ...access, accounts: [...accounts, account], lastId: id };
  return [added, { account: toAccountInfo(account), token }] as const;
}

async function createAuthMethod(
  caller: Caller,
  requested: NewAuthMethod,
  token: string | null,
): Promise<AuthMethod> {
  switch (requested.kind) {
    case "token":
      return { kind: "token", hash: hashToken(token ?? ""), expiresMs: requested.expiresMs };
    case "password": {
      const { length } = requested.password;
      if (length > 0 && length <= PASSWORD_LENGTH_MAX) {
        return {
          kind: "password",
          hash: await caller.environment.cryptography.hashPassword(requested.password),
        };
      }
      throw invalidRequest(PASSWORD_RULE);
    }
    case "certificate":
      return { kind: "certificate" };
  }
}

/** Validates rights, and drops unknown fields and duplicate prefixes. */
function normalizeRights({ cluster, read, write }: Rights): Rights {
  if (Math.max(read.length, write.length) > ACCOUNT_PREFIXES_MAX) {
    throw invalidRequest(`an account has at most ${ACCOUNT_PREFIXES_MAX} prefixes of each kind`);
  }
  for (const { length } of [...read, ...write]) assertPrefixSize(length);
  return { cluster, read: [...new Set(read)], write: [...new Set(write)] };
}

const totalPrefixBytes = (accounts: readonly Account[]): number =>
  accounts
    .flatMap(({ read, write }) => [...read, ...write])
    .reduce((bytes, { length }) => bytes + length, 0);

function find({ accounts }: Access, name: string): Account {
  const account = accounts.find((other) => other.name === name);
  if (account !== undefined) return account;
  throw notFound(`there is no account ${name}`);
}

const toAccountInfo = ({ cluster, name, authMethod, read, write }: Account): AccountInfo => ({
  name,
  kind: authMethod.kind,
  expiresMs: authMethod.kind === "token" ? authMethod.expiresMs : null,
  read,
  write,
  cluster,
});

/** An administrator whose token expires does not count. */
function hasAdministrator(access: Access): boolean {
  const table = new AccessTable(logIndex(0), access);
  return access.accounts.some(
    ({ authMethod, id }) =>
      table.get(id)?.cluster === "administer" &&
      (authMethod.kind !== "token" || authMethod.expiresMs === null),
  );
}
