/** Authentication and account management. */

import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import type { Shape } from "./checks";
import { checkFields } from "./option-checks";
import { type ApiRequest, jsonRequest } from "./requests";
import type { Account, MadeAccount } from "./responses";
import {
  isAccount,
  isAccountList,
  isEnabledAnswer,
  isMadeAccount,
  isOwnAccess,
  isRemovedAccount,
} from "./responses";
import type { Rights } from "./results";

export interface NewAccount extends Partial<Rights> {
  readonly name: string;
  /** When the token expires, in UTC. */
  readonly expires_at?: string | undefined;
  /** Authenticates the account with a password instead of a token. */
  readonly password?: string | undefined;
  /** Authenticates the account with a client certificate that has the account's name. */
  readonly certificate?: true | undefined;
}

const PATH = "/v1/auth";
const RIGHTS_FIELDS = ["read", "write", "cluster"];
const ACCOUNT_FIELDS = ["name", ...RIGHTS_FIELDS, "expires_at", "password", "certificate"];

/** Manages authentication and accounts. Every method can throw a `ClientError`. */
export class Accounts {
  /** @internal */
  constructor(private readonly calls: Calls) {}

  /**
   * Returns whether authentication is enabled, and the account of this client.
   *
   * @example
   * const { enabled, account } = await client.accounts.own();
   */
  own(options: CallOptions = {}): Promise<{ enabled: boolean; account: Account | null }> {
    return this.run(isOwnAccess, { path: PATH, isUntimed: true }, options);
  }

  /**
   * Lists all accounts.
   *
   * @example
   * for (const { name, read } of (await client.accounts.list()).items) console.log(name, read);
   */
  list(options: CallOptions = {}): Promise<{ enabled: boolean; items: Account[] }> {
    return this.run(isAccountList, { path: `${PATH}/accounts` }, options);
  }

  /**
   * Turns authentication on and creates the first administrator.
   *
   * @example
   * const { administrator } = await client.accounts.enable();
   * console.log(administrator?.token); // Returned only once, so store it now.
   */
  enable(
    administrator?: string,
    options: CallOptions = {},
  ): Promise<{ enabled: boolean; administrator: MadeAccount | null }> {
    const json = { administrator };
    return this.run(isEnabledAnswer, { method: "POST", path: `${PATH}/enable`, json }, options);
  }

  /**
   * Turns authentication off. The accounts are kept.
   *
   * @example
   * await client.accounts.disable();
   */
  disable(options: CallOptions = {}): Promise<{ enabled: boolean; account: Account | null }> {
    return this.run(isOwnAccess, { method: "POST", path: `${PATH}/disable` }, options);
  }

  /**
   * Creates an account. Its token is returned only once.
   *
   * @example
   * await client.accounts.add({ name: "web", read: ["config/"], write: ["cache/"] });
   */
  async add(account: NewAccount, options: CallOptions = {}): Promise<MadeAccount> {
    checkFields("the account", account, ACCOUNT_FIELDS);
    const request = { method: "POST", path: `${PATH}/accounts`, json: account } as const;
    return this.run(isMadeAccount, request, options);
  }

  /**
   * Replaces the rights of an account.
   *
   * @example
   * await client.accounts.grant("worker", { read: ["jobs/"], write: [], cluster: "none" });
   */
  async grant(name: string, rights: Rights, options: CallOptions = {}): Promise<Account> {
    checkFields("the rights object", rights, RIGHTS_FIELDS);
    return this.run(isAccount, { method: "PUT", path: accountPath(name), json: rights }, options);
  }

  /**
   * Replaces the password of an account. The old one, and tokens issued for it, stop working.
   *
   * @example
   * await client.accounts.add({ name: "alice", password: "first passphrase" });
   * await client.accounts.setPassword("alice", "second passphrase");
   */
  setPassword(name: string, password: string, options: CallOptions = {}): Promise<Account> {
    const path = `${accountPath(name)}/password`;
    return this.run(isAccount, { method: "PUT", path, json: { password } }, options);
  }

  /**
   * Deletes an account.
   *
   * @example
   * await client.accounts.remove("worker");
   */
  remove(name: string, options: CallOptions = {}): Promise<{ name: string; removed: boolean }> {
    return this.run(isRemovedAccount, { method: "DELETE", path: accountPath(name) }, options);
  }

  /** Never retries a change whose outcome is unknown, because a token is returned only once. */
  private async run<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    this.calls.checkOptions("accounts", options);
    const repetition = request.method === undefined ? "read" : "once";
    return (
      await this.calls.run({ retryPolicy: repetition, shape, send: jsonRequest(request) }, options)
    ).data;
  }
}

const accountPath = (name: string): string => `${PATH}/accounts/${encodeURIComponent(name)}`;
