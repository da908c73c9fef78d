/** Set throughput and memory usage as the number of keys grows. */
import type { ClusterName, Lab } from "../lab";
import { setsOfNewKeys, VALUE_BYTES } from "../load/load";
import type { HttpCluster } from "../peers/http-cluster";
import { runInterleaved } from "../rounds";
import { medianColumns, reportToMetrics, type Scenario } from "../scenario";

const SIZES = [1_000, 100_000, 1_000_000];
const QUICK_SIZES = [1_000, 5_000, 20_000];
/** Time for the heap to settle after a fill, before memory is measured. */
const SETTLE_MS = 10_000;
const QUICK_SETTLE_MS = 1_000;

const name = "growth";
const formatKeyCount = (keys: number) => keys.toLocaleString("en-US");
const overwriteLoad = (keys: number) =>
  ({ ...setsOfNewKeys, keys: { kind: "present", count: keys } }) as const;

/** Fills a cluster and records the memory usage per node. */
async function fill(lab: Lab, cluster: HttpCluster, keys: number): Promise<void> {
  await cluster.fill(keys, VALUE_BYTES);
  const { isQuick, warmUpSeconds } = lab.settings;
  await Bun.sleep(isQuick ? QUICK_SETTLE_MS : SETTLE_MS);
  const bytesPerNode = cluster.usage().residentBytes / cluster.nodes.length;
  const metrics = { bytesPerNode };
  lab.record({
    scenario: name,
    variant: formatKeyCount(keys),
    peer: cluster.name,
    round: 1,
    metrics,
  });
  await lab.drive(cluster, { ...overwriteLoad(keys), seconds: warmUpSeconds }, `${name} warm-up`);
}

/** Alternates between three clusters of one product with different key counts. */
async function grow(lab: Lab, peer: ClusterName): Promise<void> {
  const { isQuick, rounds, seconds } = lab.settings;
  const sizes = isQuick ? QUICK_SIZES : SIZES;
  const options = sizes.map(() => ({}));
  await lab.withClusters(peer, options, async (clusters) => {
    const systems = clusters.map((cluster, at) => ({ cluster, keys: sizes[at] ?? 0 }));
    for (const { cluster, keys } of systems) await fill(lab, cluster, keys);
    await runInterleaved({ rounds, variants: [name], systems }, async ({ round, system }) => {
      const { cluster, keys } = system;
      const variant = formatKeyCount(keys);
      const report = await lab.drive(
        cluster,
        { ...overwriteLoad(keys), seconds },
        `${name} ${variant}`,
      );
      const metrics = { ...reportToMetrics(report, cluster), keys };
      lab.record({ scenario: name, variant, peer, round, metrics });
    });
  });
}

const scenario: Scenario = {
  name,
  order: 70,
  title: "Growth",
  about:
    "Clients overwrite random keys over 64 connections, so the number of keys stays constant. " +
    "Each system runs one cluster of each size, and the clusters are measured in rotation. " +
    "Memory is measured per node, right after the keys are loaded.",
  axis: "keys",
  columns: medianColumns("ratePerSecond", "p50Ms", "p99Ms", "cpuMsPerThousand", "bytesPerNode"),
  plots: [
    { kind: "bars", metric: "ratePerSecond" },
    { kind: "bars", metric: "bytesPerNode" },
  ],
  async run(lab) {
    for (const peer of ["balsa", "etcd"] as const) await grow(lab, peer);
  },
};
export default scenario;
