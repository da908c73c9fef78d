import { receiveEntries } from "../../../src/machines/raft/follower";
import { calmNetwork } from "../../../src/simulation/network/network";
import { NO_UNEXPECTED_STOP } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const compactedInConflict: Mutant = {
  id: "compacted-in-conflict",
  bug: "A compacted entry is treated as a conflict and replaced.",
  source: "databendlabs/openraft#511",
  caughtBy: [NO_UNEXPECTED_STOP],
  stopsWith: "a committed entry is never replaced",
  actions: {
    receiveEntries: ruleOn(["AppendEntries"], (context, event) => {
      const { entries } = event.message;
      const [first] = entries;
      if (first === undefined || first.index > context.log.baseIndex) {
        return receiveEntries(context, event);
      }
      const generation = context.generation + 1;
      return { context: { generation }, effects: [{ type: "appendEntries", entries, generation }] };
    }),
  },
  // Every message comes twice, and the second time after followers have compacted its entries.
  script: {
    setup: { network: { ...calmNetwork, repeatProbability: 1, repeatDelayMsMax: 500 } },
    seedsMax: 3,
    play({ kit }) {
      const leader = kit.leader();
      for (let count = 0; count < 20; count++) {
        kit.set("key", `${count}`, { on: leader }).wait();
        for (const node of kit.others(leader)) kit.takeSnapshot(node);
        kit.run(20);
      }
      kit.run(1000);
    },
  },
};
