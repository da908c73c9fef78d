import { defaultProgressLimits } from "../../../src/actors/health/progress-monitor";
import { HUNG_LEADER_STEPS_DOWN } from "../check-names";
import type { Mutant } from "./mutant";
import { ignoreStalls } from "./stalls";

export const hungDiskLeads: Mutant = {
  id: "hung-disk-leads",
  bug: "A leader whose disk hangs keeps its role, although it needs that disk to commit.",
  source: "hashicorp/raft#503, tarantool/tarantool#12292",
  caughtBy: [HUNG_LEADER_STEPS_DOWN],
  patches: ignoreStalls,
  // The other two nodes are healthy and connected. One also reaches the leader.
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      const leader = kit.leader();
      const [near, far] = kit.nodes.filter(({ id }) => id !== leader.id);
      if (near === undefined || far === undefined) throw new Error("three nodes");
      leader.disk.syncDelayMs = () => null;
      kit.cut(leader, far);
      kit.cut(far, leader);
      kit.set("key", "never durable on two disks", { on: near });
      kit.run(defaultProgressLimits.leaderStallMsMax + 2 * defaultProgressLimits.progressCheckMs);
      if (kit.leader().id !== leader.id) return;
      run.cluster.violate(HUNG_LEADER_STEPS_DOWN, `node ${leader.id} leads with a disk that hangs`);
    },
  },
};
