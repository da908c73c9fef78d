/** Time from the leader's death to the next successful write. */
import { eventually } from "../../test/cluster/harness/deadline";
import type { ClusterName, Lab } from "../lab";
import type { HttpCluster, HttpNode } from "../peers/http-cluster";
import type { Scenario } from "../scenario";

const KILLS = 50;
const QUICK_KILLS = 3;
/** Interval between write attempts on the surviving nodes. */
const TRY_EVERY_MS = 20;
/** Attempts can hang while there is no leader. The timeout keeps them from piling up. */
const TRY_TIMEOUT_MS = 1_000;
const FAILOVER_MS_MAX = 30_000;
/** A random pause between kills lets nodes recover and avoids aligning with heartbeats. */
const REST_MS_MIN = 500;
const REST_MS_SPREAD = 500;

/** Retries writes on all `nodes`, and returns the milliseconds until the first succeeds. */
async function firstWrite(nodes: readonly HttpNode[]): Promise<number> {
  const startMs = performance.now();
  let doneMs: number | null = null;
  const tries: Promise<void>[] = [];
  const tryOnce = async (node: HttpNode) => {
    try {
      await node.write("failover", "done", TRY_TIMEOUT_MS);
      doneMs ??= performance.now();
    } catch {
      // There is no leader or the attempt timed out. The next one is already in flight.
    }
  };
  while (doneMs === null && performance.now() - startMs < FAILOVER_MS_MAX) {
    tries.push(...nodes.map(tryOnce));
    await Bun.sleep(TRY_EVERY_MS);
  }
  await Promise.all(tries);
  if (doneMs === null) throw new Error(`no write for ${FAILOVER_MS_MAX} ms`);
  return doneMs - startMs;
}

async function killLeader(cluster: HttpCluster): Promise<number> {
  const leader = await cluster.leader();
  const others = cluster.nodes.filter((node) => node !== leader);
  await leader.kill();
  const failoverMs = await firstWrite(others);
  leader.start();
  await eventually("all nodes to rejoin", FAILOVER_MS_MAX, async () => {
    await cluster.leader();
    await leader.write("back", "yes", TRY_TIMEOUT_MS);
    return true;
  });
  return failoverMs;
}

async function measure(lab: Lab, peer: ClusterName): Promise<void> {
  await lab.withCluster(peer, {}, async (cluster) => {
    const kills = lab.settings.isQuick ? QUICK_KILLS : KILLS;
    for (let round = 1; round <= kills; round++) {
      const failoverMs = await lab.undisturbed(() => killLeader(cluster));
      const metrics = { failoverMs };
      lab.record({ scenario: "failover", variant: "kill -9", peer, round, metrics });
      await Bun.sleep(REST_MS_MIN + Math.random() * REST_MS_SPREAD);
    }
  });
}

const scenario: Scenario = {
  name: "failover",
  order: 90,
  title: "Failover",
  about:
    "The leader is killed 50 times with `kill -9`. The time is measured until a write succeeds " +
    "on another node. Both systems use their default election timeouts: 500 to 1,000 ms for " +
    "Balsa and 1,000 to 2,000 ms for etcd. Balsa does not wait for that timeout when the " +
    "leader's connections close. It does when a machine stops responding.",
  axis: "leader",
  columns: [0.5, 0.9, 1].map((quantile) => ({ metric: "failoverMs", quantile })),
  plots: [{ kind: "distribution", metric: "failoverMs" }],
  async run(lab) {
    for (const peer of ["balsa", "etcd"] as const) await measure(lab, peer);
  },
};
export default scenario;
