import { configurationOf, hasBindings, NO_UPDATE } from "../../../src/machines/raft/context";
import { appendDrafts } from "../../../src/machines/raft/leader";
import { bindFounders, bindNext } from "../../../src/machines/raft/membership";
import { CONFIGURATION_CHANGES } from "../check-names";
import { type Mutant, rule } from "./mutant";

export const changeBeforeCommit: Mutant = {
  id: "change-before-commit",
  bug: "A configuration is appended before the one before it is committed.",
  source: "groups.google.com/g/raft-dev/c/t4xj6dJTP6E, hydro-project/hydro#3192",
  caughtBy: [CONFIGURATION_CHANGES],
  actions: {
    bindNewMembers: rule((context) => {
      if (context.leadership === null) return NO_UPDATE;
      const isYoung = !hasBindings(configurationOf(context));
      const configuration = isYoung ? bindFounders(context) : bindNext(context);
      if (configuration === null) return NO_UPDATE;
      return appendDrafts(context, [{ kind: "configuration", configuration }]);
    }),
  },
  // The leader of a young cluster meets the others one after the other.
  script: {
    seedsMax: 20,
    setup: { nodes: 5 },
    play({ kit }) {
      kit.partition([1, 2, 3]);
      const leader = kit.leader();
      const [first, second] = kit.nodes.filter(({ id }) => id <= 3 && id !== leader.id);
      if (first === undefined || second === undefined) throw new Error("three nodes");
      kit.run(1000);
      kit.cut(first, leader);
      kit.cut(second, leader);
      kit.run(10);
      kit.partition([leader, 4, 5], [first, second]);
      kit.run(2000);
    },
  },
};
