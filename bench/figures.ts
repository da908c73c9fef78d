/** The published tables, as data. */
import type { MetricName, SystemName } from "./results";

/** The system in each column of a row. `Balsa` runs from source. */
export type Columns = { readonly Balsa: SystemName } & Readonly<
  Partial<Record<"native" | "etcd" | "Redis" | "base", SystemName>>
>;

export interface Row {
  readonly label: string;
  readonly load: string;
  readonly metric: MetricName;
  readonly columns: Columns;
}

export interface Table {
  /** Names the table's place in `bench/README.md`. A scenario's only table has its name. */
  readonly id: string;
  readonly title: string;
  readonly rows: readonly Row[];
  /** The labels of the rows that summarize a run, and that a second run must confirm. */
  readonly headlines: readonly string[];
}

const TITLES: Readonly<Record<MetricName, string>> = {
  perSecond: "per second",
  serverCpuUs: "server CPU per call",
  clientCpuUs: "client CPU per call",
  p50Ms: "p50",
  p95Ms: "p95",
  p99Ms: "p99",
  readMsMax: "longest read while loading",
  cpuPercent: "CPU per node",
  createMs: "create latency",
  watchMs: "watch latency",
  failoverMs: "time until a write succeeds",
  residentMiB: "resident",
  peakMiB: "peak",
  instanceCpuUs: "server CPU per instance",
  instanceKiB: "memory per instance",
  reachMs: "time until all are current",
  servedMs: "time until all are served",
  instanceConnections: "connections per instance",
  leasesLost: "leases lost in all passes",
  elections: "elections in all passes",
};

const OWN_CLIENT: Columns = { Balsa: "balsa", native: "native" };
const ON_ETCD: Columns = { ...OWN_CLIENT, etcd: "etcd" };
const ON_REDIS: Columns = { ...OWN_CLIENT, Redis: "redis" };
const USUAL: Columns = { ...ON_ETCD, Redis: "redis" };
const ETCD3: Columns = { Balsa: "etcd3 on balsa", native: "etcd3 on native", etcd: "etcd" };
const GATHERED: Columns = {
  Balsa: "gathered on balsa",
  native: "gathered on native",
  etcd: "gathered on etcd",
};

const rows = (
  loads: readonly string[],
  metrics: readonly MetricName[],
  columns: Columns,
  remark = "",
): readonly Row[] =>
  loads.flatMap((load) =>
    metrics.map((metric) => ({
      label: `${load}${remark}: ${TITLES[metric]}`,
      load,
      metric,
      columns,
    })),
  );

const SINGLE = ["sets, 1 caller", "gets, 1 caller"];
const CONCURRENT = ["sets, 64 callers", "gets, 64 callers"];
const ARRIVALS = ["200 sets per second", "200 gets per second"];
const AFTER_REST = ["sets, after 10 minutes at rest", "gets, after 10 minutes at rest"];
const QUIET_PHASES = ["at rest, new processes", "calls, new processes", "at rest, for 10 minutes"];
const WORKERS = [
  "1 worker of concurrency 1",
  "1 worker of concurrency 16",
  "16 workers of concurrency 1",
  "1 HTTP worker",
  "16 HTTP workers",
];
const LARGE_READS = [
  "getMany of 10,000 keys",
  "getMany of 10,000 missing keys",
  "get of 1 MB of bytes",
  "get of 100 KB of JSON",
  "set of 100 KB of JSON",
];
const JOB_CALLS = [
  "queue.get among 200,000 jobs",
  "queue.cancel among 200,000 jobs",
  "queue.counts of 200,000 jobs",
  "queue.add, 64 callers",
  "queue.add with IDs, 64 callers",
];
const MILLION_KEYS_SETS = "a million keys, sets";
const MILLION_KEYS_RESTART = "a million keys, restart after a kill";
const SERVER: readonly MetricName[] = ["perSecond", "serverCpuUs"];

const usualRows = (columns: Columns): readonly Row[] =>
  rows([...SINGLE, ...CONCURRENT], [...SERVER, "clientCpuUs"], columns);
const arrivalRows = (columns: Columns): readonly Row[] =>
  rows(ARRIVALS, ["p50Ms", "p99Ms"], columns);

const secureFleetRows = (prefix: string): readonly Row[] => [
  ...rows(
    ["arrival", "leader killed", "full restart"].map((event) => `${prefix}, ${event}`),
    ["servedMs", "instanceCpuUs", "instanceConnections", "leasesLost", "elections"],
    ON_ETCD,
  ),
  ...rows([`${prefix}, at rest`], ["instanceKiB"], ON_ETCD),
];

