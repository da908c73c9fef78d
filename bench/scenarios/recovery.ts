/** Restart time of a node that must replay its whole log. */
import { eventually } from "../../test/cluster/harness/deadline";
import type { Lab } from "../lab";
import { VALUE_BYTES } from "../load/load";
import type { HttpCluster, HttpNode } from "../peers/http-cluster";
import { fetchJson } from "../peers/http-cluster";
import { runInterleaved } from "../rounds";
import { medianColumns, type Scenario } from "../scenario";

/** Longer logs are not possible, because 64 MiB always triggers a snapshot. */
const LENGTHS = [1_000, 50_000, 100_000, 150_000];
const QUICK_LENGTHS = [1_000, 20_000];
const RECOVERY_MS_MAX = 60_000;
/** Flags that prevent snapshots during the scenario. */
const WITHOUT_SNAPSHOTS = ["--snapshot-entries", "1000000000", "--snapshot-interval", "1440m"];

interface Status {
  readonly nodes: readonly {
    readonly id: number;
    readonly last_log_index: number | null;
    readonly snapshot_index: number | null;
  }[];
}

/** Returns the number of entries in a node's log. Throws if a snapshot has truncated it. */
async function fetchLogLength(node: HttpNode): Promise<number> {
  const { nodes } = (await fetchJson(`${node.url}/cluster/status`)) as Status;
  const self = nodes.find(({ id }) => id === node.id);
  if (self === undefined || self.snapshot_index !== null) throw new Error("a snapshot was taken");
  return self.last_log_index ?? 0;
}

/** Kills and restarts a node. Returns the seconds from its start until it is ready. */
async function recover(node: HttpNode): Promise<number> {
  await node.kill();
  const startMs = performance.now();
  node.start();
  await eventually("a node to be ready", RECOVERY_MS_MAX, async () => {
    await fetchJson(`${node.url}/readyz`);
    return true;
  });
  return (performance.now() - startMs) / 1_000;
}

async function measure(lab: Lab, cluster: HttpCluster, round: number): Promise<void> {
  const node = cluster.pickFollower(await cluster.leader());
  const entries = await fetchLogLength(node);
  const recoveryS = await lab.undisturbed(() => recover(node));
  const thousands = Math.round(entries / 1_000);
  const metrics = { entries, recoveryS, entriesPerSecond: entries / recoveryS };
  lab.record({ scenario: "recovery", variant: `${thousands},000`, peer: "balsa", round, metrics });
}

const scenario: Scenario = {
  name: "recovery",
  order: 80,
  title: "Recovery",
  about:
    "A follower is killed with `kill -9` and restarted. The time is measured from process start " +
    "until `GET /readyz` returns 200. The log holds 256-byte values, and there is no snapshot. " +
    "With the default settings, a log rarely grows much beyond 100,000 entries or 64 MiB.",
  axis: "log entries",
  columns: medianColumns("recoveryS", "entriesPerSecond"),
  plots: [{ kind: "line", metric: "recoveryS", over: "entries" }],
  async run(lab) {
    const { isQuick, rounds } = lab.settings;
    const lengths = isQuick ? QUICK_LENGTHS : LENGTHS;
    const options = lengths.map(() => ({ flags: WITHOUT_SNAPSHOTS }));
    await lab.withClusters("balsa", options, async (clusters) => {
      for (const [at, cluster] of clusters.entries()) {
        await cluster.fill(lengths[at] ?? 0, VALUE_BYTES);
      }
      await runInterleaved({ rounds, variants: [1], systems: clusters }, (turn) =>
        measure(lab, turn.system, turn.round),
      );
    });
  },
};
export default scenario;
