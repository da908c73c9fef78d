/**
 * Applies backpressure: it bounds the requests that a client has in flight, and queues the rest.
 *
 * 1. `add` puts an attempt in a lane. Each kind of call, such as writes, stale reads or renewals,
 *    has its own FIFO lane, so that a flood of one kind does not delay the others.
 * 2. `flush` runs once the program has made its concurrent calls. While there is capacity, it calls
 *    `sendNext` of `Batches`, which builds a request with `peek`, `take` and `track`.
 * 3. Any remaining attempts wait. The end of a request causes the next flush.
 * 4. A waiting attempt is dropped when it is aborted, or when a periodic sweep finds it expired.
 *
 * An attempt gets its endpoint and its timeout only when it leaves the queue, so waiting never
 * looks like a failure of a node.
 */
import { type AttemptResult, afterRunning, type PlannedAttempt } from "../http/attempts";
import type { Call, Deadline } from "../http/call";
import type { ClientRuntime } from "../http/runtime";
import { onAbort } from "../http/signals";
import { CALLS_IN_FLIGHT_MAX, REQUESTS_MAX, REQUESTS_MAX_IN_BROWSER } from "../model/limits";

/**
 * A call that has waited is sent only with this much time left, or half of its timeout. An attempt
 * that is cut off would add load, and turn `not_applied` into an unknown outcome.
 */
const REMAINING_MS_MIN = 1_000;
/** The bounds of the interval at which deadlines are checked. The upper one detects suspensions. */
const SWEEP_MS_MIN = 20;
const SWEEP_MS_MAX = 1_000;

/** An attempt that has no endpoint yet. */
export interface UnplannedAttempt<Data = unknown> {
  readonly call: Call<Data>;
  readonly deadline: Deadline;
  /** Retries have lanes of their own, so that they do not wait behind newer calls. */
  readonly isRetry: boolean;
  /** Chooses the endpoint and the timeout. The last result is the one that was used. */
  plan(hasWaited: boolean): Pick<PlannedAttempt, "attemptMs" | "tried">;
}

export interface QueuedAttempt {
  readonly attempt: UnplannedAttempt;
  /** The result is null if the call was aborted or ran out of time before it was sent. */
  readonly settle: (result: AttemptResult | null) => void;
  /** Whether it may share a request with other attempts. */
  readonly mayShare: boolean;
  /** Whether it was sent or dropped. */
  hasLeft: boolean;
  /** Removes its abort listener. It is null unless the attempt has had to wait. */
  stopWaiting: (() => void) | null;
}

/** Whether the attempt has stayed in the queue after a flush, for lack of capacity. */
export const hasWaited = (queued: QueuedAttempt): boolean => queued.stopWaiting !== null;

export class Lane {
  /** Those before `head` have left, and so have any others with `hasLeft`. */
  items: QueuedAttempt[] = [];
  head = 0;
  /** How many of its requests are in flight. */
  requests = 0;

  constructor(
    readonly name: string,
    readonly isRenewal: boolean,
  ) {}

  get size(): number {
    return this.items.length - this.head;
  }
}

export class AttemptQueue {
  private readonly lanes = new Map<string, Lane>();
  /** The attempts that were added since the last flush. */
  private arrived: QueuedAttempt[] = [];
  private readonly requestsMax: number;
  private requestsInFlight = 0;
  private callsInFlight = 0;
  private waitingCount = 0;
  private isFlushScheduled = false;
  private sweep: { readonly atMs: number; readonly cancel: () => void } | null = null;

  /** `sendNext` takes at least the attempt that `peek` returns, and `track`s its request. */
  constructor(
    private readonly runtime: ClientRuntime,
    private readonly sendNext: (lane: Lane) => void,
  ) {
    this.requestsMax = runtime.pageOrigin ? REQUESTS_MAX_IN_BROWSER : REQUESTS_MAX;
  }

  /** Whether a request can be sent in addition to the one that `sendNext` is building. */
  get hasSpareRequest(): boolean {
    return this.requestsInFlight + 1 < this.requestsMax;
  }

  /** Queues an attempt. One that cannot share a request is sent at once if nothing is ahead. */
  add(attempt: UnplannedAttempt, mayShare: boolean, settle: QueuedAttempt["settle"]): void {
    const kind = attempt.call.batched?.lane ?? attempt.call.lane ?? "other";
    const name = attempt.isRetry ? `${kind} retry` : kind;
    let lane = this.lanes.get(name);
    if (lane === undefined) {
      lane = new Lane(name, kind === "renewal");
      this.lanes.set(name, lane);
    }
    const queued = { attempt, settle, mayShare, hasLeft: false, stopWaiting: null };
    lane.items.push(queued);
    if (!mayShare && lane.size === 1 && this.hasCapacity(lane)) {
      this.sendNext(lane);
      return;
    }
    this.arrived.push(queued);
    this.scheduleFlush();
  }

  /** Returns the first attempt that is still worth sending, and drops those before it. */
  peek(lane: Lane): QueuedAttempt | undefined {
    for (let next = lane.items[lane.head]; next !== undefined; next = lane.items[++lane.head]) {
      if (next.hasLeft) continue;
      const { deadline } = next.attempt;
      const isLate = hasWaited(next) && this.isTooLate(deadline);
      if (!isLate && !deadline.signal?.aborted) return next;
      this.drop(next);
    }
    lane.items.length = 0;
    lane.head = 0;
    return undefined;
  }

