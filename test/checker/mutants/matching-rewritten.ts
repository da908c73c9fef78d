import { receiveEntries } from "../../../src/machines/raft/follower";
import { truncateFrom } from "../../../src/machines/raft/log-shape";
import { type Mutant, ruleOn } from "./mutant";

export const matchingRewritten: Mutant = {
  id: "M18",
  bug: "Entries that match already are deleted and written again.",
  source: "databendlabs/databend#3914",
  caughtBy: ["I11", "I16", "I17", "I7", "I19"],
  actions: {
    receiveEntries: ruleOn(["AppendEntries"], (context, event) => {
      const [first] = event.message.entries;
      if (first === undefined || first.index > context.log.lastIndex) {
        return receiveEntries(context, event);
      }
      const log = truncateFrom(context.log, first.index);
      return receiveEntries({ ...context, log, generation: context.generation + 1 }, event);
    }),
  },
};
