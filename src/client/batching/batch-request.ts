/**
 * One `POST /v1/batch`. The attempts in it share a request, but each keeps its own timeout, signal
 * and result, and is settled as soon as its outcome arrives.
 */

import { web } from "../../base/web-globals";
import {
  type AttemptResult,
  type Attempts,
  abortedError,
  afterRunning,
  type PlannedAttempt,
  serverTimeout,
  timedOutError,
  wrongCluster,
} from "../http/attempts";
import type { Deadline, Reply } from "../http/call";
import type { Evidence } from "../http/endpoint-support";
import { errorFromException, errorFromReply, noResponseError } from "../http/error-mapping";
import { UnexpectedServerError } from "../http/exchange";
import { readErrorBody } from "../http/requests";
import { onAbort } from "../http/signals";
import type { HttpResponse, ResponseHead } from "../http/transport";
import { isObject } from "../model/checks";

const JSON_LINES = "application/x-ndjson";

/** An attempt whose call waits for its result. */
export interface PendingAttempt extends PlannedAttempt {
  readonly settle: (result: AttemptResult) => void;
}

/** An attempt with the fields of its operation. */
export interface BatchEntry {
  readonly attempt: PendingAttempt;
  readonly fields: string;
}

export interface BatchListener {
  /** Called before the attempts are settled, so that their retries can take it into account. */
  onEvidence(evidence: Evidence): void;
  /** Called for each attempt that was not run because the endpoint has no such route. */
  sendAlone(attempt: PendingAttempt): void;
}

/** These statuses mean that the request was turned away because of its route, type or size. */
const isRouteRefused = (status: number): boolean =>
  status === 404 || status === 405 || status === 413 || status === 501;

/** A proxy may also turn away an unknown route with a redirect or another client error. */
const isRefusedByProxy = (status: number): boolean =>
  isRouteRefused(status) || (status >= 300 && status < 408) || status === 415;

export class BatchRequest {
  /** The attempts by position. One that has its result is replaced by null. */
  private readonly pending: (PendingAttempt | null)[];
  private pendingCount: number;
  private readonly aborter = new AbortController();
  private readonly cleanups: (() => void)[] = [];
  /** Describes the mismatch if the response is from another cluster. */
  private otherCluster: string | null = null;

  /** All entries have the same endpoint and retry policy. */
  constructor(
    private readonly attempts: Attempts,
    private readonly entries: readonly [BatchEntry, ...BatchEntry[]],
    private readonly listener: BatchListener,
  ) {
    this.pending = entries.map(({ attempt }) => attempt);
    this.pendingCount = entries.length;
  }

  /** Resolves when every attempt is settled or handed back. It never rejects. */
  async send(): Promise<void> {
    const [{ attempt: first }] = this.entries;
    const { endpoint } = first.tried;
    // The node must receive the whole batch within this time, so a short one would fail them all.
    const batchMs = Math.max(...this.entries.map(({ attempt }) => attempt.attemptMs));
    const url = `${endpoint}/v1/batch?timeout=${serverTimeout(batchMs)}`;
    const headers = { "content-type": JSON_LINES };
    this.startTimers();
    this.listenToSignals();
    try {
      const exchange = this.attempts.createExchange(endpoint, first.call, this.aborter.signal);
      const init = { method: "POST", headers, body: this.encode(batchMs) };
      const response = await exchange.send(
        url,
        { ...init, isSafe: first.tried.isRead },
        JSON_LINES,
      );
      if (response.ok) await this.readOutcomes(response, endpoint);
      else await this.readRefusal(response, endpoint);
    } catch (thrown) {
      this.fail(thrown);
      this.aborter.abort();
    } finally {
      for (const cleanup of this.cleanups) cleanup();
    }
  }

  private encode(batchMs: number): string {
    const batchTimeout = serverTimeout(batchMs);
    let body = "";
    for (const { attempt, fields } of this.entries) {
      const { attemptMs } = attempt;
      const timeout = attemptMs === batchMs ? batchTimeout : serverTimeout(attemptMs);
      body += timeout === batchTimeout ? `{${fields}}\n` : `{${fields},"timeout":"${timeout}"}\n`;
    }
    return body;
  }

  /** Attempts with the same timeout share a timer. Usually that is all of them. */
  private startTimers(): void {
    for (const [delayMs, group] of this.groupBy(({ attemptMs }) => Math.ceil(attemptMs))) {
      const deadlines = this.deadlinesAt(group);
      const onTimeout = () => {
        this.giveUp(group, timedOutError);
        if (this.pendingCount === 0) this.listener.onEvidence("timedOut");
      };
      this.cleanups.push(afterRunning(this.attempts.runtime, delayMs, deadlines, onTimeout));
    }
  }

  private *deadlinesAt(positions: readonly number[]): Generator<Deadline> {
    for (const position of positions) {
      const attempt = this.pending[position];
      if (attempt) yield attempt.deadline;
    }
  }

  private listenToSignals(): void {
    const { runtime } = this.attempts;
    for (const [signal, group] of this.groupBy(({ deadline }) => deadline.signal)) {
      const abort = () => this.giveUp(group, ({ tried }) => abortedError(tried, true));
      this.cleanups.push(onAbort(runtime, signal, abort));
    }
  }

