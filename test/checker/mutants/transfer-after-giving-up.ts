import { PLANNED_TRANSFER } from "../check-names";
import type { Mutant } from "./mutant";

export const transferAfterGivingUp: Mutant = {
  id: "transfer-after-giving-up",
  bug: "A transfer that was given up happens later, when the target wakes up.",
  source: "ours: a frozen target, and a TimeoutNow in its socket",
  caughtBy: [PLANNED_TRANSFER],
  guards: { hasSentTimeoutNow: () => false },
  script: {
    seedsMax: 1,
    play({ kit }) {
      const leader = kit.leader();
      kit.run(1000);
      const [target] = kit.others(leader);
      if (target === undefined) throw new Error("three nodes");
      kit.pause(target);
      const transfer = kit.transfer(target, { on: leader });
      kit.until(() => transfer.isAnswered);
      kit.set("key", "written after the transfer was given up").wait();
      kit.resume(target);
      kit.run(1000);
    },
  },
};
