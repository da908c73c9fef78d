/** Throughput with a slow disk on a follower, then on the leader. */
import { type Load, setsOfNewKeys } from "../load/load";
import type { HttpCluster, HttpNode } from "../peers/http-cluster";
import { runInterleaved } from "../rounds";
import { medianColumns, reportToMetrics, type Scenario } from "../scenario";

const VARIANTS = ["none", "a follower's", "the leader's"] as const;
type Variant = (typeof VARIANTS)[number];
/** Time for requests in flight to finish after the disk speed changes. */
const SETTLE_MS = 500;
/** The warning that a node logs about a slow disk. */
const SLOW_DISK_WARNING = /disk of this node is slow/;

const load: Omit<Load, "seconds"> = setsOfNewKeys;

async function pickSlowNode(cluster: HttpCluster, variant: Variant): Promise<HttpNode | null> {
  if (variant === "none") return null;
  const leader = await cluster.leader();
  return variant === "the leader's" ? leader : cluster.pickFollower(leader);
}

/** Slows the disk of `node` while `work` runs. */
async function withSlowDisk<Result>(node: HttpNode | null, work: () => Promise<Result>) {
  node?.signal("SIGUSR2");
  await Bun.sleep(SETTLE_MS);
  try {
    return await work();
  } finally {
    node?.signal("SIGUSR2");
    await Bun.sleep(SETTLE_MS);
  }
}

const countWarnings = (node: HttpNode | null) =>
  node === null
    ? 0
    : node
        .log()
        .split("\n")
        .filter((line) => SLOW_DISK_WARNING.test(line)).length;

async function measure(cluster: HttpCluster, variant: Variant, seconds: number) {
  const node = await pickSlowNode(cluster, variant);
  const warningsBefore = countWarnings(node);
  const term = await cluster.term();
  const report = await withSlowDisk(node, () => cluster.drive({ ...load, seconds }));
  return {
    ...reportToMetrics(report, cluster),
    elections: (await cluster.term()) - term,
    slowSyncsTold: countWarnings(node) - warningsBefore,
  };
}

const scenario: Scenario = {
  name: "slow-disk",
  order: 100,
  title: "A slow disk",
  about:
    "Clients set new keys over 64 connections while every `fdatasync` on one node is delayed by " +
    "20 ms (`bench/slow-node.ts`). These runs alternate with runs on the same nodes without the " +
    "delay.",
  axis: "slow disk",
  columns: medianColumns("ratePerSecond", "p50Ms", "p99Ms", "elections", "slowSyncsTold"),
  plots: [{ kind: "bars", metric: "ratePerSecond" }],
  run: (lab) =>
    lab.withCluster("balsa", { entry: "bench/slow-node.ts" }, async (cluster) => {
      const { rounds, seconds, warmUpSeconds } = lab.settings;
      await lab.drive(cluster, { ...load, seconds: warmUpSeconds }, "slow-disk warm-up");
      await runInterleaved({ rounds, variants: VARIANTS, systems: [cluster] }, async (turn) => {
        const { round, variant } = turn;
        const metrics = await lab.undisturbed(() => measure(cluster, variant, seconds));
        lab.record({ scenario: "slow-disk", variant, peer: "balsa", round, metrics });
      });
    }),
};
export default scenario;
