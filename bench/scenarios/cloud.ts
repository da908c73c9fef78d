/** Latency on the hardware of rented servers: slow disks, a stalled disk, and distant sites. */
import { createClient } from "../../src/client";
import { eventually } from "../../test/cluster/harness/deadline";
import type { Contender } from "../contenders";
import type { Lab } from "../lab";
import { type Cluster, fetchJson } from "../peers/cluster";
import { behindProxies, type ListenPort, SlowDiskCluster } from "../peers/hardware";
import { orderOfRound } from "../rounds";
import { quantile } from "../statistics";

const USUAL_SYNC_MS = 5;
export const ROUND_TRIP_MS = 60;
const DISK_LOADS = [
  { name: "syncs of 5 ms", syncMs: USUAL_SYNC_MS, stallMs: 0 },
  { name: "syncs of 50 ms", syncMs: 50, stallMs: 0 },
  { name: "the leader's disk stalls for 3 s", syncMs: USUAL_SYNC_MS, stallMs: 3_000 },
];
const SITES = ["the leader's site", "a follower's site"];

/** The rate of the gets, and that of the sets beside them. */
const CALLS_PER_SECOND = 40;
const ROUND_MS = 2_000;
const QUICK_ROUND_MS = 250;
/** The calls of each kind at each site, in one round. */
const SITE_CALLS = 3;
/** etcd commits its database within 100 ms of a write, which must not delay the next call. */
const REST_MS = 120;
const WARM_UP_CALLS = 200;
/** Longer than a stall, so that no call is given up because of one. */
const CALL_TIMEOUT_MS = 10_000;

/** Makes a call through one node, and returns its latency in milliseconds. */
type Call = (url: string) => Promise<number>;
/** The latencies of each load. */
type Latencies = Record<string, readonly number[]>;

interface CloudSystem {
  readonly name: Contender["name"];
  readonly cluster: SlowDiskCluster;
  readonly calls: Readonly<Record<"gets" | "sets" | "locks", Call>>;
}

const timed =
  (request: (url: string, signal: AbortSignal) => Promise<unknown>): Call =>
  async (url) => {
    const startMs = performance.now();
    await request(url, AbortSignal.timeout(CALL_TIMEOUT_MS));
    return performance.now() - startMs;
  };

/** Until a free lock is held, with a new lease. The release is not timed. */
function balsaLock(): Call {
  const clients = new Map<string, ReturnType<typeof createClient>>();
  return (url) => {
    const client = clients.get(url) ?? createClient({ endpoints: [url] });
    clients.set(url, client);
    const startMs = performance.now();
    return client.lock(crypto.randomUUID(), () => performance.now() - startMs);
  };
}

/** The lease outlasts the pass, so that its expiry disturbs no measurement. */
const etcdLock: Call = timed(async (url, signal) => {
  const { ID } = (await fetchJson(`${url}/v3/lease/grant`, { TTL: 600 }, signal)) as { ID: string };
  await fetchJson(`${url}/v3/lock/lock`, { name: btoa(crypto.randomUUID()), lease: ID }, signal);
});

/** Starts a cluster, and warms up every call on every node while syncs are still free. */
async function startSystem(
  lab: Lab,
  { create, name }: Contender,
  listenPort: ListenPort,
): Promise<CloudSystem> {
  const cluster = await lab.start(
    (folder) => new SlowDiskCluster(create(folder, { listenPort }), folder),
  );
  const locks = name === "etcd" ? etcdLock : balsaLock();
  const [gets, sets] = [timed(cluster.product.read), timed(cluster.product.write)];
  for (const { url } of cluster.nodes) {
    const length = lab.isQuick ? 1 : WARM_UP_CALLS;
    await Promise.all(Array.from({ length }, () => sets(url).then(() => gets(url))));
    for (let lock = 0; lock < SITE_CALLS; lock++) await locks(url);
  }
  cluster.setSyncMs(USUAL_SYNC_MS);
  return { name, cluster, calls: { gets, sets, locks } };
}

