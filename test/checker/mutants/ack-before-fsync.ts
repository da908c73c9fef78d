import { acknowledge, receiveEntries } from "../../../src/machines/raft/follower";
import { type Mutant, ruleOn } from "./mutant";

export const ackBeforeFsync: Mutant = {
  id: "M54",
  bug: "Entries that are not on disk yet are acknowledged when they come a second time.",
  source: "yugabyte/yugabyte-db#32875, nats-io/nats-server#7564",
  caughtBy: ["I11"],
  actions: {
    receiveEntries: ruleOn(["AppendEntries"], (context, event) => {
      const { effects = [], ...original } = receiveEntries(context, event);
      const after = { ...context, ...original.context };
      const isAnswered = effects.some(({ type }) => type === "send");
      const early = acknowledge({ ...after, durableIndex: after.log.lastIndex });
      return { ...original, effects: [...effects, ...((!isAnswered && early.effects) || [])] };
    }),
  },
};
