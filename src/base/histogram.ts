/** A Prometheus histogram of durations. Observing one allocates nothing. */
import type { Labels, Metric, Sample } from "./metric";

/** Upper bounds of the buckets, in seconds. */
const BOUNDS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export class Histogram {
  /** Not cumulative: each duration is in the first bucket that fits it. The last has no bound. */
  readonly #counts = new Float64Array(BOUNDS.length + 1);
  #secondsTotal = 0;

  observe(seconds: number): void {
    let bucket = 0;
    while (seconds > (BOUNDS[bucket] ?? Number.POSITIVE_INFINITY)) bucket++;
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#secondsTotal += seconds;
  }

  samples(labels: Labels = {}): readonly Sample[] {
    let count = 0;
    const buckets = Array.from(this.#counts, (inBucket, at) => {
      count += inBucket;
      const le = String(BOUNDS[at] ?? "+Inf");
      return { suffix: "_bucket", labels: { ...labels, le }, value: count };
    });
    return [
      ...buckets,
      { suffix: "_sum", labels, value: this.#secondsTotal },
      { suffix: "_count", labels, value: count },
    ];
  }
}

/** A histogram metric from the samples of one or more `Histogram`s. */
export const histogram = (name: string, help: string, samples: readonly Sample[]): Metric => ({
  name,
  help,
  type: "histogram",
  samples,
});
