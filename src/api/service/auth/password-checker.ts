/**
 * Checks passwords at a bounded cost, and never locks an account.
 *
 * Each name has its own queue, so wrong passwords for one name hardly delay another. A password
 * that was accepted before skips the queue. Unknown names are queued and delayed like real ones, so
 * the response time does not reveal which names exist.
 */
import type { Clock } from "../../../actors/runtime/clock";
import type { Cryptography } from "../../../base/cryptography";
import { hmacSha256 } from "../../../base/sha256";
import type { Principal } from "../../../model/access";
import { overloaded } from "../../../model/errors";
import { ACCOUNTS_MAX, PASSWORD_LENGTH_MAX } from "../../../model/limits";
import type { Login } from "../../../model/service-request";
import type { AccountId } from "../../../model/types";
import { sleep } from "../sleep";

/** The minimum duration of a failed check, which limits the rate of checks for one name. */
const FAILURE_MS = 100;
/** After a wrong password, hashing pauses this many times as long, to use at most 1/3 of a core. */
const PAUSE_FACTOR = 2;
const WAIT_MS_MAX = 5_000;
export const WAITING_PER_NAME_MAX = 64;
/** Unknown names are refused while this many names have a queue. */
export const QUEUES_MAX = 256;
const CACHED_MAX = 2 * ACCOUNTS_MAX;

interface Attempt {
  readonly password: string;
  readonly account: Principal | undefined;
  /** A fast hash of the name, the account ID and the password. */
  readonly digest: string;
  readonly sinceMs: number;
  readonly result: PromiseWithResolvers<boolean>;
}

const tooMany = () => overloaded("too many sign-in attempts at once", null);

export class PasswordChecker {
  readonly #digestKey: Uint8Array;
  /** The digest of each account's verified password. A new password gets a new account ID. */
  readonly #correct = new Map<AccountId, string>();
  readonly #wrong = new Set<string>();
  readonly #queues = new Map<string, Attempt[]>();
  /** One hash runs at a time, because it takes a core and 19 MiB. */
  #hashing: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly clock: Clock,
    private readonly cryptography: Cryptography,
  ) {
    this.#digestKey = cryptography.randomBytes(32);
  }

  /** Whether `check` has accepted this login for this account. */
  isKnownCorrect(login: Login, account: Principal): boolean {
    return this.#correct.get(account.id) === this.#digest(login, account);
  }

  /** Whether `check` has rejected this login for this account. */
  isKnownWrong(login: Login, account: Principal | undefined): boolean {
    return this.#wrong.has(this.#digest(login, account));
  }

  /** `account` is the account with the login's name, if any. Throws `overloaded`. */
  async check(login: Login, account: Principal | undefined): Promise<boolean> {
    const { name, password } = login;
    const digest = this.#digest(login, account);
    if (account !== undefined && this.#correct.get(account.id) === digest) return true;
    if (this.#wrong.has(digest)) return false;
    const running = this.#queues.get(name);
    if (!running && !account && this.#queues.size >= QUEUES_MAX) throw tooMany();
    const queue = running ?? [];
    if (queue.length >= WAITING_PER_NAME_MAX) queue.shift()?.result.reject(tooMany());
    const result = Promise.withResolvers<boolean>();
    queue.push({ password, account, digest, sinceMs: this.clock.nowMs(), result });
    if (!running) void this.#drain(name, queue);
    return result.promise;
  }

  /** Newest first: the account's owner must not wait behind a backlog of wrong passwords. */
  async #drain(name: string, queue: Attempt[]): Promise<void> {
    this.#queues.set(name, queue);
    for (let attempt = queue.pop(); attempt !== undefined; attempt = queue.pop()) {
      await this.#decide(attempt).then(attempt.result.resolve, attempt.result.reject);
      const oldestMs = this.clock.nowMs() - WAIT_MS_MAX;
      while (queue[0] && queue[0].sinceMs < oldestMs) queue.shift()?.result.reject(tooMany());
    }
    this.#queues.delete(name);
  }

  async #decide(attempt: Attempt): Promise<boolean> {
    const { account, digest } = attempt;
    const startMs = this.clock.nowMs();
    if (account !== undefined && (await this.#matches(attempt, account))) {
      if (this.#correct.size >= CACHED_MAX) this.#correct.clear();
      this.#correct.set(account.id, digest);
      return true;
    }
    await sleep(this.clock, Math.max(0, startMs + FAILURE_MS - this.clock.nowMs()));
    if (this.#wrong.size >= CACHED_MAX) this.#wrong.clear();
    this.#wrong.add(digest);
    return false;
  }

  async #matches({ digest, password }: Attempt, { id, authMethod }: Principal): Promise<boolean> {
    const correctDigest = this.#correct.get(id);
    if (correctDigest !== undefined) return correctDigest === digest;
    const isPossible = password !== "" && password.length <= PASSWORD_LENGTH_MAX;
    if (authMethod.kind !== "password" || !isPossible) return false;
    const hashed = this.#hashing.then(async () => {
      const startMs = this.clock.nowMs();
      const isCorrect = await this.cryptography.verifyPassword(password, authMethod.hash);
      return { isCorrect, pauseMs: isCorrect ? 0 : PAUSE_FACTOR * (this.clock.nowMs() - startMs) };
    });
    // The caller gets the error; the next hash only waits.
    this.#hashing = hashed
      .then(({ pauseMs }) => (pauseMs > 0 ? sleep(this.clock, pauseMs) : undefined))
      .catch(() => {});
    return (await hashed).isCorrect;
  }

  #digest({ name, password }: Login, account: Principal | undefined): string {
    return hmacSha256(this.#digestKey, `${account?.id}:${name}:${password}`);
  }
}
