/** How long a small read waits while a large request runs. */
import type { Lab } from "../lab";
import { buildClientPrograms, ClientProgram, runCallers } from "../load/client-program";
import { DELETE_ALL, LARGE_REQUESTS, type LargeRequest } from "../load/large-requests";
import type { HttpCluster } from "../peers/http-cluster";
import { ETCD } from "../preflight";
import { runInterleaved } from "../rounds";
import { medianColumns, type Scenario } from "../scenario";

const name = "large-requests";
const KEYS = 1_000_000;
const QUICK_KEYS = 20_000;
const READ_ONE_KEY = { call: "get", callers: 1, keys: 1 } as const;
/** Time for snapshots and the heap to settle after the fill, before memory is measured. */
const SETTLE_MS = 10_000;
const WARM_UP_MS = 2_000;
/** The reads continue for this long after the response, because other nodes may still work. */
const AFTERWARDS_MS = 300;

interface System {
  readonly cluster: HttpCluster;
  /** Sends the large requests. */
  readonly sender: ClientProgram;
  /** Reads one key in another process, which decoding a large response does not block. */
  readonly reader: ClientProgram;
}

async function fill(lab: Lab, cluster: HttpCluster, cleanUp: AsyncDisposableStack) {
  const { url } = await cluster.leader();
  const keys = lab.settings.isQuick ? QUICK_KEYS : KEYS;
  const sender = cleanUp.use(new ClientProgram("Node", "large-requests-program", { url, keys }));
  await sender.call("fill");
  const reader = cleanUp.use(
    new ClientProgram("Node", "callers-program", { library: "etcd3", url }),
  );
  return { cluster, sender, reader } satisfies System;
}

/** Records the memory after the fill, and the reader's longest wait on an idle cluster. */
async function measureIdle(lab: Lab, { cluster, reader }: System): Promise<void> {
  const bytesPerNode = cluster.usage().residentBytes / cluster.nodes.length;
  await runCallers(reader, READ_ONE_KEY, () => Bun.sleep(WARM_UP_MS));
  const { longestMs } = await runCallers(reader, READ_ONE_KEY, () => Bun.sleep(WARM_UP_MS));
  const metrics = { waitMs: longestMs, bytesPerNode };
  lab.record({ scenario: name, variant: "none", peer: cluster.name, round: 1, metrics });
}

/** Returns the CPU time of one request. It runs without the reader, whose reads also cost CPU. */
async function measureCpuMs({ cluster, sender }: System, repeats: number) {
  const before = cluster.usage().cpuSeconds;
  for (let count = 0; count < repeats; count++) await sender.call("send");
  return ((cluster.usage().cpuSeconds - before) * 1_000) / repeats;
}

async function measureRequest(lab: Lab, system: System, request: LargeRequest, round: number) {
  const { cluster, reader, sender } = system;
  await sender.call({ prepare: request.name });
  const termBefore = await cluster.term();
  let requestMs = 0;
  const { broken, longestMs } = await runCallers(reader, READ_ONE_KEY, async () => {
    requestMs = await sender.call("send");
    await Bun.sleep(AFTERWARDS_MS);
  });
  const elections = (await cluster.term()) - termBefore;
  if (cluster.name === "balsa" && broken + elections > 0) {
    lab.reportFailure(`${request.name}: ${elections} elections, ${broken} failed reads`);
  }
  const { repeats } = request;
  const metrics = {
    ...{ waitMs: longestMs, requestMs, elections, errors: broken },
    ...(repeats !== undefined && { requestCpuMs: await measureCpuMs(system, repeats) }),
  };
  lab.record({ scenario: name, variant: request.name, peer: cluster.name, round, metrics });
}

async function measure(lab: Lab, clusters: readonly HttpCluster[]): Promise<void> {
  const { isQuick, rounds } = lab.settings;
  await using cleanUp = new AsyncDisposableStack();
  const systems: System[] = [];
  for (const cluster of clusters) systems.push(await fill(lab, cluster, cleanUp));
  if (!isQuick) await Bun.sleep(SETTLE_MS);
  for (const system of systems) await measureIdle(lab, system);
  await runInterleaved({ rounds, variants: LARGE_REQUESTS, systems }, (turn) =>
    measureRequest(lab, turn.system, turn.variant, turn.round),
  );
  for (const system of systems) await measureRequest(lab, system, DELETE_ALL, 1);
}

const scenario: Scenario = {
  name,
  order: 75,
  title: "Large requests",
  about:
    "Each cluster holds a million keys with 256-byte values. One client sends a large request " +
    "to the leader over gRPC, while another reads one key linearizably in a loop. A request " +
    "covers 100,000 keys unless it says all keys. The wait is the reader's slowest read in any " +
    "round. All keys are deleted only once, at the end.",
  axis: "large request",
  columns: [
    { metric: "waitMs", quantile: 1 },
    { metric: "elections", quantile: 1 },
    ...medianColumns("requestMs", "requestCpuMs", "bytesPerNode"),
  ],
  plots: [{ kind: "points", metric: "waitMs" }],
  requirements: ETCD,
  async run(lab) {
    await buildClientPrograms();
    await lab.withClusters("balsa", [{ api: "etcd" }], (balsa) =>
      lab.withClusters("etcd", [{}], (etcd) => measure(lab, [...balsa, ...etcd])),
    );
  },
};
export default scenario;
