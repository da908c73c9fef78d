/** Aggregates measurements. */
import { METRICS, type Measurement, type MetricName, type PeerName } from "./measurement";
import type { Column } from "./scenario";
import { quantile } from "./statistics";

/** A filter for measurements. */
export interface Selection {
  readonly variant: string;
  readonly peer: PeerName;
}

/** Returns a column's value, or null if it was not measured. */
export function summarizeColumn(
  measurements: readonly Measurement[],
  { variant, peer }: Selection,
  column: Column,
): number | null {
  const values = measurements
    .filter((candidate) => candidate.variant === variant && candidate.peer === peer)
    .flatMap(({ metrics }) => metrics[column.metric] ?? []);
  return values.length === 0 ? null : quantile(values, column.quantile);
}

/** Returns the factor by which Balsa is better, or null if the values are not comparable. */
export function advantage(
  metric: MetricName,
  ours: number | null,
  theirs: number | null,
): number | null {
  const { better } = METRICS[metric];
  if (ours === null || theirs === null || better === null) return null;
  return better === "more" ? ours / theirs : theirs / ours;
}

/** Returns the variants in the order in which they were first measured. */
export const listVariants = (measurements: readonly Measurement[]): readonly string[] => [
  ...new Set(measurements.map(({ variant }) => variant)),
];
