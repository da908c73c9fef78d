import { beginPreCampaign } from "../../../src/machines/raft/election";
import { inspect } from "../../support/inspect";
import { PROGRESS } from "../check-names";
import { type Mutant, rule } from "./mutant";

export const leaderNeverForgotten: Mutant = {
  id: "leader-never-forgotten",
  bug: "A candidate keeps its lost leader's lease and ignores other candidates.",
  source: "etcd-io/etcd#8334, tikv/raft-rs#84",
  caughtBy: [PROGRESS],
  actions: {
    beginPreCampaign: rule((context) => {
      const consequence = beginPreCampaign(context);
      const { leaderId } = context;
      return { ...consequence, context: { ...consequence.context, leaderId } };
    }),
  },
  guards: { isWithinLease: ({ context }) => context.leaderId !== null },
  // A frozen leader closes no connection, so only the election timeout can clear it.
  script: {
    seedsMax: 1,
    play({ demand, kit }) {
      const leader = kit.leader();
      kit.run(500);
      kit.pause(leader);
      const hasSuccessor = () =>
        kit.others(leader).some(({ running }) => inspect(running)?.context.leadership);
      demand(PROGRESS, hasSuccessor, 3000);
    },
  },
};
