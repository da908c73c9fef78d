/** A benchmark scenario. Each file in `scenarios/` exports one and is discovered automatically. */
import type { Lab } from "./lab";
import type { Load } from "./load/load";
import type { Measurement, MetricName, PeerName } from "./measurement";
import type { DrivenReport, Peer } from "./peers/peer";
import type { Requirement } from "./preflight";
import { runInterleaved } from "./rounds";

export interface Scenario {
  readonly name: string;
  /** Sort key for running and reporting. */
  readonly order: number;
  readonly title: string;
  /** The description in the README. */
  readonly about: string;
  /** The label of the variants, such as "connections". */
  readonly axis: string;
  /** The table columns. The first is the primary metric. */
  readonly columns: readonly Column[];
  readonly plots: readonly Plot[];
  /** The required programs. Defaults to `REQUIREMENTS`. */
  readonly requirements?: readonly Requirement[];
  readonly run: (lab: Lab) => Promise<void>;
}

/** A quantile of one metric over all rounds of one peer and variant. */
export interface Column {
  readonly metric: MetricName;
  /** 0.5 for the median. */
  readonly quantile: number;
}

export const medianColumns = (...metrics: readonly MetricName[]): readonly Column[] =>
  metrics.map((metric) => ({ metric, quantile: 0.5 }));

/** Converts a load report to metrics. */
export function reportToMetrics(report: DrivenReport, peer: Peer): Measurement["metrics"] {
  const { requests, seconds, p50Ms, p99Ms, p999Ms, refused, broken } = report;
  const { residentBytes, peakBytes } = peer.usage();
  return {
    ratePerSecond: requests / seconds,
    p50Ms,
    p99Ms,
    ...(p999Ms !== null && { p999Ms }),
    cpuMsPerThousand: requests === 0 ? 0 : (report.cpuSeconds / requests) * 1e6,
    clientCpuShare: report.clientCpuSeconds / seconds,
    residentBytes,
    peakBytes,
    errors: refused + broken,
  };
}

/** A variant that consists of a single load. */
export interface LoadVariant {
  readonly name: string;
  readonly load: Omit<Load, "seconds">;
}

export interface LoadScenario extends Omit<Scenario, "columns" | "plots" | "run"> {
  readonly peers: readonly PeerName[];
  readonly variants: readonly LoadVariant[];
  /** Number of keys to preload for the variants that access present keys. */
  readonly presentKeys?: number;
}

const LOAD_COLUMNS = medianColumns(
  "ratePerSecond",
  "p50Ms",
  "p99Ms",
  "p999Ms",
  "cpuMsPerThousand",
  "residentBytes",
);

/** A plot of a scenario's results. */
export type Plot =
  /** Medians, a group of bars for each variant. */
  | { readonly kind: "bars"; readonly metric: MetricName }
  /** Medians as points on a logarithmic axis, where bars would have no baseline. */
  | { readonly kind: "points"; readonly metric: MetricName }
  /** The cumulative distribution of the measurements. */
  | { readonly kind: "distribution"; readonly metric: MetricName }
  /** Medians of one metric over those of another. */
  | { readonly kind: "line"; readonly metric: MetricName; readonly over: MetricName };

const LOAD_PLOTS: readonly Plot[] = [
  { kind: "bars", metric: "ratePerSecond" },
  { kind: "points", metric: "p99Ms" },
];
const WARM_UP_CONNECTIONS = 64;
/** Warm up on a fixed key set. With new keys, the fastest peer would end up with the most data. */
const WARM_UP_KEYS = { kind: "present", count: 100_000 } as const;

/** Derives a scenario's warm-up load from its first load. */
export const warmUpLoad = (first: LoadVariant["load"]): LoadVariant["load"] => ({
  ...first,
  connections: WARM_UP_CONNECTIONS,
  keys: first.keys.kind === "new" ? WARM_UP_KEYS : first.keys,
});

/** Creates a scenario that runs the same loads on all peers in turn, without restarts. */
export function loadScenario(options: LoadScenario): Scenario {
  const { peers: names, variants, presentKeys = 0, ...rest } = options;
  const run = (lab: Lab) =>
    lab.withPeers(names, async (peers) => {
      const { rounds, seconds, warmUpSeconds } = lab.settings;
      for (const peer of peers) {
        const { load } = variants[0] ?? {};
        if (load === undefined) throw new Error(`${rest.name} has no variants`);
        if (presentKeys > 0) await peer.fill(presentKeys, load.valueBytes);
        const warmUp = { ...warmUpLoad(load), seconds: warmUpSeconds };
        await lab.drive(peer, warmUp, `${rest.name} warm-up`);
      }
      await runInterleaved({ rounds, variants, systems: peers }, async (turn) => {
        const { round, variant, system: peer } = turn;
        const what = `${rest.name} ${variant.name}`;
        const report = await lab.drive(peer, { ...variant.load, seconds }, what);
        const metrics = reportToMetrics(report, peer);
        lab.record({ scenario: rest.name, variant: variant.name, peer: peer.name, round, metrics });
      });
    });
  return { ...rest, columns: LOAD_COLUMNS, plots: LOAD_PLOTS, run };
}
