import { PRE_VOTE_REQUIRED } from "../check-names";
import { addLearner } from "./growing";
import type { Mutant } from "./mutant";

/** In each the learner may be the first of three to campaign. */
const ROUNDS = 12;

export const learnerCampaigns: Mutant = {
  id: "learner-campaigns",
  bug: "A learner that hears no leader campaigns.",
  source: "hashicorp/raft#398",
  caughtBy: [PRE_VOTE_REQUIRED],
  guards: { mayCampaign: () => true },
  // Leaders die repeatedly, and all other nodes detect it at the same time.
  script: {
    seedsMax: 3,
    play({ kit }) {
      addLearner(kit);
      for (let round = 0; round < ROUNDS; round++) {
        const leader = kit.leader();
        kit.losePower(leader);
        kit.leader({ except: [leader] });
        kit.boot(leader);
        kit.run(1000);
      }
    },
  },
};
