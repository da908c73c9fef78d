import type { LogEntry } from "../../../src/model/types";
import { STATE_MACHINE_SAFETY } from "../check-names";
import { leaveBehind } from "./lagging";
import type { Mutant } from "./mutant";

const DAY_MS = 86_400_000;

export const timeKept: Mutant = {
  id: "time-kept",
  bug: "A node ignores an installed snapshot's time, so time goes back when it leads.",
  source: "ours: a bug that no other test detected",
  caughtBy: [STATE_MACHINE_SAFETY],
  ports: (countCall) => ({
    wrapOpened(opened) {
      const { projection } = opened;
      const { replaceState: adopt, apply } = projection;
      projection.replaceState = (state) => {
        countCall();
        adopt.call(projection, state);
        Object.defineProperty(projection, "lastTimeMs", { value: 0, configurable: true });
      };
      projection.apply = ((entry: LogEntry, unitsMax: number) => {
        Reflect.deleteProperty(projection, "lastTimeMs");
        return apply.call(projection, entry, unitsMax);
      }) as typeof apply;
      return opened;
    },
  }),
  // Its log is nothing but the snapshot when it is to lead, and its clock is behind.
  script: {
    seedsMax: 1,
    play({ kit }) {
      const { laggard } = leaveBehind(kit);
      laggard.wallOffsetMs = -DAY_MS;
      kit.heal();
      kit.until(() => kit.isAgreed);
      kit.run(500);
      const { baseIndex, lastIndex } = laggard.running?.log ?? {};
      if (baseIndex !== lastIndex) throw new Error("the log is not empty");
      kit.transfer(laggard).wait();
      kit.set("key", "after the snapshot").wait();
    },
  },
};
