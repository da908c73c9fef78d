/**
 * `npm run bench -- --against COMMIT` compares three-node clusters of an older commit and of the
 * working tree, in alternating rounds with identical loads.
 */
import type { Lab } from "./lab";
import { type Load, setsOfNewKeys } from "./load/load";
import type { MetricName } from "./measurement";
import { formatMetric } from "./numbers";
import { pairedRatio, type RatioEstimate } from "./paired-ratio";
import type { HttpCluster } from "./peers/http-cluster";
import { runInterleaved } from "./rounds";
import { reportToMetrics, warmUpLoad } from "./scenario";
import { median } from "./statistics";
import { markdownTable } from "./tables";

const PRESENT_KEYS = 10_000;

interface ComparedLoad {
  readonly name: string;
  readonly load: Omit<Load, "seconds">;
}

const sets = (connections: number): ComparedLoad => ({
  name: `sets, ${connections === 1 ? "1 connection" : `${connections} connections`}`,
  load: { ...setsOfNewKeys, connections },
});
const SETS_1 = sets(1);
const SETS_64 = sets(64);
const SETS_256 = sets(256);
const GETS_64: ComparedLoad = {
  name: "linearizable gets, 64 connections",
  load: {
    ...setsOfNewKeys,
    connections: 64,
    setPercent: 0,
    keys: { kind: "present", count: PRESENT_KEYS },
  },
};
const LARGE_SETS: ComparedLoad = {
  name: "sets of 10 KiB, 64 connections",
  load: { ...setsOfNewKeys, valueBytes: 10 * 1024, keys: { kind: "present", count: 1_000 } },
};
const LOADS = [SETS_64, SETS_256, GETS_64, SETS_1];

/** The metrics shown in the table. */
const FIGURES: readonly { readonly of: ComparedLoad; readonly metric: MetricName }[] = [
  { of: SETS_64, metric: "ratePerSecond" },
  { of: SETS_256, metric: "ratePerSecond" },
  { of: GETS_64, metric: "ratePerSecond" },
  { of: SETS_1, metric: "p50Ms" },
  { of: SETS_256, metric: "cpuMsPerThousand" },
  { of: LARGE_SETS, metric: "cpuMsPerThousand" },
];
const TITLES: Readonly<Partial<Record<MetricName, string>>> = {
  ratePerSecond: "per second",
  p50Ms: "median latency",
  cpuMsPerThousand: "CPU of all nodes per 1,000",
};

export type Side = "present" | "base";

/** One measurement of one side in one round. */
export interface SideMeasurement {
  readonly side: Side;
  readonly load: string;
  readonly round: number;
  readonly metrics: Readonly<Partial<Record<MetricName, number>>>;
}

/** Compares the working tree with the revision checked out in `baseRoot`. */
export async function compareWithRevision(
  lab: Lab,
  baseRoot: string,
): Promise<readonly SideMeasurement[]> {
  const measurements: SideMeasurement[] = [];
  const { rounds, seconds } = lab.settings;
  await lab.withClusters("balsa", [{}, { root: baseRoot }], async ([present, base]) => {
    if (present === undefined || base === undefined) return;
    const systems = [
      { side: "present", cluster: present },
      { side: "base", cluster: base },
    ] as const;
    for (const { cluster, side } of systems) await warmUp(lab, cluster, side);
    const measure = (variants: readonly ComparedLoad[]) =>
      runInterleaved({ rounds, variants, systems }, async (turn) => {
        const { system, round, variant } = turn;
        const { cluster, side } = system;
        const report = await lab.drive(cluster, { ...variant.load, seconds }, variant.name);
        const metrics = reportToMetrics(report, cluster);
        measurements.push({ side, load: variant.name, round, metrics });
        const rate = formatMetric("ratePerSecond", metrics.ratePerSecond ?? null);
        lab.log(`round ${round}: ${variant.name}, ${side}: ${rate}/s`);
      });
    await measure(LOADS);
    // Large values come last, because they fill the history and enlarge all later snapshots.
    const fillHistory = { ...LARGE_SETS.load, seconds: Math.ceil(lab.settings.warmUpSeconds / 4) };
    for (const { cluster } of systems) await lab.drive(cluster, fillHistory, "warm-up");
    await measure([LARGE_SETS]);
  });
  return measurements;
}

/** Warms up with sets for half of the time and gets for the other half. */
async function warmUp(lab: Lab, cluster: HttpCluster, side: Side): Promise<void> {
  lab.log(`warm-up: ${side}`);
  await cluster.fill(PRESENT_KEYS, setsOfNewKeys.valueBytes);
  const seconds = Math.ceil(lab.settings.warmUpSeconds / 2);
  for (const { load } of [SETS_64, GETS_64]) {
    await lab.drive(cluster, { ...warmUpLoad(load), seconds }, `warm-up, ${side}`);
  }
}

/** Formats the medians of both sides and their paired ratio. */
export function revisionsTable(measurements: readonly SideMeasurement[], base: string): string {
  const rows = FIGURES.map(({ metric, of }) => {
    const selectValues = (side: Side) =>
      measurements
        .filter((measurement) => measurement.side === side && measurement.load === of.name)
        .flatMap(({ metrics }) => metrics[metric] ?? []);
    const [now, before] = [selectValues("present"), selectValues("base")];
    const medians = [now, before].map((values) => (values.length === 0 ? null : median(values)));
    return [
      `${of.name}: ${TITLES[metric] ?? metric}`,
      ...medians.map((value) => formatMetric(metric, value)),
      ...ratioCells(now.length < 2 || before.length < 2 ? null : pairedRatio(now, before)),
    ];
  });
  const heads = ["", "now", base, "ratio", "95 % interval"];
  return markdownTable(heads, rows, { textColumns: 1 });
}

const ratioCells = (estimate: RatioEstimate | null): readonly string[] =>
  estimate === null
    ? ["–", "takes 2 rounds"]
    : [`${estimate.ratio.toFixed(2)}×`, `${estimate.low.toFixed(2)}–${estimate.high.toFixed(2)}`];
