/**
 * Random histories in which named nodes restore backups that differ and change. The models of `Run`
 * start from an empty store, so these histories check only the founding and its result.
 */
import { SimulatedCluster } from "../../src/simulation/cluster/cluster";
import { Simulation } from "../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { foldOf, snapshotOf } from "../store/snapshots/snapshot-rig";
import { ENROLLMENT, FOUNDERS_AGREE, NO_UNEXPECTED_STOP, ONE_CLUSTER } from "./check-names";
import type { World } from "./invariants/invariant";
import { foundersAgree } from "./invariants/named-nodes";

function hasPledged({ enrollment, running }: SimulatedNode): boolean {
  const state = enrollment?.state();
  return running === null && state?.kind === "empty" && state.pledge !== null;
}

/** Plays one history until all nodes serve the same backup. Throws `InvariantViolation`. */
export function playRestoring(seed: string): void {
  const cluster = new SimulatedCluster({ seed, nodes: 3, named: true, streams: true });
  const [kit, random] = [new Simulation(cluster), cluster.random.fork("restoring")];
  const wanted = foldOf(30);
  const [older, newer] = [snapshotOf(foldOf(5)).bytes, snapshotOf(wanted).bytes];
  const outdated = new Set([random.pick(kit.nodes)]);
  watch(cluster);
  for (const node of random.shuffled(kit.nodes)) {
    giveBackup(node, () => (outdated.has(node) ? older : newer));
    kit.boot(node);
    kit.run(random.exponential(100));
  }
  kit.run(1_500);

  // The operator shares the file. Then one founder's copy is overwritten, and it may crash.
  outdated.clear();
  const pledges = random.pick([1, 2]);
  cluster.runUntil(() => kit.nodes.filter(hasPledged).length >= pledges, 5_000);
  const victim = random.pick(kit.nodes);
  if (random.chance(0.7)) outdated.add(victim);
  if (random.chance(0.4)) {
    kit.run(random.exponential(100));
    cluster.act(() => victim.losePower());
    kit.boot(victim);
  }
  kit.run(1_500);

  outdated.clear();
  kit.boot(victim);
  const serves = ({ running }: SimulatedNode) =>
    running?.actor.handle.status.notReadyReason() === null &&
    running.projection.size === wanted.size;
  if (!cluster.runUntil(() => kit.nodes.every(serves), 30_000)) {
    cluster.violate(ENROLLMENT, "not all nodes serve the backup");
  }
  const ids = kit.nodes.map(({ running }) => running?.actor.handle.status.vitals().clusterId);
  if (new Set(ids).size > 1) cluster.violate(ONE_CLUSTER, `the nodes serve ${ids}`);
}

function watch(cluster: SimulatedCluster): void {
  const violate = (detail: string) => cluster.violate(FOUNDERS_AGREE, detail);
  cluster.observe(foundersAgree.watch({ cluster } as World, violate));
  cluster.observe({
    onEnded(_, end) {
      if (end.kind !== "stopped" || `${end.reason}`.includes("has changed since")) return;
      cluster.violate(NO_UNEXPECTED_STOP, `${end.reason}`);
    },
  });
}

function giveBackup(node: SimulatedNode, contents: () => Uint8Array): void {
  node.foundingRules = {
    pinnedCluster: null,
    mustFound: false,
    findObjection: (done) => done(null),
    backup: {
      path: `${node.name}.backup`,
      size: () => contents().length,
      read: (position, length) => contents().slice(position, position + length),
    },
  };
}
