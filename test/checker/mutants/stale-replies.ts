import { receiveReply } from "../../../src/machines/raft/leader";
import { MATCH_INDEX } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const staleReplies: Mutant = {
  id: "stale-replies",
  bug: "A late reply moves matchIndex back.",
  source: "openraft@cecb5de8, openraft@fbbf37b1, etcd-io/raft@91ff7cd",
  caughtBy: [MATCH_INDEX],
  actions: {
    receiveReply: ruleOn(["AppendEntriesReply"], (context, event) => {
      const { message, sender } = event;
      const original = receiveReply(context, event);
      const leadership = original.context?.leadership;
      if (!leadership || !message.accepted || !message.counts) return original;
      const matchIndex = new Map(leadership.matchIndex).set(sender.from, message.matchIndex);
      return {
        ...original,
        context: { ...original.context, leadership: { ...leadership, matchIndex } },
      };
    }),
  },
};
