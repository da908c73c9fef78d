/**
 * Identifies callers while a restarted node replays its log. Until the replay is complete, the node
 * also enforces the account tables that it has not applied yet (see `PendingAccess`). For example:
 *
 * 1. `auth enable` has created an administrator at log index 900, and the node restarts.
 * 2. The administrator sends a request when the replay is at index 500, where no account exists.
 * 3. The pending table of index 900 requires an account. `find` looks up the credentials in that
 *    table, so the request is not rejected as anonymous.
 *
 * A pending table may never be committed, and another table may reuse its account IDs. So the
 * caller's ID remains `NO_ACCOUNT`, and each table has its own cache of verified passwords.
 */
import type { NodeHandle } from "../../../actors/node-handle";
import type { AccessTable, Principal } from "../../../model/access";
import type { Login } from "../../../model/service-request";
import type { PasswordChecker } from "./password-checker";
import { findLogins, hashToken, readLogin } from "./secrets";

/** A token, an encoded login (a name and a password), or the name in a client certificate. */
type Credential = string | null | undefined;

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

  /** Returns the caller's account in `table`. A password matches only after `checkLogin`. */
  find(table: AccessTable, token: Credential, certificate: Credential): Principal | undefined {
    if (!token) return certificate ? table.withCertificate(certificate) : undefined;
    const verifiedLogin = this.#candidates(table, token).find(isCorrect);
    return verifiedLogin?.account ?? table.withToken(hashToken(token));
  }

  /** Whether `token` contains a password that `checkLogin` has yet to verify. */
  hasUncheckedLogin(token: Credential): boolean {
    return this.node.pendingAccess.length > 0 && this.#unchecked(token).length > 0;
  }

  /** Verifies a password for each pending table, and caches the results. Throws `overloaded`. */
  async checkLogin(token: Credential): Promise<void> {
    for (const { account, login, passwords } of this.#unchecked(token)) {
      await passwords.check(login, account);
    }
  }

  #unchecked(token: Credential): readonly Candidate[] {
    return this.node.pendingAccess
      .flatMap((table) => this.#candidates(table, token))
      .filter((one) => !isCorrect(one) && !isWrong(one));
  }

  /** Returns the accounts that a login can mean. A colon in a name can make it ambiguous. */
  #candidates(table: AccessTable, token: Credential): readonly Candidate[] {
    const sent = readLogin(token);
    if (sent === null) return [];
    const passwords = this.#checkers.getOrInsertComputed(table, () => this.createChecker());
    return findLogins(sent, table.access.accounts).flatMap((login) => {
      const account = table.named(login.name);
      return account?.authMethod.kind === "password" ? [{ account, login, passwords }] : [];
    });
  }
}

const isCorrect = ({ account, login, passwords }: Candidate): boolean =>
  passwords.isKnownCorrect(login, account);

const isWrong = ({ account, login, passwords }: Candidate): boolean =>
  passwords.isKnownWrong(login, account);
