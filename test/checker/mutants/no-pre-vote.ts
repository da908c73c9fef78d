import { peersOf } from "../../../src/machines/raft/context";
import { beginPreCampaign } from "../../../src/machines/raft/election";
import { PRE_VOTE_REQUIRED } from "../check-names";
import { type Mutant, rule } from "./mutant";
import { stableTerms } from "./stable-terms";

export const noPreVote: Mutant = {
  id: "no-pre-vote",
  bug: "A node that receives no messages campaigns forever and keeps raising the term.",
  source: "tigerbeetle.com/blog/2023-07-06-simulation-testing-for-liveness",
  caughtBy: [PRE_VOTE_REQUIRED],
  actions: {
    beginPreCampaign: rule((context) => {
      const { context: begun } = beginPreCampaign(context);
      const granted = new Set([context.id, ...peersOf(context)]);
      return { context: { ...begun, election: { granted, transfer: false } } };
    }),
  },
  // The node can send but not receive, and its links do not detect that.
  script: {
    seedsMax: 3,
    play(stage) {
      const { kit, run } = stage;
      const leader = kit.leader();
      kit.run(1000);
      const [deaf] = kit.others(leader);
      if (deaf === undefined) throw new Error("three nodes");
      const { faults } = run.cluster.network;
      run.cluster.network.faults = { ...faults, silenceMsMax: Number.MAX_SAFE_INTEGER };
      for (const other of kit.others(deaf)) kit.cut(other, deaf);
      stableTerms(stage, 3000);
    },
  },
};
