import { receiveEntries } from "../../../src/machines/raft/follower";
import { MONOTONIC_STATE } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const voteForgotten: Mutant = {
  id: "vote-forgotten",
  bug: "A leader's message of the same term clears the vote.",
  source: "microsoft/CCF#8094, redpanda-data/redpanda#14, ktoso/akka-raft#56",
  caughtBy: [MONOTONIC_STATE],
  actions: {
    receiveEntries: ruleOn(["AppendEntries"], (context, event) => {
      const original = receiveEntries(context, event);
      return { ...original, context: { ...original.context, votedFor: null } };
    }),
  },
};
