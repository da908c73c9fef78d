/** A Prometheus counter and histogram of requests. */
import { renderMetricHeader } from "./metric-text";

/** Upper bounds of the histogram's buckets, in seconds. */
const BUCKETS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/** The requests that share one set of labels. */
export class RequestSeries {
  readonly byResult = new Map<string | number, number>();
  /** Not cumulative: each request is in the first bucket that fits it. */
  readonly buckets = BUCKETS.map(() => 0);
  secondsTotal = 0;
  count = 0;

  /** For example `method="GET",route="/get/:key"`. */
  constructor(readonly labels: string) {}

  observe(result: string | number, seconds: number): void {
    this.byResult.set(result, (this.byResult.get(result) ?? 0) + 1);
    this.count++;
    this.secondsTotal += seconds;
    let bucket = 0;
    while (seconds > (BUCKETS[bucket] ?? Number.POSITIVE_INFINITY)) bucket++;
    if (bucket < BUCKETS.length) this.buckets[bucket] = (this.buckets[bucket] ?? 0) + 1;
  }
}

interface SeriesNames {
  /** Precedes `_requests_total` and `_request_duration_seconds`. */
  readonly prefix: string;
  readonly resultLabel: string;
  readonly totalHelp: string;
  readonly durationHelp: string;
}

export function renderSeries(all: readonly RequestSeries[], names: SeriesNames): readonly string[] {
  const total = `${names.prefix}_requests_total`;
  const duration = `${names.prefix}_request_duration_seconds`;
  return [
    ...renderMetricHeader({ name: total, help: names.totalHelp, type: "counter" }),
    ...all.flatMap(({ byResult, labels }) =>
      [...byResult].map(
        ([result, count]) => `${total}{${labels},${names.resultLabel}="${result}"} ${count}`,
      ),
    ),
    ...renderMetricHeader({ name: duration, help: names.durationHelp, type: "histogram" }),
    ...all.flatMap((series) => renderHistogram(duration, series)),
  ];
}

function renderHistogram(name: string, { buckets, count, labels, secondsTotal }: RequestSeries) {
  let upTo = 0;
  return [
    ...BUCKETS.map((bound, index) => {
      upTo += buckets[index] ?? 0;
      return `${name}_bucket{${labels},le="${bound}"} ${upTo}`;
    }),
    `${name}_bucket{${labels},le="+Inf"} ${count}`,
    `${name}_sum{${labels}} ${secondsTotal}`,
    `${name}_count{${labels}} ${count}`,
  ];
}
