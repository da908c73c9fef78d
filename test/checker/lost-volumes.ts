/** Random histories in which the volumes of all named nodes are mounted late. */

import type { ClusterId } from "../../src/model/types";
import type { SimulatedDisk } from "../../src/simulation/disk/disk";
import { NO_NODE } from "../../src/simulation/network/network";
import type { FoundingRules } from "../../src/simulation/node/enrollment";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { Seeded } from "../../src/simulation/runtime/seeded";
import { LATE_MOUNT } from "./check-names";
import { playUnderLoad, settle } from "./damage";
import type { Stage } from "./mutants/script";

/** A survey takes at most a handshake timeout, and the next one follows half a second later. */
const NOTICE_MS_MAX = 5_000;

/** Plays one history with all checks. Throws `InvariantViolation`. */
export function playLostVolumes(seed: string): void {
  const random = new Seeded(seed).fork("volumes");
  playUnderLoad(seed, random.pick([2, 3, 3, 5]), (stage) => loseVolumes(stage, random));
}

/** Only one node has evidence of the cluster, which must be enough to keep all from founding. */
export function loseVolumes(stage: Stage, random: Seeded): void {
  const { kit, run } = stage;
  settle(stage);
  giveEvidence(stage, random.pick(kit.nodes), random);
  const volumes = kit.nodes.map((node) => ({ node, volume: unmount(stage, node) }));
  for (const node of random.shuffled(kit.nodes)) {
    kit.boot(node);
    kit.run(random.exponential(200));
  }
  kit.run(random.between(1_500, 3_000));
  for (const { node, volume } of random.shuffled(volumes)) {
    // Once a majority is back, the remaining nodes replace themselves.
    if (node.id !== NO_NODE) continue;
    run.cluster.act(() => node.disk.rollBackTo(volume));
    stage.demand(LATE_MOUNT, () => node.running !== null, NOTICE_MS_MAX);
    kit.run(random.exponential(500));
  }
  settle(stage);
}

/** The rules of a node with `--cluster-id`. */
export const pinnedTo = (pinnedCluster: ClusterId): FoundingRules => ({
  pinnedCluster,
  mustFound: false,
  findObjection: (done) => done("it is pinned"),
});

/** Pins the node, or lets it find backups after a listing that can take several surveys. */
function giveEvidence({ run }: Stage, node: SimulatedNode, random: Seeded): void {
  if (node.running !== null && random.chance(0.5)) {
    node.foundingRules = pinnedTo(node.running.identity.clusterId);
    return;
  }
  const listingMs = random.between(0, 1_000);
  node.foundingRules = {
    pinnedCluster: null,
    mustFound: false,
    findObjection(done) {
      run.cluster.clock.schedule(listingMs, () => done("it has found backups"), node.process);
    },
  };
}

function unmount({ run }: Stage, node: SimulatedNode): SimulatedDisk {
  run.cluster.act(() => node.losePower());
  const volume = node.disk.durableCopy();
  node.disk.erase();
  return volume;
}
