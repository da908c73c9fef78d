import { NO_UPDATE } from "../../../src/machines/raft/context";
import { termAt } from "../../../src/machines/raft/log-shape";
import { logIndex } from "../../../src/model/types";
import { COMMIT_RULE } from "../check-names";
import { committingBy } from "./commit-rule";
import type { Mutant } from "./mutant";
import { heldBy } from "./old-term-committed";

export const quorumOfEvenSizes: Mutant = {
  id: "quorum-of-even-sizes",
  bug: "Half of an even number of voters is taken for a majority.",
  source: "hashicorp/raft@163a55f, openraft#1802, MicroRaft@c768342",
  caughtBy: [COMMIT_RULE],
  actions: committingBy((context) => {
    const held = heldBy(context).sort((a, b) => b - a);
    const commitIndex = logIndex(held[Math.ceil(held.length / 2) - 1] ?? 0);
    if (context.leadership === null || commitIndex <= context.commitIndex) return NO_UPDATE;
    if (termAt(context.log, commitIndex) !== context.currentTerm) return NO_UPDATE;
    return { context: { commitIndex }, effects: [{ type: "applyCommitted", commitIndex }] };
  }),
  // The leader is left with one of three others.
  script: {
    seedsMax: 1,
    setup: { nodes: 4 },
    play({ kit }) {
      const leader = kit.leader();
      kit.partition([leader, ...kit.others(leader).slice(0, 1)]);
      kit.set("key", "1", { on: leader });
      kit.run(1000);
    },
  },
};
