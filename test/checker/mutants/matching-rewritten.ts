import { receiveEntries } from "../../../src/machines/raft/follower";
import { truncateFrom } from "../../../src/machines/raft/log-shape";
import {
  ACKNOWLEDGED_IS_DURABLE,
  COMMIT_RULE,
  DURABLE_IMAGE,
  MATCH_INDEX,
  NO_UNEXPECTED_STOP,
} from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const matchingRewritten: Mutant = {
  id: "matching-rewritten",
  bug: "Entries that match already are deleted and written again.",
  source: "databendlabs/databend#3914",
  caughtBy: [ACKNOWLEDGED_IS_DURABLE, MATCH_INDEX, DURABLE_IMAGE, COMMIT_RULE, NO_UNEXPECTED_STOP],
  stopsWith: "a committed entry is never replaced",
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
