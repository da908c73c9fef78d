import { NO_UPDATE, quorumValue, votersOf } from "../../../src/machines/raft/context";
import type { RaftContext } from "../../../src/machines/raft/types";
import { logIndex } from "../../../src/model/types";
import { COMMIT_RULE } from "../check-names";
import { committingBy } from "./commit-rule";
import type { Mutant } from "./mutant";

export const heldBy = (context: RaftContext): number[] =>
  votersOf(context).map(({ id }) =>
    id === context.id ? context.durableIndex : (context.leadership?.matchIndex.get(id) ?? 0),
  );

export const oldTermCommitted: Mutant = {
  id: "old-term-committed",
  bug: "An entry of an earlier term is committed by counting (Raft figure 8).",
  source: "logcabin/logcabin#44, canonical/raft#220, bakwc/PySyncObj#169",
  caughtBy: [COMMIT_RULE],
  actions: committingBy((context) => {
    if (context.leadership === null) return NO_UPDATE;
    const commitIndex = logIndex(quorumValue(heldBy(context)));
    if (commitIndex <= context.commitIndex) return NO_UPDATE;
    return { context: { commitIndex }, effects: [{ type: "applyCommitted", commitIndex }] };
  }),
  // A dead leader leaves more uncommitted entries than fit in one message.
  script: {
    seedsMax: 10,
    play({ kit }) {
      const first = kit.leader();
      kit.run(1000);
      const [heir, other] = kit.others(first);
      if (heir === undefined || other === undefined) throw new Error("three nodes");
      kit.losePower(other);
      kit.cut(heir, first);
      for (let count = 0; count < 10; count++)
        kit.set(`key-${count}`, `${count}`.padEnd(60_000, "x"));
      kit.until(() => heir.witness.durableIndex === first.witness.lastIndex);
      kit.run(20);
      kit.losePower(first);
      kit.heal();
      kit.boot(other);
      kit.leader({ except: [first] });
      kit.run(1000);
    },
  },
};
