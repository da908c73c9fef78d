import { installSnapshot } from "../../../src/machines/raft/snapshots";
import { CONFIGURATION_MATCHES_LOG } from "../check-names";
import { compact } from "./lagging";
import { type Mutant, ruleOn } from "./mutant";

export const configurationCached: Mutant = {
  id: "configuration-cached",
  bug: "The configuration that was in force before an installed snapshot stays in force.",
  source: "databendlabs/openraft#1808",
  caughtBy: [CONFIGURATION_MATCHES_LOG],
  actions: {
    installSnapshot: ruleOn(["snapshot.loaded"], (context, event) => {
      const original = installSnapshot(context, event);
      const { configurations } = context;
      return { ...original, context: { ...original.context, configurations } };
    }),
  },
  // One node has not heard of the entry that binds the others to their disks.
  script: {
    seedsMax: 1,
    play({ kit }) {
      const late = kit.node(3);
      kit.isolate(late);
      compact(kit, kit.leader());
      kit.heal();
      kit.run(2000);
    },
  },
};
