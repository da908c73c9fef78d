import { FULL_DISK_LIVENESS } from "../check-names";
import { checkSuccessorElected } from "../liveness/full-disk-liveness";
import type { Mutant } from "./mutant";

export const fullDiskLeads: Mutant = {
  id: "full-disk-leads",
  bug: "A leader with a full disk keeps leading although the others have free space.",
  source: "ours: a gap in a guarantee, found by testing",
  caughtBy: [FULL_DISK_LIVENESS],
  guards: { hasBetterLeader: () => false },
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      kit.leader();
      kit.set("key", "on all disks").wait();
      kit.run(1000);
      checkSuccessorElected(run, kit.nodes);
    },
  },
};
