/** A metric for `/metrics`, with its samples. */
export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly samples: readonly Sample[];
}

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  /** Follows the metric's name, such as `_bucket` in a histogram. */
  readonly suffix?: string;
  readonly labels: Labels;
  readonly value: number;
}

const metricOfType =
  (type: Metric["type"]) =>
  (name: string, help: string, value: number | readonly Sample[]): Metric => ({
    name,
    help,
    type,
    samples: typeof value === "number" ? [{ labels: {}, value }] : value,
  });

/** A gauge with a single value, or with labeled samples. */
export const gauge = metricOfType("gauge");
/** A counter with a single value, or with labeled samples. */
export const counter = metricOfType("counter");
