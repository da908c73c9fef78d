/** Who sends a request, and the services as that caller may use them. */

import { type NodeHandle, readTimeoutMs } from "../actors/node-handle";
import { NO_ACCESS } from "../model/access";
import type { Account } from "../model/account";
import { beforeWrite, unauthenticated } from "../model/errors";
import { ACCOUNTS_MAX } from "../model/limits";
import { type AccountId, NOBODY } from "../model/types";
import { Accounts } from "./accounts";
import { type Audit, AuditedNode } from "./audited-node";
import { GuardedNode } from "./guarded-node";
import { KeyService } from "./keys";
import { LeaseService } from "./leases";
import { LockService } from "./locks";
import { MemberService } from "./members";
import { PasswordChecker } from "./password-checker";
import { hashOfToken, isSecretToken, type Login, loginOf, readLogin } from "./secrets";
import {
  ActiveSessions,
  isSessionToken,
  readSession,
  SESSION_TTL_MS,
  type Session,
  SessionSigner,
} from "./sessions";
import { type ReportFailedSignIns, SignInLog } from "./sign-in-log";
import { WatchService } from "./watches";

/** Who sends a request: the number of an account, or `NOBODY`. */
export type Caller = AccountId;

/** What a request shows; the first that is there counts. */
export interface Credentials {
  /** A token, or the text of a login as `loginOf` writes it. */
  readonly token?: string | null | undefined;
  /** The common name of a client certificate that the connection has proved. */
  readonly certificate?: string | null | undefined;
  /** Whether the request shows something else, in another form. */
  readonly isUnreadable?: boolean;
}

/** Everything that a caller may use. Each call is judged by the caller's present rights. */
export class Services {
  readonly node: GuardedNode;
  readonly accounts: Accounts;
  readonly keys: KeyService;
  readonly leases: LeaseService;
  readonly locks: LockService;
  readonly members: MemberService;
  readonly watches: WatchService;

  constructor(node: GuardedNode, nowMs: () => number) {
    this.node = node;
    this.accounts = new Accounts(node);
    this.keys = new KeyService(node, nowMs);
    this.leases = new LeaseService(node);
    this.locks = new LockService(node);
    this.members = new MemberService(node, nowMs);
    this.watches = new WatchService(node);
  }
}

/** Room for the secrets of all accounts, and as many of accounts that are gone. */
const VERIFIED_MAX = 2 * ACCOUNTS_MAX;
const CATCH_UP_MS = 1000;
const UNREADABLE = "Authorization must be Bearer with a token, or Basic with name and password";
const NOT_VALID = "this token or password is not valid, or no more: sign in with another";

export interface AccessOptions {
  /** A monotonic clock in ms. */
  readonly nowMs: () => number;
  readonly wallMs?: () => number;
  /** Is told of every request that may change something; null where nobody asks for that. */
  readonly audit?: Audit | null;
  /** Its public key must be the one that the node announces to its peers. */
  readonly signer?: Pick<SessionSigner, "issue" | "publicKey">;
  /** Called at a limited rate. */
  readonly onFailedSignIns?: ReportFailedSignIns;
}

export class AccessService {
  readonly #node: NodeHandle;
  readonly #audit: Audit | null;
  readonly #nowMs: () => number;
  readonly #wallMs: () => number;
  readonly #services = new Map<Caller, Services>();
  /**
   * Tokens and logins that were right, so that none is hashed for each request. An entry cannot
   * outlive its secret, because an account with another secret has another number.
   */
  readonly #verified = new Map<string, AccountId>();
  readonly #sessions: ActiveSessions;
  readonly #signer: Pick<SessionSigner, "issue" | "publicKey">;
  readonly #passwords: PasswordChecker;
  readonly #failures: SignInLog;
  readonly #signingIn = new Map<string, Promise<void>>();
  /** The accounts that `#services` are of. */
  #known = NO_ACCESS;

  constructor(node: NodeHandle, options: AccessOptions) {
    const { audit = null, nowMs, onFailedSignIns = () => {}, wallMs = Date.now } = options;
    this.#node = node;
    this.#audit = audit;
    this.#nowMs = nowMs;
    this.#wallMs = wallMs;
    this.#sessions = new ActiveSessions(wallMs);
    this.#signer = options.signer ?? new SessionSigner();
    this.#passwords = new PasswordChecker(nowMs);
    this.#failures = new SignInLog(onFailedSignIns);
  }