const quietRows = (columns: Columns, remark = ""): readonly Row[] => [
  ...rows(["sets, new processes", "gets, new processes"], ["p50Ms", "p95Ms"], columns, remark),
  ...rows(AFTER_REST, ["p50Ms", "p95Ms"], columns, remark),
  ...rows(["sets, 1 caller, first 3 s"], ["perSecond"], columns, remark),
  ...rows(QUIET_PHASES, ["cpuPercent"], columns, remark),
];
const millionKeysRows = (columns: Columns, remark = ""): readonly Row[] => [
  ...rows([MILLION_KEYS_SETS], ["perSecond"], columns, remark),
  ...rows(["a million keys"], ["readMsMax"], columns, remark),
  ...rows(["a million keys, loaded"], ["residentMiB", "peakMiB"], columns, remark),
  ...rows([MILLION_KEYS_RESTART], ["failoverMs"], columns, remark),
  ...rows(["a million keys, restarted"], ["residentMiB", "peakMiB"], columns, remark),
];
const noReplayRows = (columns: Columns, remark = ""): readonly Row[] => [
  ...rows(["no log to replay, restart after a kill"], ["failoverMs"], columns, remark),
  ...rows(["no log to replay, restarted"], ["residentMiB", "peakMiB"], columns, remark),
];
const fullHistoryRows = (columns: Columns, remark = ""): readonly Row[] => [
  ...rows(["filling the history, sets", "a full history, sets"], SERVER, columns, remark),
  ...rows(["a full history"], ["residentMiB", "peakMiB"], columns, remark),
  ...rows(["a full history, restart after a kill"], ["failoverMs"], columns, remark),
];
const documentRows = (columns: Columns, remark = ""): readonly Row[] => [
  ...rows(["4 KiB, a full history, sets"], SERVER, columns, remark),
  ...rows(["4 KiB, a full history"], ["residentMiB", "peakMiB"], columns, remark),
  ...rows(["4 KiB, a full history, restart after a kill"], ["failoverMs"], columns, remark),
];
const LOCKS = ["free, 1 caller", "free, 16 callers", "contended, 2 callers"];
const LOCK_LOADS = [
  ...[...LOCKS, "contended, 16 callers", "contended, 64 callers"].map(
    (load) => `one machine, ${load}`,
  ),
  ...[...LOCKS, "contended, 6 callers"].map((load) => `sites, ${load}`),
];
const lockRows = (columns: Columns, remark = ""): readonly Row[] => [
  ...rows(["one machine, free, 1 caller", "sites, free, 1 caller"], ["p50Ms"], columns, remark),
  ...rows(LOCK_LOADS, ["perSecond"], columns, remark),
];
const sameClientLockRows = (columns: Columns, remark = ""): readonly Row[] => {
  const [single, concurrent] = ["one machine, free, 1 caller", "one machine, free, 16 callers"];
  return [
    ...rows([single], ["p50Ms"], columns, `, same client${remark}`),
    ...rows([single, concurrent], ["perSecond"], columns, `, same client${remark}`),
  ];
};

