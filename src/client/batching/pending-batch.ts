/**
 * The attempts of one batch, whether a request or a stream carries it. Each keeps its own timeout,
 * signal and result, and is settled as soon as its outcome arrives.
 */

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
import { errorFromReply } from "../http/error-mapping";
import { UnexpectedServerError } from "../http/exchange";
import { onAbort } from "../http/signals";
import type { ResponseHead } from "../http/transport";
import { isObject } from "../model/checks";
import type { QueuedAttempt } from "./attempt-queue";

export const JSON_LINES = "application/x-ndjson";

/** An attempt that has left the queue for a batch. */
export interface BatchedAttempt extends PlannedAttempt {
  readonly settle: (result: AttemptResult) => void;
  /** The encoded fields of its operation. */
  readonly fields: string;
  /** Used to queue the call again if the node has not run it. */
  readonly queued: QueuedAttempt;
}

/** All entries have the same endpoint and retry policy. */
export type BatchEntries = readonly [BatchedAttempt, ...BatchedAttempt[]];

export class PendingBatch {
  /** Describes the mismatch if the response is from another cluster. */
  otherCluster: string | null = null;
  hasOutcome = false;
  /** The attempts by position. One that has its result is replaced by null. */
  private readonly pending: (BatchedAttempt | null)[];
  private pendingCount: number;
  private readonly cleanups: (() => void)[] = [];

  constructor(
    private readonly attempts: Attempts,
    private readonly entries: BatchEntries,
  ) {
    this.pending = [...entries];
    this.pendingCount = entries.length;
  }

  get isSettled(): boolean {
    return this.pendingCount === 0;
  }

  /** Returns the lines. Those with the timeout of their request or stream do not repeat it. */
  encode(sharedTimeout: string): string {
    let [body, lastMs, end] = ["", Number.NaN, ""];
    for (const { attemptMs, fields } of this.entries) {
      if (attemptMs !== lastMs) {
        lastMs = attemptMs;
        const timeout = serverTimeout(lastMs);
        end = timeout === sharedTimeout ? "}\n" : `,"timeout":"${timeout}"}\n`;
      }
      body += `{${fields}${end}`;
    }
    return body;
  }

  /**
   * Fails each attempt at its timeout or when its signal aborts, and then calls `onGivenUp`.
   * Attempts with the same timeout share a timer. Usually that is all of them.
   */
  watch(onGivenUp: (hasTimedOut: boolean) => void): void {
    const { runtime } = this.attempts;
    const giveUp = (positions: readonly number[], hasTimedOut: boolean) => () => {
      const attempts = positions.flatMap((position) => this.take(position) ?? []);
      for (const attempt of attempts) {
        attempt.settle(hasTimedOut ? timedOutError(attempt) : abortedError(attempt.tried, true));
      }
      if (attempts.length > 0) onGivenUp(hasTimedOut);
    };
    for (const [delayMs, group] of this.groupBy(({ attemptMs }) => Math.ceil(attemptMs))) {
      const deadlines = this.deadlinesAt(group);
      this.cleanups.push(afterRunning(runtime, delayMs, deadlines, giveUp(group, true)));
    }
    for (const [signal, group] of this.groupBy(({ deadline }) => deadline.signal)) {
      this.cleanups.push(onAbort(runtime, signal, giveUp(group, false)));
    }
  }

  stopWatching(): void {
    for (const cleanup of this.cleanups) cleanup();
  }

  /** Ignores an outcome whose attempt has its result already. */
  receive(position: number, outcome: Outcome): void {
    const attempt = this.take(position);
    if (attempt === null) return;
    const { body } = outcome.facts;
    this.hasOutcome = true;
    this.settle(attempt, { data: body, error: body, response: outcome });
  }

  settle({ call, settle, tried }: BatchedAttempt, reply: Reply): void {
    const failure = errorFromReply(reply, call.shape, tried);
    if (this.otherCluster !== null) settle(wrongCluster(tried, this.otherCluster, failure));
    else settle(failure ?? { data: reply.data, response: reply.response });
  }

  /** The caller must settle the attempts that this returns, or send them again. */
  takePending(): readonly BatchedAttempt[] {
    const attempts = this.pending.filter((attempt) => attempt !== null);
    this.pending.fill(null);
    this.pendingCount = 0;
    return attempts;
  }

  /** Returns null if the attempt has its result already. Otherwise it is like `takePending`. */
  take(position: number): BatchedAttempt | null {
    const attempt = this.pending[position] ?? null;
    if (attempt === null) return null;
    this.pending[position] = null;
    this.pendingCount--;
    return attempt;
  }

  private *deadlinesAt(positions: readonly number[]): Generator<Deadline> {
    for (const position of positions) {
      const attempt = this.pending[position];
      if (attempt) yield attempt.deadline;
    }
  }

  /** Groups the positions of the attempts, and leaves out those without a key. */
  private groupBy<Key>(keyOf: (attempt: BatchedAttempt) => Key | undefined): Map<Key, number[]> {
    const groups = new Map<Key, number[]>();
    this.entries.forEach((attempt, position) => {
      const key = keyOf(attempt);
      if (key === undefined) return;
      const group = groups.get(key);
      if (group === undefined) groups.set(key, [position]);
      else group.push(position);
    });
    return groups;
  }
}

/** Throws an `UnexpectedServerError` unless `facts` is the parsed line of an outcome. */
export function parseOutcome(facts: unknown): Outcome {
  if (isObject(facts) && typeof facts.position === "number" && typeof facts.status === "number") {
    return new Outcome(facts.position, facts.status, facts);
  }
  throw new UnexpectedServerError(`200 with unexpected ${JSON_LINES} content`, 200);
}

/** Presents an outcome's fields as the headers that the operation's own route would send. */
class Outcome implements ResponseHead {
  readonly ok: boolean;
  readonly headers = this;

  constructor(
    readonly position: number,
    readonly status: number,
    readonly facts: Readonly<Record<string, unknown>>,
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

/** Returns a function that takes the pieces of a text, and calls `onLine` for each whole line. */
export function lineSplitter(onLine: (line: string) => void): (text: string) => void {
  let rest = "";
  return (text) => {
    let start = 0;
    for (let end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n", start)) {
      onLine(rest + text.slice(start, end));
      rest = "";
      start = end + 1;
    }
    rest += text.slice(start);
  };
}
