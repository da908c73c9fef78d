/** The measurement records from which all tables, plots and target checks are computed. */

/** The products that are compared. */
export const PEER_NAMES = ["balsa", "etcd", "redis", "floor"] as const;
export type PeerName = (typeof PEER_NAMES)[number];

/** How a metric is displayed. */
export interface Metric {
  readonly title: string;
  readonly unit: "count" | "ratio" | "perSecond" | "ms" | "s" | "bytes" | "share";
  /** Which direction is better, or null if neither is. */
  readonly better: "more" | "less" | null;
}

const metric = (title: string, unit: Metric["unit"], better: Metric["better"] = null): Metric => ({
  title,
  unit,
  better,
});

/** All metrics. Their names end in their unit. */
export const METRICS = {
  ratePerSecond: metric("requests/s", "perSecond", "more"),
  withConnectingPerSecond: metric("with connecting", "perSecond", "more"),
  meanMs: metric("mean", "ms", "less"),
  eventMeanMs: metric("until the watch event, mean", "ms", "less"),
  p50Ms: metric("p50", "ms", "less"),
  p99Ms: metric("p99", "ms", "less"),
  p999Ms: metric("p99.9", "ms", "less"),
  cpuMsPerThousand: metric("CPU per 1,000", "ms", "less"),
  clientCpuShare: metric("load generator's CPU", "share"),
  residentBytes: metric("memory, all processes", "bytes", "less"),
  peakBytes: metric("peak memory", "bytes", "less"),
  bytesPerNode: metric("memory per node", "bytes", "less"),
  errors: metric("errors", "count", "less"),
  elections: metric("elections", "count", "less"),
  keys: metric("keys present", "count"),
  entries: metric("log entries", "count"),
  entriesPerSecond: metric("entries/s", "perSecond", "more"),
  jobsPerSecond: metric("jobs/s", "perSecond", "more"),
  entriesPerJob: metric("log entries per job", "ratio", "less"),
  recoveryS: metric("until ready", "s", "less"),
  failoverMs: metric("until a write succeeds", "ms", "less"),
  waitMs: metric("wait of a read", "ms", "less"),
  requestMs: metric("request time", "ms", "less"),
  requestCpuMs: metric("CPU per request", "ms", "less"),
  offeredPerSecond: metric("offered/s", "perSecond"),
  refusedPerSecond: metric("refused/s", "perSecond"),
  refusalP50Ms: metric("p50 of a refusal", "ms", "less"),
  refusalP99Ms: metric("p99 of a refusal", "ms", "less"),
  slowSyncsTold: metric("slow disk warnings", "count"),
} as const satisfies Readonly<Record<string, Metric>>;
export type MetricName = keyof typeof METRICS;

/** One run of one load against one peer. */
export interface Measurement {
  readonly scenario: string;
  /** The parameter that varies within a scenario, such as the number of connections. */
  readonly variant: string;
  readonly peer: PeerName;
  /** Starts at 1. The variants and peers of one round are measured back to back. */
  readonly round: number;
  readonly metrics: Readonly<Partial<Record<MetricName, number>>>;
}

/** The machine and software versions of a run. */
export interface Facts {
  readonly startedAt: string;
  readonly revision: string;
  readonly cores: number;
  readonly processor: string;
  readonly kernel: string;
  readonly memoryBytes: number;
  readonly fileSystem: string;
  readonly versions: Readonly<Record<string, string>>;
  readonly rounds: number;
  readonly isQuick: boolean;
}

/** One scenario's measurements and the machine that produced them. */
export interface ScenarioResults {
  readonly facts: Facts;
  readonly measurements: readonly Measurement[];
}

/** The results file, keyed by scenario. Scenarios can come from different runs. */
export type Results = Readonly<Record<string, ScenarioResults>>;
