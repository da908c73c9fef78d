import { acknowledge, receiveEntries } from "../../../src/machines/raft/follower";
import { ACKNOWLEDGED_IS_DURABLE } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const ackBeforeFsync: Mutant = {
  id: "ack-before-fsync",
  bug: "Entries that are not on disk yet are acknowledged when they come a second time.",
  source: "yugabyte/yugabyte-db#32875, nats-io/nats-server#7564",
  caughtBy: [ACKNOWLEDGED_IS_DURABLE],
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
