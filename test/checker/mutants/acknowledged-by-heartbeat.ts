import { noteDurable } from "../../../src/machines/raft/follower";
import { PROMPTNESS } from "../check-names";
import { asking } from "../liveness/liveness";
import { checkPromptness } from "../liveness/promptness";
import { type Mutant, ruleOn } from "./mutant";

export const acknowledgedByHeartbeat: Mutant = {
  id: "acknowledged-by-heartbeat",
  bug: "A follower acknowledges durable entries only at the next heartbeat.",
  source: "ours: a bug that no other test detected",
  caughtBy: [PROMPTNESS],
  actions: { acknowledgeDurable: ruleOn(["log.durable"], noteDurable) },
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      kit.leader();
      kit.run(1000);
      checkPromptness(run, asking);
    },
  },
};
