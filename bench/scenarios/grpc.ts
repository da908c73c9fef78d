/** gRPC load from etcd's own load generator. */
import type { Lab } from "../lab";
import { driveGrpc, type GrpcLoad, PROGRAM } from "../load/etcd-benchmark";
import type { HttpCluster } from "../peers/http-cluster";
import { withCpuTime } from "../peers/usage";
import { ETCD, isOnPath } from "../preflight";
import { runInterleaved } from "../rounds";
import { medianColumns, reportToMetrics, type Scenario } from "../scenario";

interface Variant {
  readonly name: string;
  readonly load: Omit<GrpcLoad, "requests">;
  /** etcd's approximate rate, used to convert a duration to a number of requests. */
  readonly requestsPerSecond: number;
}

const MANY = { connections: 100, clients: 1_000 } as const;
const PUTS: Variant = {
  name: "puts, 1,000 clients",
  load: { ...MANY, request: "put" },
  requestsPerSecond: 8_000,
};
const RANGES: Variant = {
  ...PUTS,
  name: "ranges, 1,000 clients",
  load: { ...MANY, request: "range" },
};
const LONE_PUTS: Variant = {
  name: "puts, 1 client",
  load: { connections: 1, clients: 1, request: "put" },
  requestsPerSecond: 500,
};

/** Spreads multiple clients over all nodes. A single client connects to the leader. */
async function drive(
  lab: Lab,
  cluster: HttpCluster,
  { load, name, requestsPerSecond }: Variant,
  seconds: number,
) {
  const nodes = load.clients === 1 ? [await cluster.leader()] : cluster.nodes;
  const addresses = nodes.map(({ url }) => new URL(url).host);
  const requests = requestsPerSecond * seconds;
  const run = () =>
    withCpuTime(
      () => cluster.usage(),
      () => driveGrpc(addresses, { ...load, requests }),
    );
  return reportToMetrics(await lab.observe(cluster, run, name), cluster);
}

async function measure(lab: Lab, systems: readonly HttpCluster[]): Promise<void> {
  const { rounds, seconds, warmUpSeconds } = lab.settings;
  const variants = [PUTS, RANGES, LONE_PUTS];
  const secondsEach = Math.ceil(warmUpSeconds / variants.length);
  for (const cluster of systems) {
    for (const variant of variants) await drive(lab, cluster, variant, secondsEach);
  }
  await runInterleaved({ rounds, variants, systems }, async ({ system, round, variant }) => {
    const metrics = await drive(lab, system, variant, seconds);
    lab.record({
      scenario: "grpc",
      variant: variant.name,
      peer: system.name,
      round,
      metrics,
    });
  });
}

const scenario: Scenario = {
  name: "grpc",
  order: 65,
  title: "etcd clients over gRPC",
  about:
    "etcd's load generator, `benchmark`, runs against Balsa's `--etcd` port and against etcd. " +
    "It puts 256-byte values and reads single keys linearizably. The 1,000 clients share 100 " +
    "connections to all nodes, and the single client connects to the leader. The load generator " +
    "uses a large share of the CPU.",
  axis: "load",
  columns: medianColumns("ratePerSecond", "p50Ms", "p99Ms", "cpuMsPerThousand", "clientCpuShare"),
  plots: [{ kind: "bars", metric: "ratePerSecond" }],
  requirements: ETCD,
  async run(lab) {
    if (!isOnPath(PROGRAM)) {
      lab.log(`skipped: \`${PROGRAM}\` from etcd's sources (tools/benchmark) is not on the PATH`);
      return;
    }
    await lab.withClusters("balsa", [{ api: "etcd" }], (balsa) =>
      lab.withClusters("etcd", [{}], (etcd) => measure(lab, [...balsa, ...etcd])),
    );
  },
};
export default scenario;
