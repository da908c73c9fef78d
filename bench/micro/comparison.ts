/** Summarizes the microbenchmark runs of one or two revisions. */
import { pairedRatio, type RatioEstimate } from "../paired-ratio";
import { median } from "../statistics";
import { markdownTable } from "../tables";
import type { MicroResult } from "./run";

/** The results of one process. */
export interface MicroRun {
  readonly side: "base" | "present";
  readonly results: readonly MicroResult[];
}

/** One benchmark's results on both revisions. */
export interface Comparison {
  readonly name: string;
  /** Median nanoseconds per operation, or null if the benchmark failed. */
  readonly base: number | null;
  readonly present: number | null;
  /** Paired ratio of the present time to the base time. Null for fewer than two rounds. */
  readonly ratio: RatioEstimate | null;
  /** The error if the benchmark failed. */
  readonly failure: string | null;
}

/** Compares the revisions, including failures. Each side's runs must be in round order. */
export function compare(runs: readonly MicroRun[]): readonly Comparison[] {
  const names = new Set(runs.flatMap(({ results }) => results.map(({ name }) => name)));
  return [...names].map((name) => {
    const found = (side: MicroRun["side"]) =>
      runs
        .filter((run) => run.side === side)
        .flatMap(({ results }) => results.filter((result) => result.name === name));
    const times = (side: MicroRun["side"]) =>
      found(side).flatMap((result) => ("nanoseconds" in result ? result.nanoseconds : []));
    const [base, present] = [times("base"), times("present")];
    const failures = [...found("present"), ...found("base")].flatMap((result) =>
      "failure" in result ? result.failure : [],
    );
    return {
      name,
      base: base.length === 0 ? null : median(base),
      present: present.length === 0 ? null : median(present),
      ratio: base.length < 2 || present.length < 2 ? null : pairedRatio(present, base),
      failure: failures[0] ?? null,
    };
  });
}

const microseconds = (nanoseconds: number | null) =>
  nanoseconds === null ? "–" : `${(nanoseconds / 1000).toFixed(nanoseconds < 1e4 ? 3 : 1)} µs`;

/** Describes whether the confidence interval shows a change. */
function describeChange({ failure, ratio }: Comparison): string {
  if (failure !== null) return `not timed: ${failure}`;
  if (ratio === null) return "needs more than one round";
  if (ratio.high < 1) return "faster";
  return ratio.low > 1 ? "slower" : "no significant change";
}

/** Formats the comparison. The base columns appear only if there is a base revision. */
export function comparisonTable(comparisons: readonly Comparison[], base: string | null): string {
  if (base === null) {
    const rows = comparisons.map(({ failure, name, present }) => [
      name,
      failure === null ? "" : `not timed: ${failure}`,
      microseconds(present),
    ]);
    return markdownTable(["benchmark", "", "time per operation"], rows);
  }
  const rows = comparisons.map((comparison) => {
    const { ratio } = comparison;
    return [
      comparison.name,
      describeChange(comparison),
      microseconds(comparison.base),
      microseconds(comparison.present),
      ratio === null ? "–" : `${ratio.ratio.toFixed(3)}×`,
      ratio === null ? "–" : `${ratio.low.toFixed(3)}–${ratio.high.toFixed(3)}`,
    ];
  });
  return markdownTable(["benchmark", "change", base, "current", "ratio", "95 % interval"], rows);
}