  /** Removes the attempt that `peek` has returned. */
  take(lane: Lane, queued: QueuedAttempt): void {
    this.leave(queued);
    lane.head++;
    // The array is copied only once half of it has left, so the average cost is constant.
    if (2 * lane.head < lane.items.length) return;
    lane.items = lane.items.slice(lane.head);
    lane.head = 0;
  }

  /** Counts a request with `calls` calls as in flight. Returns a function to call at its end. */
  track(lane: Lane, calls: number): () => void {
    lane.requests++;
    this.requestsInFlight++;
    this.callsInFlight += calls;
    return () => {
      lane.requests--;
      this.requestsInFlight--;
      this.callsInFlight -= calls;
      if (lane.requests === 0 && lane.size === 0) this.lanes.delete(lane.name);
      if (this.waitingCount > 0) this.scheduleFlush();
    };
  }

  /** Every lane can have one request, and renewals do not wait for any other lane. */
  private hasCapacity({ isRenewal, requests }: Lane): boolean {
    if (isRenewal) return requests < this.requestsMax;
    return (
      requests === 0 ||
      (this.requestsInFlight < this.requestsMax && this.callsInFlight < CALLS_IN_FLIGHT_MAX)
    );
  }

  /**
   * An idle client sends in a microtask, so a lone call is not delayed. A busy one waits for the
   * end of the turn, to include the calls that other events cause, such as a server's requests.
   */
  private scheduleFlush(): void {
    if (this.isFlushScheduled) return;
    this.isFlushScheduled = true;
    const { defer } = this.runtime;
    const flush = () => this.flush();
    if (this.requestsInFlight > 0 && defer !== undefined) defer(flush);
    else void Promise.resolve().then(flush);
  }

  private flush(): void {
    this.isFlushScheduled = false;
    const arrived = this.arrived.splice(0);
    for (let lane = this.nextLane(); lane !== null; lane = this.nextLane()) this.sendNext(lane);
    for (const queued of arrived) if (!queued.hasLeft) this.startWaiting(queued);
  }

  /** Returns the lane with the fewest requests among those that can send one. */
  private nextLane(): Lane | null {
    let next: Lane | null = null;
    for (const lane of this.lanes.values()) {
      if (next !== null && next.requests <= lane.requests) continue;
      if (lane.size > 0 && this.hasCapacity(lane)) next = lane;
    }
    return next;
  }

  private startWaiting(queued: QueuedAttempt): void {
    const { deadline } = queued.attempt;
    if (deadline.signal?.aborted) {
      this.drop(queued);
      return;
    }
    this.waitingCount++;
    queued.stopWaiting = onAbort(this.runtime, deadline.signal, () => this.drop(queued));
    this.scheduleSweep(deadline.endsAtMs);
  }

  private isTooLate({ endsAtMs, startedAtMs }: Deadline): boolean {
    const neededMs = Math.min(REMAINING_MS_MIN, (endsAtMs - startedAtMs) / 2);
    return endsAtMs - this.runtime.nowMs() < neededMs;
  }

  private drop(queued: QueuedAttempt): void {
    this.leave(queued);
    queued.settle(null);
  }

  private leave(queued: QueuedAttempt): void {
    queued.hasLeft = true;
    if (queued.stopWaiting === null) return;
    queued.stopWaiting();
    if (--this.waitingCount > 0) return;
    this.sweep?.cancel();
    this.sweep = null;
  }

  /** Ensures that `dropExpired` runs by about `dueAtMs`. One timer serves all waiting attempts. */
  private scheduleSweep(dueAtMs: number): void {
    if (this.sweep !== null && this.sweep.atMs <= dueAtMs + SWEEP_MS_MIN) return;
    this.sweep?.cancel();
    const nowMs = this.runtime.nowMs();
    const delayMs = Math.min(Math.max(dueAtMs - nowMs, SWEEP_MS_MIN), SWEEP_MS_MAX);
    const cancel = afterRunning(this.runtime, delayMs, this.deadlines(), () => this.dropExpired());
    this.sweep = { atMs: nowMs + delayMs, cancel };
  }

  private *deadlines(): Generator<Deadline> {
    for (const { items } of this.lanes.values()) {
      for (const { attempt, hasLeft } of items) if (!hasLeft) yield attempt.deadline;
    }
  }

  private dropExpired(): void {
    this.sweep = null;
    const nowMs = this.runtime.nowMs();
    let dueAtMs = Number.POSITIVE_INFINITY;
    for (const lane of this.lanes.values()) {
      lane.items = lane.items.filter((queued) => {
        const { endsAtMs } = queued.attempt.deadline;
        if (!queued.hasLeft && endsAtMs <= nowMs) this.drop(queued);
        if (!queued.hasLeft) dueAtMs = Math.min(dueAtMs, endsAtMs);
        return !queued.hasLeft;
      });
      lane.head = 0;
    }
    if (this.waitingCount > 0) this.scheduleSweep(dueAtMs);
  }
}
