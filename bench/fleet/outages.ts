/** Takes a fleet with client certificates through its arrival and two outages of its cluster. */
import { eventually } from "../../test/cluster/harness/deadline";
import { Administrator } from "../peers/administrator";
import { clientTlsOf } from "../peers/certificates";
import { type Cluster, portOf } from "../peers/cluster";
import { readCpuSeconds, readMemoryMiB } from "../peers/usage";
import { Fleet, type FleetOptions } from "./fleet";
import { TTL_MS } from "./instance";

const ACCOUNT = "fleet";
const ARRIVAL_MS = 1_000;
/** A slow recovery is a result, so this only stops one that never ends. */
const WAIT_MS = 300_000;
/** An instance learns of an expiry from its next renewal. */
const SETTLE_MS = TTL_MS;

/** The cost of one event. */
export interface Recovery {
  /** From the event until every instance is served. */
  readonly servedMs: number;
  /** The CPU time of all nodes in that period. */
  readonly instanceCpuUs: number;
  /** The counts also cover the time to settle afterwards. */
  readonly instanceConnections: number;
  readonly leasesLost: number;
  readonly elections: number;
}

export interface OutageReport {
  readonly recoveries: Readonly<Record<"arrival" | "leader killed" | "full restart", Recovery>>;
  /** The growth of all nodes' resident memory, once the arrival has settled. */
  readonly instanceKiB: number;
}

/** Turns authentication on in a cluster that was created with `isSecure`. */
export async function addFleetAccount(
  cluster: Cluster,
): Promise<Pick<FleetOptions, "set" | "tls">> {
  const { product } = cluster;
  if (!(product instanceof Administrator)) throw new Error("the cluster has no TLS");
  const leaderUrl = async () => (await cluster.leadership(cluster.running)).leader.url;
  const rights = { config: "read", services: "write" } as const;
  await product.enableAuthentication(await leaderUrl(), ACCOUNT, rights);
  return {
    tls: clientTlsOf(ACCOUNT),
    set: (key, value) =>
      eventually(`a write of ${key}`, WAIT_MS, async () =>
        product.set(await leaderUrl(), key, value),
      ),
  };
}

/** All groups must use the same API. Throws if a node exits, or an instance stays unserved. */
export async function runOutages(
  cluster: Cluster,
  groups: FleetOptions["groups"],
  settleMs = SETTLE_MS,
): Promise<OutageReport> {
  const api = groups.some(({ driver }) => driver === "etcd") ? "etcdUrl" : "url";
  await using fleet = new Fleet({
    ...(await addFleetAccount(cluster)),
    groups,
    ports: cluster.nodes.map((node) => portOf(node[api])),
    isShuffled: true,
    arrivalMs: ARRIVAL_MS,
  });
  let before = { connections: 0, leasesLost: 0, term: await cluster.term() };
  const recover = async (nodes = cluster.nodes, isArrival = false): Promise<Recovery> => {
    const cpuSeconds = () => readCpuSeconds(nodes.map(({ daemon }) => daemon.pid));
    const [startMs, startSeconds] = [performance.now(), cpuSeconds()];
    if (!isArrival) await fleet.markOutage();
    await fleet.waitUntilServed(WAIT_MS);
    const servedMs = performance.now() - startMs;
    const instanceCpuUs = (1e6 * (cpuSeconds() - startSeconds)) / fleet.size;
    await Bun.sleep(settleMs);
    const { connections, leasesLost } = await fleet.waitUntilServed(WAIT_MS);
    const { term } = await cluster.leadership(nodes);
    const counts = {
      instanceConnections: (connections - before.connections) / fleet.size,
      leasesLost: leasesLost - before.leasesLost,
      elections: term - before.term,
    };
    before = { connections, leasesLost, term };
    return { servedMs, instanceCpuUs, ...counts };
  };
  const readKiB = () =>
    cluster.pids.reduce((sum, pid) => sum + 1_024 * readMemoryMiB(pid, "VmRSS"), 0);

  const emptyKiB = readKiB();
  await fleet.start();
  const arrival = await recover(cluster.nodes, true);
  const instanceKiB = (readKiB() - emptyKiB) / fleet.size;

  const { leader } = await cluster.leadership();
  await leader.daemon.kill();
  const killed = await recover(cluster.nodes.filter((node) => node !== leader));

  await cluster.stop();
  for (const { daemon } of cluster.nodes) daemon.start();
  const restart = await recover();
  return { recoveries: { arrival, "leader killed": killed, "full restart": restart }, instanceKiB };
}
