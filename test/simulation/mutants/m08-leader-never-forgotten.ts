import { beginPreCampaign } from "../../../src/machines/raft/election";
import { type Mutant, rule } from "./mutant";

export const leaderNeverForgotten: Mutant = {
  id: "M08",
  bug: "A candidate keeps its lost leader's lease and ignores other candidates.",
  source: "etcd-io/etcd#8334, tikv/raft-rs#84",
  caughtBy: ["L progress"],
  actions: {
    beginPreCampaign: rule((context) => {
      const consequence = beginPreCampaign(context);
      const { leaderId } = context;
      return { ...consequence, context: { ...consequence.context, leaderId } };
    }),
  },
  guards: { isWithinLease: ({ context }) => context.leaderId !== null },
};
