/** What a program gets from each product's client library. */
import type { Lab } from "../lab";
import type { CallerLoad, ClientChoice } from "../load/callers-program";
import {
  buildClientPrograms,
  CLIENT_PATH,
  ClientProgram,
  type Runtime,
  runCallers,
} from "../load/client-program";
import { VALUE_BYTES } from "../load/load";
import type { HttpCluster } from "../peers/http-cluster";
import { withCpuTime } from "../peers/usage";
import { ETCD, WRK } from "../preflight";
import { runInterleaved } from "../rounds";
import { medianColumns, reportToMetrics, type Scenario } from "../scenario";

const KEYS = 10_000;
const RUNTIMES: readonly Runtime[] = ["Node", "Bun"];

interface Variant {
  readonly name: string;
  readonly runtime: Runtime;
  readonly load: CallerLoad;
}

const VARIANTS: readonly Variant[] = RUNTIMES.flatMap((runtime) =>
  [64, 1].flatMap((callers) =>
    (["set", "get"] as const).map((call) => ({
      name: `${runtime}, ${call}s, ${callers === 1 ? "1 caller" : `${callers} callers`}`,
      runtime,
      load: { call, callers, keys: KEYS },
    })),
  ),
);

/** A cluster with one program for each runtime, connected to its leader. */
interface System {
  readonly cluster: HttpCluster;
  readonly programs: Readonly<Record<Runtime, ClientProgram>>;
}

async function prepare(cluster: HttpCluster, cleanUp: AsyncDisposableStack): Promise<System> {
  await cluster.fill(KEYS, VALUE_BYTES);
  const { url } = await cluster.leader();
  const client: ClientChoice =
    cluster.name === "balsa"
      ? { library: "balsa", path: CLIENT_PATH, url }
      : { library: "etcd3", url };
  const start = (runtime: Runtime): ClientProgram =>
    cleanUp.use(new ClientProgram(runtime, "callers-program", client));
  return { cluster, programs: { Node: start("Node"), Bun: start("Bun") } };
}

async function drive(lab: Lab, { cluster, programs }: System, variant: Variant, seconds: number) {
  const run = () =>
    withCpuTime(
      () => cluster.usage(),
      () => runCallers(programs[variant.runtime], variant.load, () => Bun.sleep(seconds * 1_000)),
    );
  return reportToMetrics(await lab.observe(cluster, run, variant.name), cluster);
}

async function measure(lab: Lab, clusters: readonly HttpCluster[]): Promise<void> {
  const { rounds, seconds, warmUpSeconds } = lab.settings;
  await using cleanUp = new AsyncDisposableStack();
  const systems: System[] = [];
  for (const cluster of clusters) systems.push(await prepare(cluster, cleanUp));
  for (const system of systems) {
    for (const each of VARIANTS) await drive(lab, system, each, warmUpSeconds / VARIANTS.length);
  }
  await runInterleaved({ rounds, variants: VARIANTS, systems }, async (turn) => {
    const { round, system, variant } = turn;
    const metrics = await drive(lab, system, variant, seconds);
    const peer = system.cluster.name;
    lab.record({ scenario: "client", variant: variant.name, peer, round, metrics });
  });
}

const scenario: Scenario = {
  name: "client",
  order: 1,
  title: "Programs on Node and Bun",
  about:
    "One program calls Balsa through Balsa's client, and etcd through the npm package `etcd3`, " +
    "both with default options and connected to the leader. Its concurrent callers set or get " +
    "random keys out of 10,000 with 256-byte values. Gets are linearizable, and Balsa's sets " +
    "are applied exactly once. The program shares the machine with the nodes. With 64 " +
    "callers on Node, `etcd3` uses a full core, so the client limits etcd's rate.",
  axis: "load",
  columns: medianColumns("ratePerSecond", "p50Ms", "p99Ms", "cpuMsPerThousand", "clientCpuShare"),
  plots: [{ kind: "bars", metric: "ratePerSecond" }],
  requirements: [...ETCD, ...WRK],
  async run(lab) {
    await buildClientPrograms();
    await lab.withClusters("balsa", [{}], (balsa) =>
      lab.withClusters("etcd", [{}], (etcd) => measure(lab, [...balsa, ...etcd])),
    );
  },
};
export default scenario;
