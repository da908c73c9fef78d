/** A Prometheus counter and histogram of requests. */
import { Histogram, histogram } from "../base/histogram";
import { counter, type Labels, type Metric } from "../base/metric";

/** The requests that share one set of labels. */
export class RequestSeries {
  readonly byResult = new Map<string | number, number>();
  readonly durations = new Histogram();

  constructor(readonly labels: Labels) {}

  observe(result: string | number, seconds: number): void {
    this.byResult.set(result, (this.byResult.get(result) ?? 0) + 1);
    this.durations.observe(seconds);
  }
}

interface SeriesNames {
  /** Precedes `_requests_total` and `_request_duration_seconds`. */
  readonly prefix: string;
  readonly resultLabel: string;
  readonly totalHelp: string;
  readonly durationHelp: string;
}

export function seriesMetrics(
  all: readonly RequestSeries[],
  names: SeriesNames,
): readonly Metric[] {
  const totals = all.flatMap(({ byResult, labels }) =>
    [...byResult].map(([result, value]) => ({
      labels: { ...labels, [names.resultLabel]: String(result) },
      value,
    })),
  );
  const durations = all.flatMap((series) => series.durations.samples(series.labels));
  return [
    counter(`${names.prefix}_requests_total`, names.totalHelp, totals),
    histogram(`${names.prefix}_request_duration_seconds`, names.durationHelp, durations),
  ];
}
