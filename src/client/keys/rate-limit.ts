/**
 * A fixed-window rate limit. One transaction increments the counter and reads its remaining TTL.
 * The increment that creates the counter also gives it its TTL, so no failure can separate the two.
 * Only another call, such as `set`, can store a counter without a TTL. The next `rateLimit` sees
 * that in its result, and adds the TTL before it returns.
 */
import type { IdempotentOptions } from "../arguments/options";
import { formatTtl } from "../arguments/ttl";
import type { Calls } from "../calls/calls";
import type { CallOptions } from "../http/call";
import { invalidRequestError } from "../http/error-mapping";
import { BalsaError, isClientError } from "../model/errors";
import { isTxnAnswer, type KeyValue, type TxnAnswer } from "../model/responses";
import { keyAccess } from "../order/call-index";
import type { KeyCalls } from "./key-calls";
import { txnOperation } from "./key-operation";
import type { Operation } from "./txn";

export interface RateLimitOptions extends IdempotentOptions {
  /** How many calls a window allows. */
  readonly limit: number;
  /** The length of a window, which starts with its first call. */
  readonly windowMs: number;
}

export interface RateLimitResult {
  /** Whether this call is within the limit. */
  readonly allowed: boolean;
  /** How many more calls this window allows. */
  readonly remaining: number;
  /** The time until this window ends, in ms. At least 1. */
  readonly resetMs: number;
}

/** A counter after one call. `item` is null if it has been deleted since. */
interface Counted {
  readonly count: number;
  readonly item: KeyValue | null;
}

/** One call of `rateLimit` on a full key. */
export class RateLimitCall {
  private readonly ttl: string;
  private readonly remainingBounds: () => CallOptions;

  /** Throws `invalid_request` for a missing or invalid `limit` or `windowMs`. */
  constructor(
    calls: Calls,
    private readonly keyCalls: KeyCalls,
    private readonly key: string,
    private readonly options: RateLimitOptions,
  ) {
    const { limit, windowMs } = options;
    if (!Number.isSafeInteger(limit) || limit < 0) {
      throw invalidRequestError(`limit must be an integer of 0 or more, not ${describe(limit)}`);
    }
    if (typeof windowMs !== "number") {
      throw invalidRequestError(`windowMs must be a number, not ${describe(windowMs)}`);
    }
    this.ttl = formatTtl(windowMs, "windowMs");
    this.remainingBounds = calls.sharedBounds(options);
  }

  async run(): Promise<RateLimitResult> {
    const { key, options, ttl } = this;
    const results = await this.write([{ increment: key, ttl }, { get: key }], options);
    try {
      const { count, item } =
        results === null
          ? await this.countAgain()
          : { count: results[0]?.value as number, item: results[1]?.item ?? null };
      const ttlMs = item === null ? 0 : (item.expires_in_ms ?? (await this.addTtl(item)));
      // An expired counter counts until the leader deletes it. 0 would invite an immediate retry.
      const resetMs = Math.max(1, ttlMs);
      const { limit } = options;
      return { allowed: count <= limit, remaining: Math.max(0, limit - count), resetMs };
    } catch (error) {
      throw afterCounting(error);
    }
  }

  /**
   * A retry gets no results once its revision is compacted. The present count may belong to a later
   * window, so the call counts again rather than pass uncounted. Nodes always retain the result of
   * a lone increment.
   */
  private async countAgain(): Promise<Counted> {
    const { key, keyCalls, ttl } = this;
    const results = await this.write([{ increment: key, ttl }], this.remainingBounds());
    const { item } = await keyCalls.get(key, this.remainingBounds());
    return { count: results?.[0]?.value ?? Number.POSITIVE_INFINITY, item };
  }

  /**
   * Starts a window for a counter without a TTL, and returns its length. A condition on
   * `mod_revision` would never hold while other clients keep counting. It takes no turn, because
   * every call that waits for the key would also find no TTL, and restart the window.
   */
  private async addTtl({ create_revision }: KeyValue): Promise<number> {
    const { key, ttl } = this;
    const txn = { if: [{ key, create_revision }], then: [{ touch: key, ttl }] };
    await this.keyCalls.send(txnOperation(txn), isTxnAnswer, this.remainingBounds());
    return Math.ceil(this.options.windowMs);
  }

  private async write(
    then: readonly Operation[],
    options: IdempotentOptions,
  ): Promise<TxnAnswer["results"]> {
    const accesses = [keyAccess(this.key, true)];
    return (await this.keyCalls.write(txnOperation({ then }), accesses, hasCount, options)).results;
  }
}

const hasCount = (part: unknown): part is TxnAnswer =>
  isTxnAnswer(part) && (part.results === null || part.results[0]?.value !== undefined);

const describe = (value: unknown): string =>
  typeof value === "string" ? JSON.stringify(value) : String(value);

/** The call has been counted, whatever became of the later request and its idempotency key. */
function afterCounting(error: unknown): unknown {
  if (!isClientError(error)) return error;
  const { idempotencyKey: _, ...facts } = error.facts;
  return new BalsaError(error.code, { ...facts, outcome: "applied", retryable: false });
}
