/** A performance target: a limit and a way to compute the measured value. */
import type { Figures } from "./figures";

export interface Target {
  readonly claim: string;
  /** The unit of `measured` and `limit`. */
  readonly unit: "times" | "entries/s" | "ms" | "elections" | "lines";
  readonly wanted: "at least" | "at most";
  readonly limit: number;
  /** A goal may be missed if the reason is documented. Other targets are mandatory. */
  readonly isGoal: boolean;
  /** Returns null if the results lack the data. */
  readonly measured: (figures: Figures) => number | null;
  /** The same value for the floor baseline, which shows what the runtime allows. */
  readonly ofFloor?: (figures: Figures) => number | null;
}

export type Outcome = "met" | "missed" | "not measured";

export function evaluateTarget(
  { limit, wanted }: Pick<Target, "limit" | "wanted">,
  measured: number | null,
): Outcome {
  if (measured === null) return "not measured";
  return (wanted === "at least" ? measured >= limit : measured <= limit) ? "met" : "missed";
}
