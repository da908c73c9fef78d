/** Looks up and compares medians in results. Missing values are null. */
import type { Measurement, MetricName, PeerName, Results } from "../measurement";
import { median } from "../statistics";
import { listVariants, summarizeColumn } from "../summary";

/** Identifies one median. */
export interface FigureKey {
  readonly scenario: string;
  /** A variant's name, or the first or last variant measured. */
  readonly variant: string | "first" | "last";
  /** Defaults to Balsa. */
  readonly peer?: PeerName;
  readonly metric: MetricName;
}

export class Figures {
  constructor(private readonly results: Results) {}

  median({ scenario, variant, peer = "balsa", metric }: FigureKey): number | null {
    const measurements = this.#measurements(scenario);
    const variants = listVariants(measurements);
    const named =
      variant === "first" ? variants[0] : variant === "last" ? variants.at(-1) : variant;
    if (named === undefined) return null;
    return summarizeColumn(measurements, { variant: named, peer }, { metric, quantile: 0.5 });
  }

  /** Returns the largest of Balsa's values in a scenario. */
  largest(scenario: string, metric: MetricName): number | null {
    const values = this.#measurements(scenario).flatMap(({ metrics, peer }) =>
      peer === "balsa" ? (metrics[metric] ?? []) : [],
    );
    return values.length === 0 ? null : Math.max(...values);
  }

  /** Divides one median by another. */
  ratio(numerator: FigureKey, denominator: FigureKey): number | null {
    const [above, below] = [this.median(numerator), this.median(denominator)];
    return above === null || below === null || below === 0 ? null : above / below;
  }

  /** Returns the medians of two metrics for each variant, sorted by `x`. */
  points(
    scenario: string,
    x: MetricName,
    y: MetricName,
  ): readonly (readonly [x: number, y: number])[] {
    const measurements = this.#measurements(scenario);
    return listVariants(measurements)
      .flatMap((variant) => {
        const same = measurements.filter((measurement) => measurement.variant === variant);
        const values = (metric: MetricName) => same.flatMap(({ metrics }) => metrics[metric] ?? []);
        const [xs, ys] = [values(x), values(y)];
        return xs.length === 0 || ys.length === 0 ? [] : [[median(xs), median(ys)] as const];
      })
      .sort((left, right) => left[0] - right[0]);
  }

  #measurements(scenario: string): readonly Measurement[] {
    return this.results[scenario]?.measurements ?? [];
  }
}
