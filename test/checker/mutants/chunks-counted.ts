import { receiveChunkReply } from "../../../src/machines/raft/leader";
import { MATCH_INDEX } from "../check-names";
import { leaveBehind } from "./lagging";
import { type Mutant, ruleOn } from "./mutant";
import { onRequest } from "./script";

export const chunksCounted: Mutant = {
  id: "chunks-counted",
  bug: "A reply to any snapshot chunk is treated as a completed install.",
  source: "openraft@cecb5de8, openraft@fbbf37b1, etcd-io/raft@91ff7cd",
  caughtBy: [MATCH_INDEX],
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
  script: {
    setup: { snapshots: { ...onRequest, chunkBytes: 64 } },
    seedsMax: 1,
    play({ kit }) {
      leaveBehind(kit);
      kit.heal();
      kit.run(3000);
    },
  },
};
