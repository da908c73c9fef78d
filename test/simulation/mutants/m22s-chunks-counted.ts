import { receiveChunkReply } from "../../../src/machines/raft/leader";
import { type Mutant, ruleOn } from "./mutant";

export const chunksCounted: Mutant = {
  id: "M22s",
  bug: "A reply to any snapshot chunk is treated as a completed install.",
  source: "openraft@cecb5de8, openraft@fbbf37b1, etcd-io/raft@91ff7cd",
  caughtBy: ["I16"],
  actions: {
    receiveChunkReply: ruleOn(["InstallSnapshotReply"], (context, event) => {
      const original = receiveChunkReply(context, event);
      const leadership = original.context?.leadership;
      if (!leadership) return original;
      const { lastIndex } = event.message.snapshot;
      const matchIndex = new Map(leadership.matchIndex).set(event.sender.from, lastIndex);
      return {
        ...original,
        context: { ...original.context, leadership: { ...leadership, matchIndex } },
      };
    }),
  },
};
