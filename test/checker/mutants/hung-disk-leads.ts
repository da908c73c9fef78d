import { defaultProgressLimits } from "../../../src/actors/health/progress-monitor";
import { majority, votersOf } from "../../../src/machines/raft/context";
import { HUNG_LEADER_STEPS_DOWN } from "../check-names";
import type { Mutant } from "./mutant";

export const hungDiskLeads: Mutant = {
  id: "hung-disk-leads",
  bug: "A leader whose disk hangs still counts itself in the quorum check.",
  source: "hashicorp/raft#503, tarantool/tarantool#12292",
  caughtBy: [HUNG_LEADER_STEPS_DOWN],
  guards: {
    hasHeardQuorum: ({ context }) => {
      const voters = votersOf(context);
      const heard = voters.filter(
        ({ id }) => id === context.id || context.leadership?.responded.has(id) === true,
      );
      return heard.length >= majority(voters.length);
    },
  },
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
      // Later, the leader would also step down because nothing commits.
      kit.run(defaultProgressLimits.leaderStallMsMax / 2);
      if (kit.leader().id !== leader.id) return;
      run.cluster.violate(HUNG_LEADER_STEPS_DOWN, `node ${leader.id} leads with a disk that hangs`);
    },
  },
};
