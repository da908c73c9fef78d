/** Accounts, and what they may do. */

import type { Rights } from "./answers";
import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import type { Shape } from "./checks";
import { checkFields } from "./option-checks";
import { type ApiRequest, ask } from "./requests";
import type { Account, MadeAccount } from "./responses";
import {
  isAccount,
  isAccountList,
  isEnabledAnswer,
  isMadeAccount,
  isOwnAccess,
  isRemovedAccount,
} from "./responses";

export interface NewAccount extends Partial<Rights> {
  readonly name: string;
  /** When its token ends, in UTC. */
  readonly expires_at?: string | undefined;
  /** Instead of a token. */
  readonly password?: string | undefined;
  /** Instead of a token: clients show a certificate of that name. */
  readonly certificate?: true | undefined;
}

const PATH = "/v1/auth";
const RIGHTS_FIELDS = ["read", "write", "cluster"];
const ACCOUNT_FIELDS = ["name", ...RIGHTS_FIELDS, "expires_at", "password", "certificate"];

/** Who may do what. Every call's **errors**: `ClientError`. */
export class Accounts {
  /** @internal */
  constructor(private readonly calls: Calls) {}

  /** Whether accounts are needed, and which one this client has. */
  own(options: CallOptions = {}): Promise<{ enabled: boolean; account: Account | null }> {
    return this.run(isOwnAccess, { path: PATH, isUntimed: true }, options);
  }

  list(options: CallOptions = {}): Promise<{ enabled: boolean; items: Account[] }> {
    return this.run(isAccountList, { path: `${PATH}/accounts` }, options);
  }

  /** Has every request need an account; makes the first administrator. */
  enable(
    administrator?: string,
    options: CallOptions = {},
  ): Promise<{ enabled: boolean; administrator: MadeAccount | null }> {
    const json = { administrator };
    return this.run(isEnabledAnswer, { method: "POST", path: `${PATH}/enable`, json }, options);
  }

  /** Lets everybody do everything; the accounts stay. */
  disable(options: CallOptions = {}): Promise<{ enabled: boolean; account: Account | null }> {
    return this.run(isOwnAccess, { method: "POST", path: `${PATH}/disable` }, options);
  }

  async add(account: NewAccount, options: CallOptions = {}): Promise<MadeAccount> {
    checkFields("the account", account, ACCOUNT_FIELDS);
    const request = { method: "POST", path: `${PATH}/accounts`, json: account } as const;
    return this.run(isMadeAccount, request, options);
  }

  /** Gives an account other rights in place of those it has. */
  async grant(name: string, rights: Rights, options: CallOptions = {}): Promise<Account> {
    checkFields("the rights object", rights, RIGHTS_FIELDS);
    return this.run(isAccount, { method: "PUT", path: pathOf(name), json: rights }, options);
  }

  /** Replaces the password of an account. The old one, and tokens issued for it, stop working. */
  setPassword(name: string, password: string, options: CallOptions = {}): Promise<Account> {
    const path = `${pathOf(name)}/password`;
    return this.run(isAccount, { method: "PUT", path, json: { password } }, options);
  }

  remove(name: string, options: CallOptions = {}): Promise<{ name: string; removed: boolean }> {
    return this.run(isRemovedAccount, { method: "DELETE", path: pathOf(name) }, options);
  }

  /** A token is told once, so a change that may have been made is not made again. */
  private async run<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    this.calls.checkOptions("accounts", options);
    const repetition = request.method === undefined ? "read" : "once";
    return (await this.calls.run({ repetition, shape, send: ask(request) }, options)).data;
  }
}

const pathOf = (name: string): string => `${PATH}/accounts/${encodeURIComponent(name)}`;
