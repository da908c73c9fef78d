/**
 * Keeps the last hour of a node's load, and its last slow requests, in bounded memory. An interval
 * is the difference between two readings of the counters, so a fast request costs nothing here.
 */
import type { Clock } from "../actors/runtime/clock";
import type { Phases, TimingWatch } from "../actors/runtime/machine-watch";
import type { JsonFields } from "./machine-tracker";
import { percentiles, RequestCounter, type RequestCounters, slowestMs } from "./requests";

/** An interval ends with the first sample after this time, so a pause makes it longer. */
export const LOAD_INTERVAL_MS = 5_000;
export const LOAD_KEPT_MS = 3_600_000;
export const SLOW_REQUESTS_MAX = 256;

type Tally = ReturnType<RequestCounter["read"]>;

interface Reading {
  readonly nowMs: number;
  readonly commitIndex: number;
  readonly writes: Tally;
  readonly reads: Tally;
  readonly syncs: Tally;
}

interface Times {
  readonly monotonic_ms: number;
  readonly wall_ms: number;
}

/** The slowest request of one kind in an interval, and the number of slow ones. */
interface SlowRequests {
  slowest: Times & Pick<Phases, "total_ms"> & JsonFields;
  count: number;
}

export class LoadHistory implements TimingWatch {
  readonly #syncs = new RequestCounter();
  readonly #intervals: Array<Times & JsonFields> = [];
  readonly #slow: SlowRequests[] = [];
  /** The items of `#slow` that belong to the open interval, by kind. */
  readonly #openSlow = new Map<string, SlowRequests>();
  #slowTotal = 0;
  /** The start of the open interval, or null before the first sample. */
  #start: Reading | null = null;

  constructor(
    private readonly clock: Pick<Clock, "nowMs" | "wallMs">,
    private readonly requests: RequestCounters,
  ) {}

  onSynced(seconds: number): void {
    this.#syncs.observe(seconds, null);
  }

  onSlowRequest(kind: "read" | "write", result: string, phases: Phases): void {
    this.#slowTotal += 1;
    const request = { ...this.#times(), kind, result, ...phases };
    const open = this.#openSlow.get(kind);
    if (open !== undefined) {
      open.count += 1;
      if (phases.total_ms > open.slowest.total_ms) open.slowest = request;
      return;
    }
    const first = { slowest: request, count: 1 };
    this.#openSlow.set(kind, first);
    if (this.#slow.push(first) > SLOW_REQUESTS_MAX) this.#slow.shift();
  }

  /** Closes the open interval if it is due. Call it several times per interval. */
  sample(commitIndex: number): void {
    const start = this.#start;
    if (start !== null && this.clock.nowMs() - start.nowMs < LOAD_INTERVAL_MS) return;
    const end = this.#read(commitIndex);
    this.#start = end;
    if (start === null) return;
    this.#openSlow.clear();
    this.#intervals.push(this.#between(start, end));
    const oldestMs = end.nowMs - LOAD_KEPT_MS;
    const firstKept = this.#intervals.findIndex(({ monotonic_ms: endMs }) => endMs > oldestMs);
    this.#intervals.splice(0, firstKept);
  }

  /** Returns the intervals, including the open one, and the slow requests, oldest first. */
  describe(commitIndex: number): JsonFields {
    const start = this.#start;
    const now = this.#read(commitIndex);
    const open = start !== null && now.nowMs - start.nowMs >= 1 ? [this.#between(start, now)] : [];
    const slow = this.#slow.map(({ count, slowest }) => ({ ...slowest, count }));
    return {
      ...this.#times(),
      intervals: [...this.#intervals, ...open],
      slow_requests: slow.sort((one, other) => one.monotonic_ms - other.monotonic_ms),
      slow_requests_total: this.#slowTotal,
    };
  }

  #times(): Times {
    return { monotonic_ms: Math.round(this.clock.nowMs()), wall_ms: this.clock.wallMs() };
  }

  #read(commitIndex: number): Reading {
    return {
      nowMs: this.clock.nowMs(),
      commitIndex,
      writes: this.requests.writes.read(),
      reads: this.requests.reads.read(),
      syncs: this.#syncs.read(),
    };
  }

  #between(start: Reading, end: Reading): Times & JsonFields {
    return {
      ...this.#times(),
      interval_ms: Math.round(end.nowMs - start.nowMs),
      entries: end.commitIndex - start.commitIndex,
      writes: requestsBetween(start.writes, end.writes),
      reads: requestsBetween(start.reads, end.reads),
      syncs: durationsBetween(start.syncs, end.syncs),
    };
  }
}

const durationsBetween = (start: Tally, end: Tally): JsonFields => ({
  total: end.total - start.total,
  ...percentiles(start.latencies, end.latencies),
  max_ms: slowestMs(start.latencies, end.latencies),
});

function requestsBetween(start: Tally, end: Tally): JsonFields {
  const errors = [...end.failures]
    .map(([code, count]) => [code, count - (start.failures.get(code) ?? 0)] as const)
    .filter(([, count]) => count > 0);
  return {
    ...durationsBetween(start, end),
    failed: errors.reduce((sum, [, count]) => sum + count, 0),
    errors: Object.fromEntries(errors),
  };
}
