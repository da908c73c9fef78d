/**
 * Gathers the attempts of one turn of the event loop into batches. This happens below the retry
 * loop of `Calls`, so a call fails over and is retried exactly as if it had been sent alone.
 */
import {
  type AttemptResult,
  type Attempts,
  abortedError,
  type PlannedAttempt,
} from "../http/attempts";
import { BATCH_LENGTH_MAX, BATCH_OPERATIONS_MAX, BATCH_RECHECK_MS } from "../model/limits";
import {
  type BatchEntry,
  BatchRequest,
  type BatchSupport,
  type PendingAttempt,
} from "./batch-request";

/** The room in a line for its braces and its timeout. */
const LINE_OVERHEAD = 24;

export class Batches {
  private queue: PendingAttempt[] = [];
  /** Requests of batchable calls that are under way. */
  private inFlight = 0;
  /** For endpoints that accept no batches, the time at which to try again. */
  private readonly recheckAtMs = new Map<string, number>();
  /** Endpoints that ran the last batch that they were sent. */
  private readonly supporting = new Set<string>();

  constructor(
    private readonly attempts: Attempts,
    /** If false, each call has a request of its own. */
    private readonly isGathering: boolean,
  ) {}

  /** Sends the attempt with the others of this turn, or alone if there are none. */
  send<Data>({ attemptMs, call, deadline, tried }: PlannedAttempt<Data>) {
    return new Promise<AttemptResult<Data>>((resolve) => {
      // A result has passed the check of `call.shape`.
      const settle = resolve as PendingAttempt["settle"];
      if (this.queue.push({ attemptMs, call, deadline, tried, settle }) === 1) this.scheduleFlush();
    });
  }

  /**
   * An idle client sends in a microtask, so a lone call is not delayed. A busy one waits for the
   * end of the turn, to include the calls that other events cause, such as a server's requests.
   */
  private scheduleFlush(): void {
    const { defer } = this.attempts.runtime;
    const flush = () => this.flush();
    if (this.inFlight > 0 && defer !== undefined) defer(flush);
    else void Promise.resolve().then(flush);
  }

  private flush(): void {
    const groups = new Map<string, PendingAttempt[]>();
    for (const attempt of this.queue.splice(0)) {
      const { call, deadline, tried } = attempt;
      if (deadline.signal?.aborted) {
        attempt.settle(abortedError(tried, false));
        continue;
      }
      const name = `${call.batched?.lane} ${tried.endpoint}`;
      const group = groups.get(name);
      if (!this.isGathering) this.sendGroup([attempt]);
      else if (group === undefined) groups.set(name, [attempt]);
      else group.push(attempt);
    }
    for (const group of groups.values()) this.sendGroup(group);
  }

  /** Sends attempts of one lane to one endpoint, in as few requests as the limits allow. */
  private sendGroup(group: readonly PendingAttempt[]): void {
    const isWanted = group.length > 1 || group[0]?.call.batched?.avoidsUrl === true;
    const isBatched = isWanted && this.acceptsBatches(group[0]?.tried.endpoint ?? "");
    let entries: BatchEntry[] = [];
    let length = 0;
    for (const attempt of group) {
      const fields = isBatched ? (attempt.call.batched?.encode() ?? null) : null;
      if (fields === null) {
        this.sendAlone(attempt);
        continue;
      }
      const lineLength = fields.length + LINE_OVERHEAD;
      if (entries.length === BATCH_OPERATIONS_MAX || length + lineLength > BATCH_LENGTH_MAX) {
        this.sendBatch(entries);
        entries = [];
        length = 0;
      }
      entries.push({ attempt, fields });
      length += lineLength;
    }
    this.sendBatch(entries);
  }

  private sendBatch([first, ...others]: readonly BatchEntry[]): void {
    if (first === undefined) return;
    if (others.length === 0 && !first.attempt.call.batched?.avoidsUrl) {
      this.sendAlone(first.attempt);
      return;
    }
    const request = new BatchRequest(this.attempts, [first, ...others], {
      onSupport: (support) => this.recordSupport(first.attempt.tried.endpoint, support),
      sendAlone: (attempt) => this.resendAlone(attempt),
    });
    this.inFlight += 1;
    void request.send().then(() => {
      this.inFlight -= 1;
    });
  }

  private sendAlone(attempt: PendingAttempt): void {
    this.inFlight += 1;
    void this.attempts.send(attempt).then((result) => {
      this.inFlight -= 1;
      attempt.settle(result);
    });
  }

  /** The refused batch has used some of the call's time. */
  private resendAlone(attempt: PendingAttempt): void {
    const remainingMs = Math.max(1, attempt.deadline.endsAtMs - this.attempts.runtime.nowMs());
    this.sendAlone({ ...attempt, attemptMs: Math.min(attempt.attemptMs, remainingMs) });
  }

  private acceptsBatches(endpoint: string): boolean {
    const recheckAtMs = this.recheckAtMs.get(endpoint);
    return recheckAtMs === undefined || this.attempts.runtime.nowMs() >= recheckAtMs;
  }

  /** Silence counts against an endpoint unless it ran the batch before. */
  private recordSupport(endpoint: string, support: BatchSupport): void {
    if (support === "unknown") return;
    if (support === "supported") {
      this.supporting.add(endpoint);
      this.recheckAtMs.delete(endpoint);
      return;
    }
    const wasSupporting = this.supporting.delete(endpoint);
    if (support === "silent" && wasSupporting) return;
    this.recheckAtMs.set(endpoint, this.attempts.runtime.nowMs() + BATCH_RECHECK_MS);
  }
}