/** Calls each node equally often, at random times within `ms`. Returns the latencies. */
function arrivals({ nodes }: Cluster, call: Call, ms: number): Promise<number[]> {
  const length = Math.ceil((CALLS_PER_SECOND * ms) / 1_000 / nodes.length);
  const later = (url: string): Promise<number> =>
    Bun.sleep(Math.random() * ms).then(() => call(url));
  return Promise.all(nodes.flatMap(({ url }) => Array.from({ length }, () => later(url))));
}

const retried = (call: Call): Call =>
  timed((url) => eventually("a call during a stall", 3 * CALL_TIMEOUT_MS, () => call(url)));

async function withoutElection(
  cluster: Cluster,
  work: () => Promise<Latencies>,
): Promise<Latencies> {
  // The previous stall may have left the cluster without a leader.
  await cluster.waitUntilWritable();
  await Bun.sleep(REST_MS);
  const term = await cluster.term();
  const latencies = await work();
  if ((await cluster.term()) > term) throw new Error(`${cluster.product.name} had an election`);
  return latencies;
}

function onDisks(
  lab: Lab,
  { calls, cluster }: CloudSystem,
  { name, stallMs, syncMs }: (typeof DISK_LOADS)[number],
): Promise<Latencies> {
  const run = async (ms: number, get: Call, set: Call): Promise<Latencies> => {
    const [gets, sets] = await Promise.all([
      arrivals(cluster, get, ms),
      arrivals(cluster, set, ms),
      stallMs > 0 && cluster.stallLeader(stallMs),
    ]);
    return { [`${name}, gets`]: gets, [`${name}, sets`]: sets };
  };
  cluster.setSyncMs(syncMs);
  // An election is a valid response to a stall. Its cost appears in the latencies.
  if (stallMs > 0) return run(stallMs, retried(calls.gets), retried(calls.sets));
  const ms = lab.isQuick ? QUICK_ROUND_MS : ROUND_MS;
  return withoutElection(cluster, () => run(ms, calls.gets, calls.sets));
}

function atSite(lab: Lab, { calls, cluster }: CloudSystem, site: string): Promise<Latencies> {
  return withoutElection(cluster, async () => {
    const url = (await cluster.withLeaderAt(0))[SITES.indexOf(site)]?.url ?? "";
    const latencies: Latencies = {};
    for (const [kind, call] of Object.entries(calls)) {
      const callsMs: number[] = [];
      while (callsMs.length < (lab.isQuick ? 1 : SITE_CALLS)) {
        await Bun.sleep(REST_MS);
        callsMs.push(await call(url));
      }
      latencies[`${site}, ${kind}`] = callsMs;
    }
    return latencies;
  });
}

async function compare<Load>(
  lab: Lab,
  contenders: readonly Contender[],
  listenPort: ListenPort,
  loads: readonly Load[],
  run: (lab: Lab, system: CloudSystem, load: Load) => Promise<Latencies>,
): Promise<void> {
  const systems: CloudSystem[] = [];
  for (const contender of contenders) systems.push(await startSystem(lab, contender, listenPort));
  for (let round = 0; round < lab.rounds; round++) {
    for (const { load, system } of orderOfRound(lab.pass + round, loads, () => systems)) {
      const latencies = await lab.undisturbed(() => run(lab, system, load));
      for (const [name, ms] of Object.entries(latencies)) {
        const metrics = { p50Ms: quantile(ms, 0.5), p99Ms: quantile(ms, 0.99) };
        lab.record(name, system.name, round, metrics);
      }
    }
  }
  for (const { cluster } of systems) await cluster.stop();
}

/** Measures the disks with direct links, and then the sites on new clusters. */
export async function measureCloud(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  await compare(lab, contenders, (port) => port, DISK_LOADS, onDisks);
  await compare(lab, contenders, behindProxies(ROUND_TRIP_MS, lab.resources), SITES, atSite);
}