  /** What a caller may use. */
  of(caller: Caller): Services {
    // Those of accounts that are gone would be kept for ever.
    if (this.#known !== this.#node.access) this.#services.clear();
    this.#known = this.#node.access;
    const services = this.#services.get(caller) ?? this.#make(caller);
    this.#services.set(caller, services);
    return services;
  }

  /** Whether there are accounts, so that it matters who calls. */
  get hasAccounts(): boolean {
    return this.#node.access.index > 0;
  }

  /**
   * Tells at once who calls. **Errors**: `unauthenticated`, also for an account that this node does
   * not know yet and a password that it has not compared yet: `admit` finds out.
   */
  recognise(credentials: Credentials): Caller {
    const { access } = this.#node;
    if (!this.hasAccounts) return NOBODY;
    const account = this.#accountOf(credentials);
    if (account !== undefined && !this.#isExpired(account)) return account.id;
    // Accounts can be handed out before anybody needs one.
    if (!access.isEnabled && !this.#isEarlyLogin(credentials.token)) return NOBODY;
    if (credentials.isUnreadable) throw unauthenticated(UNREADABLE);
    throw unauthenticated(credentials.token ? NOT_VALID : undefined);
  }

  /**
   * The same, and waits for what this node must do to know the caller. **Errors**: also those of a
   * node that cannot catch up with the others, or has too many who sign in.
   */
  async admit(credentials: Credentials): Promise<Caller> {
    if (this.#isEarlyLogin(credentials.token)) await this.#signIn(credentials.token);
    try {
      return this.recognise(credentials);
    } catch (error) {
      const { certificate, token } = credentials;
      if (!token && !certificate) throw error;
    }
    return this.admitAgain(credentials);
  }

  /**
   * Catches up, then recognises the caller. Front ends call it when a request without an account
   * was refused, because this copy may have been too old to know of accounts, as after a start.
   */
  async admitAgain(credentials: Credentials): Promise<Caller> {
    const failure: unknown = await this.catchUp().catch((error) => error);
    const caller = await this.#signIn(credentials.token)
      .then(() => this.recognise(credentials))
      .catch((error) => {
        if (failure === undefined) this.#recordRefusal(credentials);
        throw failure ?? error;
      });
    // An old copy that knows of no account proves nothing.
    if (caller === NOBODY && failure !== undefined) throw failure;
    return caller;
  }

  /** Exchanges a password for an expiring token. **Errors**: those of `admit`. */
  async startSession(login: Login): Promise<string> {
    const caller = await this.admit({ token: loginOf(login) });
    const account = this.#node.access.get(caller);
    if (account?.proof.kind !== "password" || account.name !== login.name) {
      throw unauthenticated(NOT_VALID);
    }
    // During a rolling upgrade the client may take its token to a node that reads only logins.
    if (this.#node.peerSessionKeys.includes(null)) return loginOf(login);
    return this.#signer.issue({ id: account.id, expiresMs: this.#wallMs() + SESSION_TTL_MS });
  }

  /** Waits a moment for the accounts as they are now. **Errors**: of a node that is cut off. */
  async catchUp(): Promise<void> {
    const timeoutMs = readTimeoutMs(this.#node, CATCH_UP_MS);
    await this.#node.catchUp(timeoutMs).catch((error) => Promise.reject(beforeWrite(error)));
  }

  /** Remembers `token` if it is a login with the right password. */
  async #signIn(token: Credentials["token"]): Promise<void> {
    const login = readLogin(token);
    if (!token || login === null) return;
    // A program that starts opens many connections at once.
    const signingIn = this.#signingIn.get(token) ?? this.#verify(login, token);
    this.#signingIn.set(token, signingIn);
    await signingIn.finally(() => this.#signingIn.delete(token));
  }

  #readSession(token: string): Session | null {
    return readSession(token, [this.#signer.publicKey, ...this.#node.peerSessionKeys]);
  }

  /** The account of an unexpired session token. Its signature is checked on first use only. */
  #useSession(token: string): AccountId | undefined {
    const known = this.#sessions.use(token);
    if (known !== undefined) return known;
    const session = this.#readSession(token);
    if (session === null || session.expiresMs <= this.#wallMs()) return undefined;
    this.#sessions.add(token, session.id);
    return session.id;
  }

  async #verify(login: Login, token: string): Promise<void> {
    const account = this.#node.access.named(login.name);
    const isRight = await this.#passwords.check(login, account).catch((error) => {
      this.#failures.record(account?.name ?? null, "too many attempts");
      throw error;
    });
    if (account === undefined) this.#failures.record(null, "unknown account");
    else if (!isRight) this.#failures.record(account.name, "wrong password");
    else this.#remember(token, account);
  }

  /** Logs a refused token or certificate. `#verify` logs passwords. */
  #recordRefusal({ certificate, token }: Credentials): void {
    const { access } = this.#node;
    if (!token) {
      if (certificate) this.#failures.record(null, "unknown account");
    } else if (isSessionToken(token)) {
      // It is routine that a session expires: its client signs in again.
      if (this.#readSession(token) === null)
        this.#failures.record(null, "invalid or expired token");
    } else if (readLogin(token) === null) {
      const name = access.withToken(hashOfToken(token))?.name ?? null;
      this.#failures.record(name, "invalid or expired token");
    }
  }

  /**
   * Whether `token` is an unchecked login while no account is needed yet. It is checked early,
   * because enabling accounts refuses all requests under way that have none.
   */
  #isEarlyLogin(token: Credentials["token"]): boolean {
    const { access } = this.#node;
    const login = access.isEnabled ? null : readLogin(token);
    const account = login && access.named(login.name);
    if (!token || !login || account?.proof.kind !== "password") return false;
    return (
      this.#verified.get(token) !== account.id && !this.#passwords.isKnownWrong(login, account)
    );
  }

  #accountOf({ certificate, token }: Credentials): Account | undefined {
    const { access } = this.#node;
    if (!token) {
      const named = certificate ? access.named(certificate) : undefined;
      return named?.proof.kind === "certificate" ? named : undefined;
    }
    const id = isSessionToken(token) ? this.#useSession(token) : this.#verified.get(token);
    const known = id === undefined ? undefined : access.get(id);
    if (known !== undefined) return known;
    const account = isSecretToken(token) ? access.withToken(hashOfToken(token)) : undefined;
    if (account !== undefined) this.#remember(token, account);
    return account;
  }

  #remember(token: string, { id }: Account): void {
    if (this.#verified.size >= VERIFIED_MAX) this.#verified.clear();
    this.#verified.set(token, id);
  }

  #make(caller: Caller): Services {
    const node =
      this.#audit === null
        ? new GuardedNode(this.#node, caller, this.#isExpired)
        : new AuditedNode(this.#node, caller, this.#isExpired, this.#audit);
    return new Services(node, this.#nowMs);
  }

  readonly #isExpired = ({ proof }: Account): boolean =>
    proof.kind === "token" && proof.expiresMs !== null && proof.expiresMs <= this.#wallMs();
}
