/**
 * Makes a call succeed while anybody can answer it: asks one endpoint after the other, pauses when
 * all have failed, and gives up when its time is over or when asking again would not be safe.
 */

import { fetchAs } from "./authorization";
import type { Answer, Call, CallOptions } from "./call";
import { certificatesIn, fetchWith } from "./certificates";
import { isObject } from "./checks";
import { Course, isNodeFailure } from "./course";
import { Endpoints } from "./endpoints";
import { type ClientError, isClientError } from "./errors";
import { Exchange } from "./exchange";
import { fault, faultOfReply, faultOfThrown, noAnswer, refused, type Tried } from "./faults";
import { KnownCluster } from "./known-cluster";
import {
  BACKOFF_MS_MAX,
  BACKOFF_MS_MIN,
  MARGIN_MS_MIN,
  READ_MS,
  STOPPED_MS_MIN,
  TIMEOUT_MS_DEFAULT,
  TIMEOUT_MS_MAX,
  TOLD_TIMEOUT_MS_MAX,
  TRY_MS_MIN,
  TRY_TIMEOUT_MS_DEFAULT,
} from "./limits";
import { flawInOptions } from "./option-checks";
import type { ClientOptions } from "./options";
import { ask } from "./requests";
import { pause, realSurroundings, type Surroundings } from "./surroundings";

export interface CallLimits {
  /** How long a call may take where it does not say so itself. Units: ms. */
  readonly timeoutMs: number;
  /** How long one endpoint is waited for. Units: ms. */
  readonly tryTimeoutMs: number;
  /** How long a call goes on while no endpoint has a node. Units: ms. */
  readonly unreachableTimeoutMs: number;
}

/** When and by whom a call is ended. */
interface Bounds {
  readonly startedAtMs: number;
  /** Later by the time in which the program was stopped. */
  endsAtMs: number;
  /** However long it was stopped: a write that is repeated must still find its first try. */
  readonly endsAtMsMax: number;
  readonly signal: AbortSignal | undefined;
}

/** Failures in which no node has responded. */
const WITHOUT_NODE: ReadonlySet<string> = new Set([
  "unreachable",
  "no_answer",
  "unexpected_answer",
]);

const NOT_SENT = { outcome: "not_applied", retryable: false } as const;

/** For a client that is made with `options`. **Errors**: see `createClient`. */
export function callsOf(options: ClientOptions): Calls {
  const flaw = flawInOptions("createClient", options);
  if (flaw !== null) throw new TypeError(flaw);
  const { timeoutMs = TIMEOUT_MS_DEFAULT, tryTimeoutMs = TRY_TIMEOUT_MS_DEFAULT } = options;
  const { unreachableTimeoutMs = TIMEOUT_MS_MAX } = options;
  const certificates = certificatesIn(options);
  const found = {
    ...realSurroundings,
    ...(certificates !== null && { fetch: fetchWith(certificates) }),
    ...options.surroundings,
  };
  const { token } = options;
  const surroundings = token ? { ...found, fetch: fetchAs(token, found.fetch) } : found;
  const endpoints = new Endpoints(options.endpoints, certificates === null ? "http" : "https");
  const limits = { timeoutMs, tryTimeoutMs, unreachableTimeoutMs };
  const flawIn = (call: string, given: unknown) => flawInOptions(call, given, options);
  return new Calls(endpoints, surroundings, limits, flawIn);
}

export class Calls {
  private readonly proxies: ReadonlyMap<string, string | null>;

  constructor(
    readonly endpoints: Endpoints,
    readonly surroundings: Surroundings,
    private readonly limits: CallLimits,
    private readonly flawIn: (call: string, options: unknown) => string | null,
    readonly cluster = new KnownCluster(),
  ) {
    for (const limitMs of Object.values(limits)) assertTimeout(limitMs);
    const { proxyOf = () => null } = surroundings;
    this.proxies = new Map(endpoints.all.map((endpoint) => [endpoint, proxyOf(endpoint)]));
  }

  /**
   * Every public method calls this first, with its name as `option-checks.ts` lists it.
   * **Errors**: `invalid_request`.
   */
  checkOptions(call: string, options: unknown): void {
    const flaw = this.flawIn(call, options);
    if (flaw !== null) throw refused(flaw);
  }

  /** What a text of a node says. **Errors**: `SyntaxError`. */
  readJson(json: string): unknown {
    return (this.surroundings.readJson ?? JSON.parse)(json);
  }

  /** The HTTP proxy on the way to one of the endpoints. */
  proxyOf(endpoint: string): string | null {
    return this.proxies.get(endpoint) ?? null;
  }

