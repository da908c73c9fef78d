import { changeMembers } from "../../../src/machines/raft/change-members";
import { CONFIGURATION_CHANGES } from "../check-names";
import { addLearner } from "./growing";
import { type Mutant, ruleOn } from "./mutant";

export const changeInNewTerm: Mutant = {
  id: "change-in-new-term",
  bug: "A leader changes the members before it has committed an entry of its own term.",
  source: "groups.google.com/g/raft-dev/c/t4xj6dJTP6E",
  caughtBy: [CONFIGURATION_CHANGES],
  // As if all that it has were committed.
  actions: {
    changeMembers: ruleOn(["member.changeRequested"], (context, event) => {
      const { commitIndex, log } = context;
      const update = changeMembers({ ...context, commitIndex: log.lastIndex }, event);
      return { ...update, context: { ...update.context, commitIndex } };
    }),
  },
  // Of four the first leader makes a fifth a voter, in its own log alone; the next removes one.
  script: {
    seedsMax: 1,
    setup: { nodes: 4 },
    play({ kit }) {
      const fifth = addLearner(kit);
      const first = kit.leader();
      kit.partition(kit.others(first), [first]);
      kit.promote(fifth, { on: first });
      const second = kit.leader({ except: [first] });
      for (const other of kit.others(first, second)) kit.cut(other, second);
      kit.removeMember(first, { on: second });
      kit.run(100);
      kit.partition([first, fifth, ...kit.others(first, second, fifth).slice(0, 1)]);
      kit.run(1000);
      kit.heal();
      kit.run(2000);
    },
  },
};
