/**
 * Keeps the outcome of a repeated write unknown until the cluster has decided it.
 *
 *     call                      failure           reported outcome
 *     increment                 timeout           unknown, with the idempotency key K
 *     increment again with K    no_leader         unknown, as the first call may yet be applied
 *     increment again with K    not_an_integer    not_applied, which the cluster has cached for K
 *
 * A call is a *repeat* if this client has reported its idempotency key as unknown, or is still
 * running another call with it. The same holds for the ID of a job, and both are called *names*.
 * `RetryState` does this for the attempts within one call.
 */
import type { IdempotentOptions } from "../arguments/options";
import type { CallOptions } from "../http/call";
import type { Timers } from "../http/runtime";
import { BalsaError, type ClientError, isClientError } from "../model/errors";
import { CACHED_CODES } from "./retry-state";

/** A client remembers at least this many names with an unknown outcome, and at most twice that. */
export const UNKNOWN_NAMES_MIN = 50_000;
/** How long the cluster retains an idempotency key at least, and so how long a repeat is safe. */
export const REPEAT_MS_MAX = 600_000;

/**
 * Whether the cluster has cached a refusal under the idempotency key, so that it holds for every
 * request with that key. Any other failure can precede the lookup of the key.
 */
function isCached({ code, facts }: ClientError): boolean {
  // A full disk or quota has the same code as the alarm, but is not cached.
  if (code === "out_of_space") return facts.detail.includes("NOSPACE alarm");
  return CACHED_CODES.has(code) || code === "lease_not_found" || code === "corrupt_alarm";
}

/** Whether a node has refused the request itself, as it does every time. */
const isInvalid = ({ code, facts }: ClientError): boolean =>
  (code === "invalid_request" || code === "too_large") && facts.status !== null;

/**
 * Returns the error of a call that may repeat a write whose outcome is unknown. A repeat that is
 * recognized by the ID of a job has no `idempotencyKey` in common with that write.
 */
export function errorOfRepeat(error: ClientError, idempotencyKey?: string): ClientError {
  const sharesKey = idempotencyKey !== undefined;
  const isDecided = isInvalid(error) || (sharesKey && isCached(error));
  if (error.facts.outcome !== "not_applied" || isDecided) return error;
  const facts = { ...error.facts, ...(sharesKey && { idempotencyKey }) };
  return new BalsaError(error.code, { ...facts, outcome: "unknown" }) as ClientError;
}

/** The prefixes keep the two kinds of name apart. */
const nameOfKey = (idempotencyKey: string): string => `key ${idempotencyKey}`;
const nameOfJob = (jobKey: string): string => `job ${jobKey}`;

export class Repeats {
  /** The names that were reported as unknown. When `newer` is full, it replaces `older`. */
  private newer = new Set<string>();
  private older = new Set<string>();
  /** No name in `older` was reported after this time. */
  private olderAtMs = Number.NEGATIVE_INFINITY;
  /** Until this time, a discarded name may still be repeated, so every name counts as a repeat. */
  private incompleteUntilMs = Number.NEGATIVE_INFINITY;
  /** The number of running calls with each name. */
  private readonly running = new Map<string, number>();

  constructor(private readonly timers: Timers) {}

  /** Remembers the idempotency key of an error with an unknown outcome. */
  recordFailure(error: unknown): void {
    if (!isClientError(error) || error.facts.outcome !== "unknown") return;
    const { idempotencyKey } = error.facts;
    if (idempotencyKey !== undefined) this.remember(nameOfKey(idempotencyKey));
  }

  /**
   * Runs a write that may have the caller's idempotency key. The key stays remembered after a
   * success, because another part of the program may still repeat the write.
   */
  withKey<Result>(options: IdempotentOptions, write: () => Promise<Result>): Promise<Result> {
    const key = options.idempotencyKey ?? null;
    return key === null ? write() : this.run([nameOfKey(key)], options, write, key);
  }

  /** Adds jobs with the caller's IDs. A success forgets them, because later jobs can reuse them. */
  async withJobs<Result>(
    jobKeys: readonly string[],
    options: CallOptions,
    add: () => Promise<Result>,
  ): Promise<Result> {
    const names = jobKeys.map(nameOfJob);
    const result = await this.run(names, options, add);
    for (const name of names) {
      this.newer.delete(name);
      this.older.delete(name);
    }
    return result;
  }

  private async run<Result>(
    names: readonly string[],
    { signal }: CallOptions,
    write: () => Promise<Result>,
    idempotencyKey?: string,
  ): Promise<Result> {
    const isRepeat = names.some((name) => this.mayBeApplied(name));
    const wasAborted = signal?.aborted === true;
    for (const name of names) this.countRunning(name, 1);
    try {
      return await write();
    } catch (thrown) {
      if (!isClientError(thrown)) throw thrown;
      const error = isRepeat ? errorOfRepeat(thrown, idempotencyKey) : thrown;
      if (error.facts.outcome !== "unknown") throw error;
      for (const name of names) this.remember(name);
      if (!wasAborted) throw error;
      // With `unknown`, a loop that repeats the write with its aborted signal would never end.
      throw new BalsaError(error.code, { ...error.facts, outcome: null, retryable: false });
    } finally {
      for (const name of names) this.countRunning(name, -1);
    }
  }

  private mayBeApplied(name: string): boolean {
    const isKnown = this.running.has(name) || this.newer.has(name) || this.older.has(name);
    return isKnown || this.timers.nowMs() < this.incompleteUntilMs;
  }

  private countRunning(name: string, change: 1 | -1): void {
    const count = (this.running.get(name) ?? 0) + change;
    if (count === 0) this.running.delete(name);
    else this.running.set(name, count);
  }

  private remember(name: string): void {
    this.newer.add(name);
    if (this.newer.size < UNKNOWN_NAMES_MIN) return;
    this.incompleteUntilMs = this.olderAtMs + REPEAT_MS_MAX;
    this.older = this.newer;
    this.olderAtMs = this.timers.nowMs();
    this.newer = new Set();
  }
}
