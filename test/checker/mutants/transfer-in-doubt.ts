import { NO_UPDATE } from "../../../src/machines/raft/context";
import { PLANNED_TRANSFER } from "../check-names";
import { type Mutant, rule } from "./mutant";

export const transferInDoubt: Mutant = {
  id: "transfer-in-doubt",
  bug: "Leadership is transferred with uncommitted writes, whose outcome is then unknown.",
  source: "ours: a bug that no other test detected",
  caughtBy: [PLANNED_TRANSFER],
  actions: {
    sendTimeoutNow: rule(({ currentTerm: term, leadership, log }) => {
      const to = leadership?.transferTo ?? null;
      if (to === null || leadership?.matchIndex.get(to) !== log.lastIndex) return NO_UPDATE;
      return { effects: [{ type: "send", to, message: { type: "TimeoutNow", term } }] };
    }),
  },
  // The leader's own disk is the last that a majority waits for.
  script: {
    seedsMax: 1,
    play({ kit }) {
      const leader = kit.leader();
      kit.run(1000);
      const [heir, absent] = kit.others(leader);
      if (heir === undefined || absent === undefined) throw new Error("three nodes");
      kit.kill(absent);
      leader.disk.syncDelayMs = () => 100;
      kit.set("key", "under way", { on: leader });
      kit.run(1);
      kit.transfer(heir, { on: leader });
      kit.run(1000);
    },
  },
};
