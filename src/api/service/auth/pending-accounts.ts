/**
 * Finds callers whose account exists only in the tables that a restarted node has not applied yet,
 * such as the administrator that `auth enable` creates. See `PendingAccess`.
 *
 * Such a table may be replaced, and its IDs reused. So these callers stay without an account, and
 * each table has its own cache of verified passwords.
 */
import type { NodeHandle } from "../../../actors/node-handle";
import type { AccessTable, Principal } from "../../../model/access";
import type { Login } from "../../../model/service-request";
import type { PasswordChecker } from "./password-checker";
import { findLogins, hashToken, readLogin } from "./secrets";

type Token = string | null | undefined;

/** A login, and the account of one table that it names. */
interface Candidate {
  readonly login: Login;
  readonly account: Principal;
  readonly passwords: PasswordChecker;
}

export class PendingAccounts {
  readonly #checkers = new WeakMap<AccessTable, PasswordChecker>();

  constructor(
    private readonly node: Pick<NodeHandle, "pendingAccess">,
    private readonly createChecker: () => PasswordChecker,
  ) {}

  /** A password counts only after `checkLogin`. */
  find(table: AccessTable, token: Token, certificate: Token): Principal | undefined {
    if (!token) return certificate ? table.withCertificate(certificate) : undefined;
    return (
      this.#candidates(table, token).find(isCorrect)?.account ?? table.withToken(hashToken(token))
    );
  }

  hasUncheckedLogin(token: Token): boolean {
    return this.node.pendingAccess.length > 0 && this.#unchecked(token).length > 0;
  }

  /** Throws `overloaded`. */
  async checkLogin(token: Token): Promise<void> {
    for (const { account, login, passwords } of this.#unchecked(token)) {
      await passwords.check(login, account);
    }
  }

  #unchecked(token: Token): readonly Candidate[] {
    return this.node.pendingAccess
      .flatMap((table) => this.#candidates(table, token))
      .filter((one) => !isCorrect(one) && !one.passwords.isKnownWrong(one.login, one.account));
  }

  #candidates(table: AccessTable, token: Token): readonly Candidate[] {
    const sent = readLogin(token);
    if (sent === null) return [];
    const passwords = this.#checkers.get(table) ?? this.createChecker();
    this.#checkers.set(table, passwords);
    return findLogins(sent, table.access.accounts).flatMap((login) => {
      const account = table.named(login.name);
      return account?.authMethod.kind === "password" ? [{ account, login, passwords }] : [];
    });
  }
}

const isCorrect = ({ account, login, passwords }: Candidate): boolean =>
  passwords.isKnownCorrect(login, account);
