/** Counts the requests of clients and how long they take, for rates and percentiles. */

import { counter, type Metric } from "../base/metric";
import type { RequestErrorCode } from "../model/errors";
import { RequestSeries, seriesMetrics } from "./request-series";

/** Errors that count as failures. The others are normal results or client mistakes. */
const FAILURES: ReadonlySet<string> = new Set<RequestErrorCode>([
  "overloaded",
  "internal",
  "not_enabled",
  "no_leader",
  "not_ready",
  "shutting_down",
  "outcome_unknown",
  "timeout",
  "out_of_space",
  "corrupt_alarm",
]);

/** Latency buckets from a microsecond to about a minute, four per power of two. */
const BUCKETS = 26 * 4;

export class RequestCounter {
  /** Number of completed requests. */
  total = 0;
  /** Number of requests that ended with one of `FAILURES`. */
  failed = 0;
  /** Latency histogram. */
  readonly #latencies = new Float64Array(BUCKETS);
  /** The failed requests by error code. */
  readonly #failures = new Map<string, number>();

  /** `failure` is one of `FAILURES`, or null. */
  observe(seconds: number, failure: string | null): void {
    this.total += 1;
    if (failure !== null) {
      this.failed += 1;
      this.#failures.set(failure, (this.#failures.get(failure) ?? 0) + 1);
    }
    const bucket = bucketIndex(seconds * 1e6);
    this.#latencies[bucket] = (this.#latencies[bucket] ?? 0) + 1;
  }

  failedWith(code: RequestErrorCode): number {
    return this.#failures.get(code) ?? 0;
  }

  /** Returns a copy of the counters, for comparison with a later reading. */
  read() {
    return {
      total: this.total,
      latencies: this.#latencies.slice(),
      failures: new Map(this.#failures),
    };
  }
}

export interface RequestCounters {
  readonly reads: RequestCounter;
  readonly writes: RequestCounter;
}

/** Counts the calls of the service, whichever front end made them. */
export class RequestMetrics implements RequestCounters {
  readonly reads = new RequestCounter();
  readonly writes = new RequestCounter();
  readonly #byKind = new Map<string, RequestSeries>();

  /** `rate` is null unless the call read or wrote keys. */
  count(kind: string, code: string, seconds: number, rate: keyof RequestCounters | null): void {
    let series = this.#byKind.get(kind);
    if (series === undefined) {
      series = new RequestSeries({ kind });
      this.#byKind.set(kind, series);
    }
    series.observe(code, seconds);
    if (rate !== null)
      this[rate].observe(seconds, code !== "ok" && FAILURES.has(code) ? code : null);
  }

  metrics(): readonly Metric[] {
    // These exist from the start, so that `rate` sees the first failure of an outage.
    const byAccess = (field: "total" | "failed") => [
      { labels: { access: "read" }, value: this.reads[field] },
      { labels: { access: "write" }, value: this.writes[field] },
    ];
    return [
      ...seriesMetrics([...this.#byKind.values()], {
        prefix: "balsa",
        resultLabel: "code",
        totalHelp:
          "Requests of all APIs. `kind` is, for example, `txn` for key writes, `range` for " +
          "reads, or `authenticate` for a rejected caller. `code` is `ok` or the error code.",
        durationHelp: "Request duration in the service layer.",
      }),
      counter(
        "balsa_key_requests_total",
        "Reads and writes of keys; `access` is `read` or `write`",
        byAccess("total"),
      ),
      counter(
        "balsa_key_request_failures_total",
        "Reads and writes of keys that the cluster could not serve",
        byAccess("failed"),
      ),
    ];
  }
}

/** Latency percentiles in ms between two readings. They are null if there were no requests. */
export function percentiles(before: Float64Array | undefined, after: Float64Array) {
  const counts = after.map((count, bucket) => count - (before?.[bucket] ?? count));
  const total = counts.reduce((sum, count) => sum + count, 0);
  const at = (part: number): number | null => {
    let left = part * total;
    const bucket = counts.findIndex((count) => {
      left -= count;
      return left <= 0;
    });
    return total === 0 ? null : bucketMs(bucket);
  };
  return { p50_ms: at(0.5), p90_ms: at(0.9), p99_ms: at(0.99) };
}

/** The highest latency in ms between two readings, or null if there were no requests. */
export function slowestMs(before: Float64Array, after: Float64Array): number | null {
  const bucket = after.findLastIndex((count, at) => count !== before[at]);
  return bucket < 0 ? null : bucketMs(bucket);
}

const bucketMs = (bucket: number): number => Number((bucketMidpoint(bucket) / 1e3).toPrecision(3));

/** The highest set bit selects the power of two, and the next two bits select its bucket. */
function bucketIndex(us: number): number {
  const whole = Math.max(4, Math.min(us, 2 ** 27 - 1)) | 0;
  const octave = 31 - Math.clz32(whole);
  return (octave - 2) * 4 + ((whole >> (octave - 2)) & 3);
}

/** Returns the midpoint of a bucket in microseconds. */
function bucketMidpoint(bucket: number): number {
  const octave = (bucket >> 2) + 2;
  return 2 ** octave * (1 + ((bucket & 3) + 0.5) / 4);
}
