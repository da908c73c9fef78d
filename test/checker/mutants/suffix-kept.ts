import { installSnapshot } from "../../../src/machines/raft/snapshots";
import { ACKNOWLEDGED_IS_DURABLE } from "../check-names";
import { compact } from "./lagging";
import { type Mutant, ruleOn } from "./mutant";

export const suffixKept: Mutant = {
  id: "suffix-kept",
  bug: "Entries after an installed snapshot are kept although the log conflicts with it.",
  source: "hashicorp/raft#697, databendlabs/openraft#559",
  caughtBy: [ACKNOWLEDGED_IS_DURABLE],
  actions: {
    installSnapshot: ruleOn(["snapshot.loaded"], (context, event) => {
      const original = installSnapshot(context, event);
      const { snapshot } = event;
      if (context.log.lastIndex <= snapshot.lastIndex) return original;
      const { generation, log } = context;
      const effects = [{ type: "installSnapshot", snapshot, replacesLog: false } as const];
      return { context: { ...original.context, generation, log }, effects };
    }),
  },
  // An old leader's uncommitted entries extend beyond the snapshot that it receives.
  script: {
    seedsMax: 3,
    play({ kit }) {
      const old = kit.leader();
      kit.run(1000);
      kit.isolate(old);
      for (let count = 0; count < 20; count++) kit.set("key", `lost-${count}`, { on: old });
      compact(kit, kit.leader({ except: [old] }));
      kit.heal();
      kit.run(2000);
    },
  },
};
