import { stepDown } from "../../../src/machines/raft/leadership";
import { inspect } from "../../support/inspect";
import { FAILS_ON_STEP_DOWN } from "../check-names";
import { type Mutant, rule } from "./mutant";

export const callersWait: Mutant = {
  id: "callers-wait",
  bug: "A leader that steps down leaves pending writes waiting until they time out.",
  source: "ours: a bug that no other test detected",
  caughtBy: [FAILS_ON_STEP_DOWN],
  actions: {
    stepDown: rule((context) => {
      const { effects = [], ...rest } = stepDown(context);
      return { ...rest, effects: effects.filter(({ type }) => type !== "stepDown") };
    }),
  },
  // It is cut off from the others, and notices.
  script: {
    seedsMax: 1,
    play({ kit, write }) {
      const leader = kit.leader();
      kit.run(1000);
      kit.isolate(leader);
      write(leader, "held by one alone");
      kit.until(() => inspect(leader)?.raft.role !== "Leader");
    },
  },
};
