import { receiveEntries } from "../../../src/machines/raft/follower";
import { CONFIGURATION_MATCHES_LOG } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const configurationKept: Mutant = {
  id: "configuration-kept",
  bug: "A configuration stays in force although its entry was truncated.",
  source: "canonical/raft#250",
  caughtBy: [CONFIGURATION_MATCHES_LOG],
  actions: {
    receiveEntries: ruleOn(["AppendEntries"], (context, event) => {
      const original = receiveEntries(context, event);
      const now = original.context?.configurations;
      if (now === undefined || now === context.configurations) return original;
      const added = now.filter((entry) => !context.configurations.includes(entry));
      const configurations = [...context.configurations, ...added];
      return { ...original, context: { ...original.context, configurations } };
    }),
  },
  // The first leader's first entry binds the founders, and reaches nobody.
  script: {
    seedsMax: 3,
    play({ kit }) {
      const old = kit.leader();
      kit.isolate(old);
      kit.leader({ except: [old] });
      kit.heal();
      kit.run(1000);
    },
  },
};
