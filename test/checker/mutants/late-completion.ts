import { acknowledgeDurable } from "../../../src/machines/raft/follower";
import { INDEX_ORDER } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const lateCompletion: Mutant = {
  id: "late-completion",
  bug: "A late sync of overwritten entries marks their replacements as durable.",
  source: "etcd-io/raft testdata/async_storage_writes_append_aba_race.txt, openraft@2af491fb",
  caughtBy: [INDEX_ORDER],
  actions: {
    acknowledgeDurable: ruleOn(["log.durable"], (context, event) =>
      acknowledgeDurable(context, { ...event, generation: context.generation }),
    ),
  },
  // The old leader's disk is slow over entries that its successor replaces.
  script: {
    seedsMax: 5,
    play({ kit, run }) {
      const old = kit.leader();
      kit.run(1000);
      kit.isolate(old);
      old.disk.syncDelayMs = () => 1200;
      for (let count = 0; count < 5; count++) kit.set("key", `lost-${count}`, { on: old });
      const next = kit.leader({ except: [old] });
      kit.heal();
      for (let count = 0; count < 3; count++) kit.set("key", `kept-${count}`, { on: next }).wait();
      kit.run(2000);
      run.useOwnDisk(old);
    },
  },
};
