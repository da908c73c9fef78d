/** Time from the leader's failure to the next successful write. */
import type { Contender } from "../contenders";
import type { Lab } from "../lab";
import { type Cluster, type ClusterNode, PROBE_TIMEOUT_MS } from "../peers/cluster";
import type { Daemon } from "../peers/daemon";
import type { SystemName } from "../results";
import { orderOfRound } from "../rounds";

interface Fault {
  readonly name: string;
  readonly signal: NodeJS.Signals;
  readonly repair: (daemon: Daemon) => Promise<void>;
}

const FAULTS: readonly Fault[] = [
  {
    name: "leader killed",
    signal: "SIGKILL",
    async repair(daemon) {
      await daemon.kill();
      daemon.start();
    },
  },
  // Its connections stay open, as when a machine loses power.
  { name: "leader frozen", signal: "SIGSTOP", repair: async (daemon) => daemon.signal("SIGCONT") },
];

/** Interval between write attempts on the other nodes. */
const TRY_EVERY_MS = 20;
const SIGNAL_MS = 5;
const FAILOVER_MS_MAX = 30_000;
/** The pause before a fault is random, so that faults do not align with heartbeats. */
const REST_MS_MIN = 300;
const REST_MS_SPREAD = 200;

/** Retries writes on all `nodes`, and returns the milliseconds until the first succeeds. */
async function timeFirstWrite(cluster: Cluster, nodes: readonly ClusterNode[]): Promise<number> {
  const startMs = performance.now();
  let doneMs: number | null = null;
  // The signal must have taken effect, or the old leader could still commit the first write.
  await Bun.sleep(SIGNAL_MS);
  const tryOnce = async ({ url }: ClusterNode): Promise<void> => {
    try {
      await cluster.product.write(url, AbortSignal.timeout(PROBE_TIMEOUT_MS));
      doneMs ??= performance.now();
    } catch {
      // There is no leader or the attempt timed out. The next one is already in flight.
    }
  };
  while (doneMs === null && performance.now() - startMs < FAILOVER_MS_MAX) {
    for (const node of nodes) void tryOnce(node);
    await Bun.sleep(TRY_EVERY_MS);
  }
  if (doneMs === null) throw new Error(`no write for ${FAILOVER_MS_MAX} ms`);
  return doneMs - startMs;
}

async function failOver(cluster: Cluster, { repair, signal }: Fault): Promise<number> {
  await Bun.sleep(REST_MS_MIN + Math.random() * REST_MS_SPREAD);
  const { leader } = await cluster.leadership();
  const others = cluster.nodes.filter((node) => node !== leader);
  leader.daemon.signal(signal);
  const failoverMs = await timeFirstWrite(cluster, others);
  await repair(leader.daemon);
  await cluster.waitUntilWritable();
  return failoverMs;
}

export async function measureFailover(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const systems: { name: SystemName; cluster: Cluster }[] = [];
  for (const { create, name } of contenders)
    systems.push({ name, cluster: await lab.start(create) });
  for (let round = 0; round < lab.rounds; round++) {
    for (const { load, system } of orderOfRound(round, FAULTS, () => systems)) {
      const failoverMs = await lab.undisturbed(() => failOver(system.cluster, load));
      lab.record(load.name, system.name, round, { failoverMs });
    }
  }
}