export const TABLES: readonly Table[] = [
  {
    id: "server",
    title: "The server: `etcd3` on both",
    rows: [
      ...rows([...SINGLE, ...CONCURRENT], SERVER, ETCD3),
      ...rows(CONCURRENT, SERVER, GATHERED, ", batched by hand"),
      ...rows(["sets of 10 KiB, 64 callers"], SERVER, ETCD3),
    ],
    headlines: [
      "sets, 64 callers: per second",
      "sets, 64 callers: server CPU per call",
      "sets, 64 callers, batched by hand: per second",
    ],
  },
  {
    id: "default",
    title: "The default experience: each product's usual client",
    rows: [
      ...usualRows(USUAL),
      ...rows(CONCURRENT, ["perSecond"], { ...GATHERED, ...OWN_CLIENT }, ", etcd batched by hand"),
      ...rows(
        SINGLE,
        ["perSecond"],
        { ...ON_ETCD, etcd: "etcd at its leader" },
        ", etcd at its leader",
      ),
    ],
    headlines: [
      "sets, 1 caller: per second",
      "sets, 64 callers: per second",
      "gets, 64 callers: per second",
      "sets, 64 callers, etcd batched by hand: per second",
    ],
  },
  {
    id: "arrivals",
    title: "A web server's pattern: independent calls",
    rows: arrivalRows(USUAL),
    headlines: ["200 sets per second: p50", "200 sets per second: p99", "200 gets per second: p50"],
  },
  {
    id: "quiet",
    title: "A quiet cluster: five calls a second, no warm-up",
    rows: quietRows(ON_ETCD),
    headlines: ["sets, new processes: p50", "at rest, new processes: CPU per node"],
  },
  {
    id: "million",
    title: "A million keys on one node",
    rows: millionKeysRows(ON_ETCD),
    headlines: [
      "a million keys, sets: per second",
      "a million keys, restart after a kill: time until a write succeeds",
    ],
  },
  {
    id: "no-replay",
    title: "A million keys, after a snapshot",
    rows: noReplayRows(ON_ETCD),
    headlines: ["no log to replay, restart after a kill: time until a write succeeds"],
  },
  {
    id: "history",
    title: "Sustained writes on one node",
    rows: fullHistoryRows(ON_ETCD),
    headlines: ["a full history, sets: per second"],
  },
  {
    id: "documents",
    title: "Sustained writes of 4 KiB that compress well",
    rows: documentRows(ON_ETCD),
    headlines: [],
  },
  {
    id: "fleet",
    title: "A fleet of service instances",
    rows: [
      ...rows(["a fleet starts", "a fleet rests for 1 s"], ["instanceCpuUs"], ON_ETCD),
      ...rows(["a fleet at rest"], ["instanceKiB"], ON_ETCD),
      ...rows(["one change"], ["reachMs"], ON_ETCD),
      ...rows(["a resume after a gap"], ["instanceCpuUs", "reachMs"], ON_ETCD),
      ...rows(["a fleet"], ["elections"], ON_ETCD),
    ],
    headlines: [
      "a fleet rests for 1 s: server CPU per instance",
      "one change: time until all are current",
    ],
  },
  {
    id: "secure-fleet",
    title: "A fleet with TLS and an account",
    rows: secureFleetRows("TLS"),
    headlines: ["TLS, full restart: time until all are served"],
  },
  {
    id: "secure-etcd-fleet",
    title: "A fleet with TLS on etcd's API",
    rows: secureFleetRows("etcd's API"),
    headlines: [],
  },
  {
    id: "kubernetes",
    title: "Kubernetes",
    rows: rows(
      ["ConfigMaps, 1 client", "ConfigMaps, 16 clients"],
      ["createMs", "watchMs"],
      ON_ETCD,
    ),
    headlines: ["ConfigMaps, 1 client: create latency"],
  },
  {
    id: "memory",
    title: "Memory per node",
    rows: [
      ...rows(["at rest"], ["residentMiB"], USUAL),
      ...rows(["sustained writes"], ["residentMiB", "peakMiB"], USUAL),
    ],
    headlines: ["at rest: resident", "sustained writes: resident"],
  },
  {
    id: "failover",
    title: "Failover",
    rows: rows(["leader killed", "leader frozen"], ["failoverMs"], ON_ETCD),
    headlines: [
      "leader killed: time until a write succeeds",
      "leader frozen: time until a write succeeds",
    ],
  },
  {
    id: "cloud",
    title: "Cloud servers: slow disks, and sites 60 ms apart",
    rows: [
      ...["syncs of 5 ms", "syncs of 50 ms", "the leader's disk stalls for 3 s"].flatMap((disks) =>
        rows([`${disks}, gets`, `${disks}, sets`], ["p50Ms", "p99Ms"], ON_ETCD),
      ),
      ...["the leader's site", "a follower's site"].flatMap((site) =>
        rows([`${site}, gets`, `${site}, sets`, `${site}, locks`], ["p50Ms"], ON_ETCD),
      ),
    ],
    headlines: ["syncs of 50 ms, gets: p50", "a follower's site, locks: p50"],
  },
  {
    id: "locks",
    title: "Locks: on one machine, and at sites 60 ms apart",
    rows: lockRows(ON_ETCD),
    headlines: ["sites, free, 1 caller: p50", "one machine, contended, 16 callers: per second"],
  },
  {
    id: "same-client-locks",
    title: "Free locks: etcd's API and the same client on both",
    rows: sameClientLockRows({
      Balsa: "etcd's API on balsa",
      native: "etcd's API on native",
      etcd: "etcd",
    }),
    headlines: [],
  },
];

const featureRows = (columns: Columns, metrics: readonly MetricName[], remark = "") => [
  ...rows(LARGE_READS, metrics, columns, remark),
  ...rows(JOB_CALLS, metrics, columns, remark),
  ...rows(WORKERS, metrics, columns, `, jobs${remark}`),
];