  /** Groups the positions of the attempts, and leaves out those without a key. */
  private groupBy<Key>(keyOf: (attempt: PendingAttempt) => Key | undefined): Map<Key, number[]> {
    const groups = new Map<Key, number[]>();
    this.entries.forEach(({ attempt }, position) => {
      const key = keyOf(attempt);
      if (key === undefined) return;
      const group = groups.get(key);
      if (group === undefined) groups.set(key, [position]);
      else group.push(position);
    });
    return groups;
  }

  /** Fails some attempts. The request is aborted once no attempt waits for it. */
  private giveUp(
    positions: readonly number[],
    errorOf: (attempt: PendingAttempt) => AttemptResult,
  ): void {
    for (const position of positions) {
      const attempt = this.take(position);
      attempt?.settle(errorOf(attempt));
    }
    if (this.pendingCount === 0) this.aborter.abort();
  }

  private async readOutcomes(response: HttpResponse, endpoint: string): Promise<void> {
    this.listener.onEvidence("works");
    this.otherCluster = this.attempts.cluster.checkResponse(response, endpoint);
    await readLines(response, (line) => this.receive(this.attempts.readJson(line)));
    for (const { settle, tried } of this.takePending()) {
      settle(noResponseError(tried, "the response ended before the outcome of this call"));
    }
  }

  private receive(outcome: unknown): void {
    const facts = isObject(outcome) ? outcome : NO_FIELDS;
    const { body, position, status } = facts;
    if (typeof position !== "number" || typeof status !== "number") {
      throw new UnexpectedServerError(`200 with unexpected ${JSON_LINES} content`, 200);
    }
    const attempt = this.take(position);
    if (attempt === null) return;
    const response = new OutcomeHead(status, facts);
    attempt.settle(this.resultOf(attempt, { data: body, error: body, response }));
  }

  /** Handles a response in which the node or a proxy refuses the whole batch. */
  private async readRefusal(response: HttpResponse, endpoint: string): Promise<void> {
    const reply = { data: null, error: await readErrorBody(response), response };
    const [{ attempt: first }] = this.entries;
    const isNode = errorFromReply(reply, isObject, first.tried)?.code !== "unexpected_answer";
    if ((isNode ? isRouteRefused : isRefusedByProxy)(response.status)) return this.handBack();
    this.listener.onEvidence("none");
    if (isNode) this.otherCluster = this.attempts.cluster.checkResponse(response, endpoint);
    for (const attempt of this.takePending()) attempt.settle(this.resultOf(attempt, reply));
  }

  private resultOf({ call, tried }: PendingAttempt, reply: Reply): AttemptResult {
    const failure = errorFromReply(reply, call.shape, tried);
    if (this.otherCluster !== null) return wrongCluster(tried, this.otherCluster, failure);
    return failure ?? { data: reply.data, response: reply.response };
  }

  private fail(thrown: unknown): void {
    if (thrown instanceof UnexpectedServerError) {
      if (isRefusedByProxy(thrown.status)) {
        this.handBack();
        return;
      }
      // A gateway's 5xx is temporary. A success of another type means that it alters responses.
      this.listener.onEvidence(thrown.status < 300 ? "refused" : "none");
    }
    for (const { settle, tried } of this.takePending()) {
      const error = errorFromException(thrown, tried);
      this.listener.onEvidence(error.code === "no_answer" ? "broken" : "none");
      settle(error);
    }
  }

  private handBack(): void {
    this.listener.onEvidence("refused");
    for (const attempt of this.takePending()) this.listener.sendAlone(attempt);
  }

  /** Returns null if the attempt has its result already. */
  private take(position: number): PendingAttempt | null {
    const attempt = this.pending[position] ?? null;
    if (attempt === null) return null;
    this.pending[position] = null;
    this.pendingCount--;
    return attempt;
  }

  private takePending(): readonly PendingAttempt[] {
    const attempts = this.pending.filter((attempt) => attempt !== null);
    this.pending.fill(null);
    this.pendingCount = 0;
    return attempts;
  }
}

const NO_FIELDS: Readonly<Record<string, unknown>> = {};

/** Presents an outcome's fields as the headers that the operation's own route would send. */
class OutcomeHead implements ResponseHead {
  readonly ok: boolean;
  readonly headers = this;

  constructor(
    readonly status: number,
    private readonly facts: Readonly<Record<string, unknown>>,
  ) {
    this.ok = status === 200;
  }

  get(name: string): string | null {
    const { retry_after_ms: retryAfterMs, staleness_ms: stalenessMs } = this.facts;
    if (name === "content-type") return JSON_LINES;
    if (name === "x-balsa-staleness-ms" && stalenessMs !== undefined) return `${stalenessMs}`;
    if (name === "retry-after" && typeof retryAfterMs === "number")
      return `${retryAfterMs / 1_000}`;
    return null;
  }
}

/** Calls `onLine` for each complete line as it arrives. */
async function readLines(response: HttpResponse, onLine: (line: string) => void): Promise<void> {
  let rest = "";
  const feed = (text: string) => {
    let start = 0;
    for (let end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n", start)) {
      onLine(rest + text.slice(start, end));
      rest = "";
      start = end + 1;
    }
    rest += text.slice(start);
  };
  // A body of known length was complete when it was sent, and text is cheaper than a stream.
  if (response.headers.get("content-length") !== null) return feed(await response.text());
  const reader = response.body?.getReader();
  const utf8 = new web.TextDecoder();
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
    feed(utf8.decode(part.value, { stream: true }));
  }
}