  /** The same, with a turn of its own from here on: where one goes does not move the others. */
  apart(): Calls {
    const { cluster, endpoints, limits, surroundings } = this;
    return new Calls(new Endpoints(endpoints.inTurn), surroundings, limits, this.flawIn, cluster);
  }

  /** **Errors**: `ClientError`; `RangeError` for a timeout that is none. */
  async run<Data>(call: Call<Data>, options: CallOptions): Promise<Answer<Data>> {
    const timeoutMs = assertTimeout(options.timeoutMs ?? this.limits.timeoutMs);
    const startedAtMs = this.surroundings.nowMs();
    const isRead = call.repetition === "read";
    const bounds = {
      startedAtMs,
      endsAtMs: startedAtMs + timeoutMs,
      endsAtMsMax: isRead ? Number.POSITIVE_INFINITY : startedAtMs + TIMEOUT_MS_MAX,
      signal: options.signal,
    };
    const course = new Course(call, this.endpoints.all.length);
    for (;;) {
      if (call.probe !== undefined) await this.moveToHealthyNode(call.probe, course, bounds);
      const { current } = this.endpoints;
      const tried = course.tryAt(current, this.proxyOf(current));
      const sentAtMs = this.surroundings.nowMs();
      const result = await this.attempt(call, tried, bounds);
      if (!isClientError(result)) return result;
      if (WITHOUT_NODE.has(result.code)) this.cluster.noteAbsent(current);
      // Even if this call cannot be repeated, the next one starts at another endpoint.
      if (isNodeFailure(result) || this.wasAbortedAsSlow(result, sentAtMs, bounds)) {
        this.endpoints.leave(current);
      }
      if (!course.goesOnAfter(result)) throw course.conclusion(result);
      this.endpoints.leave(tried.endpoint);
      const hasTime = await this.rest(course, result, bounds);
      if (!hasTime) throw course.conclusion(result);
    }
  }

  /**
   * Moves to the first endpoint that passes the probe, or else to the first whose node responded:
   * that node decides the call. **Errors**: `wrong_cluster`.
   */
  private async moveToHealthyNode(path: string, course: Course, bounds: Bounds): Promise<void> {
    const { endpoints, surroundings } = this;
    if (endpoints.all.length === 1) return;
    const send = ask({ path, isUntimed: true });
    const probe = { repetition: "read", shape: isObject, send } as const;
    let responsive: string | null = null;
    for (const endpoint of endpoints.inTurn) {
      // The call itself must keep enough time for one try.
      if (bounds.endsAtMs - surroundings.nowMs() < 2 * TRY_MS_MIN) break;
      const tried = course.tryAt(endpoint, this.proxyOf(endpoint));
      const result = await this.attempt(probe, tried, bounds);
      if (!isClientError(result)) return endpoints.moveTo(endpoint);
      if (result.code === "aborted") return;
      if (result.code === "wrong_cluster") {
        const unsent = fault(result.code, tried, { ...NOT_SENT, detail: result.facts.detail });
        course.goesOnAfter(unsent);
        throw course.conclusion(unsent);
      }
      if (!WITHOUT_NODE.has(result.code)) responsive ??= endpoint;
      endpoints.leave(endpoint);
    }
    if (responsive !== null) endpoints.moveTo(responsive);
  }

  /** A caller whose own deadline is shorter than one try must not stay with a node that hangs. */
  private wasAbortedAsSlow({ code }: ClientError, sentAtMs: number, { signal }: Bounds): boolean {
    if (code !== "aborted") return false;
    const isSlow = this.surroundings.nowMs() - sentAtMs >= TRY_MS_MIN;
    return isSlow || signal?.reason?.name === "TimeoutError";
  }

  private async attempt<Data>(
    call: Call<Data>,
    tried: Tried,
    bounds: Bounds,
  ): Promise<Answer<Data> | ClientError> {
    const { cluster, surroundings } = this;
    const { endpoint } = tried;
    const { endsAtMs, signal } = bounds;
    if (signal?.aborted) return aborted(tried, false);
    const leftMs = Math.max(1, endsAtMs - surroundings.nowMs());
    const patienceMs = call.isLong ? leftMs : this.patienceMs(leftMs);
    const hangUp = new AbortController();
    const takeBack = this.after(patienceMs, bounds, () => hangUp.abort());
    const ends = signal === undefined ? [hangUp.signal] : [signal, hangUp.signal];
    const exchange = new Exchange({
      cluster,
      fetch: surroundings.fetch,
      isOnce: call.repetition === "once",
      isRead: call.repetition === "read",
      pageOrigin: surroundings.pageOrigin ?? null,
      readJson: (json) => this.readJson(json),
      signal: AbortSignal.any(ends),
    });
    const faultOf = (thrown: unknown): ClientError => {
      if (signal?.aborted) return aborted(tried, exchange.isSent);
      if (hangUp.signal.aborted) return noAnswer(tried, `nothing for ${Math.round(patienceMs)} ms`);
      if (exchange.isSent) return faultOfThrown(thrown, tried);
      return refused(
        `the request cannot be sent: ${thrown instanceof Error ? thrown.message : thrown}`,
      );
    };
    try {
      const reply = await call.send({ endpoint, exchange, timeout: toldTimeout(patienceMs) });
      const failed = faultOfReply(reply, call.shape, tried);
      if (failed?.code === "unexpected_answer") return failed;
      const otherCluster = cluster.meet(reply.response, endpoint);
      if (otherCluster !== null) {
        this.endpoints.leave(endpoint);
        return wrongCluster(tried, otherCluster, failed);
      }
      return failed ?? { data: reply.data as Data, response: reply.response };
    } catch (thrown) {
      return faultOf(thrown);
    } finally {
      takeBack();
    }
  }