/** It has results of its own, because a short run can publish it. */
export const FEATURE_TABLE: Table = {
  id: "features",
  title: "Large calls and the job queue: one node, and Redis with BullMQ",
  rows: featureRows(ON_REDIS, ["perSecond"]),
  headlines: [],
};

const summaryRow = (label: string, load: string, metric: MetricName, columns = ON_ETCD): Row => ({
  label,
  load,
  metric,
  columns,
});
const SETS = "sets, 64 callers";

const jobRow = (label: string, load: string): Row =>
  summaryRow(`One node against BullMQ: ${label}`, load, "perSecond", ON_REDIS);

/** The table of the main README. Each row is a rate or a time, and has one peer. */
export const SUMMARY_ROWS: readonly Row[] = [
  summaryRow("Failover: the leader's process is killed", "leader killed", "failoverMs"),
  summaryRow("Failover: the leader freezes", "leader frozen", "failoverMs"),
  summaryRow("Writes, 64 callers, usual clients", SETS, "perSecond"),
  summaryRow("Writes, 64 callers, etcd's client, batched by hand", SETS, "perSecond", GATHERED),
  summaryRow("Taking a free lock", "one machine, free, 1 caller", "p50Ms"),
  summaryRow("Single node: restart with a million keys", MILLION_KEYS_RESTART, "failoverMs"),
  summaryRow("3,000 simulated clients resume their watches", "a resume after a gap", "reachMs"),
  summaryRow("2,000 simulated clients with TLS: full restart", "TLS, full restart", "servedMs"),
  summaryRow("Writes, 64 callers, against one Redis", SETS, "perSecond", ON_REDIS),
  jobRow("adds, 64 callers", "queue.add, 64 callers"),
  jobRow("a worker with 16 slots", "1 worker of concurrency 16"),
  jobRow("16 workers", "16 workers of concurrency 1"),
];

/** The published table of the native binary. */
export const NATIVE_ROWS: readonly Row[] = [
  ...rows(["sets, 1 caller, first 3 s", SETS], ["perSecond"], OWN_CLIENT),
  ...rows(["a full history, sets"], ["perSecond"], OWN_CLIENT),
  ...rows(["at rest, new processes"], ["cpuPercent"], OWN_CLIENT),
  ...rows(["at rest"], ["residentMiB"], OWN_CLIENT),
  ...rows([MILLION_KEYS_RESTART, "leader killed"], ["failoverMs"], OWN_CLIENT),
  ...rows(["TLS, full restart"], ["servedMs"], OWN_CLIENT),
];

const AGAINST_BASE: Columns = { Balsa: "balsa", base: "base" };
const CONTROL: Columns = { Balsa: "control", base: "base" };
const GATHERED_AGAINST_BASE: Columns = { Balsa: "gathered on balsa", base: "gathered on base" };
const GATHERED_CONTROL: Columns = { Balsa: "gathered on control", base: "gathered on base" };
/** The rows of `--against`. */
export const REVISION_ROWS = [
  ...usualRows(AGAINST_BASE),
  ...arrivalRows(AGAINST_BASE),
  ...rows([...SINGLE, ...CONCURRENT], ["perSecond"], CONTROL, ", control"),
  ...rows(ARRIVALS, ["p50Ms"], CONTROL, ", control"),
  ...rows(CONCURRENT, SERVER, GATHERED_AGAINST_BASE, ", etcd3 batched by hand"),
  ...rows(CONCURRENT, SERVER, GATHERED_CONTROL, ", etcd3 batched by hand, control"),
  ...featureRows(AGAINST_BASE, SERVER),
  ...featureRows(CONTROL, SERVER, ", control"),
  ...lockRows(AGAINST_BASE),
  ...lockRows(CONTROL, ", control"),
  ...sameClientLockRows({ Balsa: "etcd's API on balsa", base: "etcd's API on base" }),
  ...sameClientLockRows(
    { Balsa: "etcd's API on control", base: "etcd's API on base" },
    ", control",
  ),
  ...quietRows(AGAINST_BASE),
  ...quietRows(CONTROL, ", control"),
  ...millionKeysRows(AGAINST_BASE),
  ...millionKeysRows(CONTROL, ", control"),
  ...noReplayRows(AGAINST_BASE),
  ...noReplayRows(CONTROL, ", control"),
  ...fullHistoryRows(AGAINST_BASE),
  ...fullHistoryRows(CONTROL, ", control"),
  ...documentRows(AGAINST_BASE),
  ...documentRows(CONTROL, ", control"),
];

export const headlineRows = ({ headlines, rows }: Table): readonly Row[] =>
  rows.filter(({ label }) => headlines.includes(label));
