/**
 * A fixed-window rate limit. One transaction increments the counter and reads its remaining TTL.
 * The increment that creates the counter also gives it its TTL, so no failure can separate the two.
 * Only another call, such as `set`, can store a counter without a TTL. The next `rateLimit` sees
 * that in its result, and adds the TTL before it returns.
 *
 * Calls on one key can have different windows, as while a limit changes. The key's counter counts
 * all of them for the longest window, and no call shortens it:
 *
 * - A call with a shorter window also counts in keys of its own; see `countInShorterWindow`.
 * - A call with a longer window extends the counter; see `hasShorterWindow`.
 *
 * Neither applies unless the counter's version equals its count. Otherwise a program has written
 * it, as `touch` does for a ban, and its TTL holds for every call.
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
import { RevisionAges } from "./revision-ages";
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

/** The calls in a window so far, and its remaining time. */
interface Window {
  readonly count: number;
  readonly leftMs: number;
}

/** A window that is computed, such as the time until midnight, differs slightly between calls. */
const SAME_WINDOW_RATIO_MAX = 1.01;
/** A window with jitter is not extended. Two limits on one key also count each request twice. */
const UNEXTENDED_RATIO_MAX = 2;

/** What one client has learned from its calls. */
interface Observations {
  readonly ages: RevisionAges;
  /** The counters that it is extending, by `create_revision`. */
  readonly extending: Set<number>;
}

const observationsByClient = new WeakMap<KeyCalls, Observations>();

function observationsOf(keyCalls: KeyCalls, { runtime }: Calls): Observations {
  const known = observationsByClient.get(keyCalls);
  if (known !== undefined) return known;
  const created = { ages: new RevisionAges(runtime), extending: new Set<number>() };
  observationsByClient.set(keyCalls, created);
  return created;
}

/** One call of `rateLimit` on a full key. */
export class RateLimitCall {
  private readonly ttl: string;
  private readonly remainingBounds: () => CallOptions;
  private readonly observations: Observations;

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
    this.observations = observationsOf(keyCalls, calls);
  }

  async run(): Promise<RateLimitResult> {
    const { key, options, ttl } = this;
    const { ages } = this.observations;
    const sent = ages.now();
    const results = await this.write([{ increment: key, ttl }, { get: key }], options);
    const revision = results?.[1]?.item?.mod_revision;
    // With a key of the caller's, the result can be that of a much earlier call.
    if (revision !== undefined && options.idempotencyKey === undefined) ages.record(revision, sent);
    try {
      const { count, leftMs } = await this.windowOf(
        results === null
          ? await this.countAgain()
          : { count: results[0]?.value as number, item: results[1]?.item ?? null },
      );
      // An expired counter counts until the leader deletes it. 0 would invite an immediate retry.
      const resetMs = Math.max(1, leftMs);
      const { limit } = options;
      return { allowed: count <= limit, remaining: Math.max(0, limit - count), resetMs };
    } catch (error) {
      throw afterCounting(error);
    }
  }

  private async windowOf({ count, item }: Counted): Promise<Window> {
    if (item === null) return { count, leftMs: 0 };
    const leftMs = item.expires_in_ms;
    if (leftMs === undefined) return { count, leftMs: await this.addTtl(item) };
    if (item.version !== count) return { count, leftMs };
    if (leftMs > Math.ceil(this.options.windowMs) * SAME_WINDOW_RATIO_MAX) {
      return this.countInShorterWindow(item, { count, leftMs });
    }
    return {
      count,
      leftMs: this.hasShorterWindow(item, leftMs) ? await this.extend(item) : leftMs,
    };
  }

  /**
   * Counts in a window of this call's length, within the `longer` one. Its keys are named after the
   * counter's `create_revision`, so deleting the counter resets them too. The first such window
   * inherits the whole count, because all of those calls may have been recent. The second key
   * outlasts it, which distinguishes it from the later windows.
   */
  private async countInShorterWindow(counter: KeyValue, longer: Window): Promise<Window> {
    const { key, ttl } = this;
    const own = `${key}#${counter.create_revision}/${ttl}`;
    const first = `${own}/first`;
    const then = [
      { increment: own, ttl },
      { increment: first, ttlMs: longer.leftMs },
      { get: own },
      { get: first },
    ];
    const results = await this.write(then, this.remainingBounds());
    const item = results?.[2]?.item;
    // The result of a retry was compacted. The longer window has at least as many calls.
    if (!item) return { count: longer.count, leftMs: Math.ceil(this.options.windowMs) };
    const isFirst = item.create_revision === results?.[3]?.item?.create_revision;
    return { count: isFirst ? longer.count : Number(item.value), leftMs: item.expires_in_ms ?? 0 };
  }

  /**
   * A counter does not store its window, which is its age plus its remaining time. The client can
   * bound the age of any counter that was started after its first call, on whichever key.
   */
  private hasShorterWindow({ create_revision }: KeyValue, leftMs: number): boolean {
    const windowMsMax = this.observations.ages.ageMsMax(create_revision) + leftMs;
    return windowMsMax * UNEXTENDED_RATIO_MAX < this.options.windowMs;
  }

  /**
   * Gives a counter this call's window, and returns its length. The `touch` adds a version, so it
   * looks like a ban until the increment has made the count equal again. A failure between the two
   * therefore refuses more calls, never fewer.
   */
  private async extend(counter: KeyValue): Promise<number> {
    const { extending } = this.observations;
    if (extending.has(counter.create_revision)) return Math.ceil(this.options.windowMs);
    extending.add(counter.create_revision);
    try {
      const leftMs = await this.addTtl(counter);
      await this.writeIfSame(counter, { increment: this.key, by: 2, ttl: this.ttl });
      return leftMs;
    } finally {
      extending.delete(counter.create_revision);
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

  /** Starts a window for an existing counter, and returns its length. */
  private async addTtl(counter: KeyValue): Promise<number> {
    await this.writeIfSame(counter, { touch: this.key, ttl: this.ttl });
    return Math.ceil(this.options.windowMs);
  }

  /**
   * A condition on `mod_revision` would never hold while other clients keep counting. The write
   * takes no turn, because every call that waits for the key would also find no TTL, and restart
   * the window.
   */
  private async writeIfSame({ create_revision }: KeyValue, operation: Operation): Promise<void> {
    const txn = { if: [{ key: this.key, create_revision }], then: [operation] };
    await this.keyCalls.send(txnOperation(txn), isTxnAnswer, this.remainingBounds());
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