  /** For one try: not all that is left, while there is another endpoint that may do better. */
  private patienceMs(leftMs: number): number {
    const isAlone = this.endpoints.all.length === 1;
    const shareMs = isAlone ? leftMs : Math.max(Math.min(leftMs, TRY_MS_MIN), leftMs / 2);
    return Math.min(shareMs, this.limits.tryTimeoutMs);
  }

  /**
   * Lets the cluster come to itself once every endpoint has failed, longer each time and by chance,
   * so that clients do not come back all at once. False where no time is left for another try.
   */
  private async rest(course: Course, failed: ClientError, bounds: Bounds): Promise<boolean> {
    const { endpoints, limits, surroundings } = this;
    const rounds = course.failures / endpoints.all.length;
    const askedMs = failed.code === "overloaded" ? failed.facts.retryAfterMs : 0;
    const capMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** Math.floor(rounds - 1));
    const isDue = Number.isInteger(rounds) || askedMs > 0;
    const delayMs = isDue ? askedMs + capMs * surroundings.random() : 0;
    const endsAtMs = course.isNobodyThere
      ? Math.min(bounds.endsAtMs, bounds.startedAtMs + limits.unreachableTimeoutMs)
      : bounds.endsAtMs;
    if (surroundings.nowMs() + delayMs + TRY_MS_MIN > endsAtMs) return false;
    const after = (restMs: number, end: () => void) => this.after(restMs, bounds, end);
    if (delayMs > 0) await pause({ ...surroundings, after }, delayMs, bounds.signal);
    return true;
  }

  /**
   * Runs `callback` after `delayMs`. If the program was stopped meanwhile, as on a laptop that
   * sleeps, its timers fire before it has read what has come: it gets a moment for that, and the
   * call gets the time back.
   */
  private after(delayMs: number, bounds: Bounds, callback: () => void): () => void {
    const { surroundings } = this;
    const dueAtMs = surroundings.nowMs() + delayMs;
    let takeBack = surroundings.after(delayMs, () => {
      const stoppedMs = surroundings.nowMs() - dueAtMs;
      if (stoppedMs < STOPPED_MS_MIN) {
        callback();
        return;
      }
      bounds.endsAtMs = Math.min(bounds.endsAtMs + stoppedMs, bounds.endsAtMsMax);
      takeBack = surroundings.after(READ_MS, callback);
    });
    return () => takeBack();
  }
}

/** The caller's own signal. A write that may have left by then has an unknown outcome. */
function aborted(tried: Tried, isSent: boolean): ClientError {
  const outcome = isSent ? "unknown" : "not_applied";
  const detail = "the caller ended the call";
  return fault("aborted", tried, { detail, outcome, retryable: false });
}

/** `failed` is what the node itself said, if it refused. */
function wrongCluster(tried: Tried, detail: string, failed: ClientError | null): ClientError {
  const outcome = failed?.facts.outcome ?? "unknown";
  return fault("wrong_cluster", tried, { detail, outcome, retryable: false });
}

/** What is left for the node of a try, in the API's words. */
function toldTimeout(patienceMs: number): string {
  const marginMs = Math.min(patienceMs / 2, Math.max(MARGIN_MS_MIN, patienceMs / 10));
  return `${Math.max(1, Math.min(TOLD_TIMEOUT_MS_MAX, Math.floor(patienceMs - marginMs)))}ms`;
}

function assertTimeout(timeoutMs: number): number {
  if (timeoutMs >= 1 && timeoutMs <= TIMEOUT_MS_MAX) return timeoutMs;
  throw new RangeError(`a timeout must be from 1 to ${TIMEOUT_MS_MAX} ms, not ${timeoutMs}`);
}
