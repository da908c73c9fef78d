import { configurationOf, NO_UPDATE, quorumValue } from "../../../src/machines/raft/context";
import { termAt } from "../../../src/machines/raft/log-shape";
import { logIndex, membersOf } from "../../../src/model/types";
import { COMMIT_RULE } from "../check-names";
import { committingBy } from "./commit-rule";
import { addLearner } from "./growing";
import type { Mutant } from "./mutant";

export const learnersCounted: Mutant = {
  id: "learners-counted",
  bug: "Learners are counted like voters: an entry is committed that no majority of voters has.",
  source: "MicroRaft@c768342",
  caughtBy: [COMMIT_RULE],
  actions: committingBy((context) => {
    const { leadership } = context;
    if (leadership === null) return NO_UPDATE;
    const held = membersOf(configurationOf(context)).map(({ id }) =>
      id === context.id ? context.durableIndex : (leadership.matchIndex.get(id) ?? 0),
    );
    const commitIndex = logIndex(quorumValue(held));
    if (commitIndex <= context.commitIndex) return NO_UPDATE;
    if (termAt(context.log, commitIndex) !== context.currentTerm) return NO_UPDATE;
    return { context: { commitIndex }, effects: [{ type: "applyCommitted", commitIndex }] };
  }),
  // The leader is left with its learners.
  script: {
    seedsMax: 1,
    play({ kit }) {
      const learners = [addLearner(kit), addLearner(kit)];
      const leader = kit.leader();
      kit.partition([leader, ...learners]);
      kit.set("key", "1", { on: leader });
      kit.run(1000);
    },
  },
};
