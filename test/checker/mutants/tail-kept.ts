import { indexPlus } from "../../../src/model/types";
import { overriding } from "../../../src/simulation/runtime/overriding";
import { LOG_MATCHING } from "../check-names";
import type { Mutant } from "./mutant";

export const tailKept: Mutant = {
  id: "tail-kept",
  bug: "A conflicting entry is overwritten, but the entries after it remain.",
  source: "mofa-org/mofa#1150",
  caughtBy: [LOG_MATCHING],
  ports: (countCall) => ({
    wrapLog: (log) =>
      overriding(log, {
        append(entries, options) {
          const next = indexPlus(entries.at(-1)?.index ?? log.lastIndex, 1);
          const { lastIndex } = log;
          const isOverwriting = next <= lastIndex;
          if (isOverwriting) countCall();
          const tail = isOverwriting ? log.read(next, lastIndex, Number.MAX_SAFE_INTEGER) : [];
          log.append([...entries, ...tail], options);
        },
      }),
  }),
  // The old leader has more unreplicated entries than its successor writes.
  script: {
    seedsMax: 3,
    play({ kit }) {
      const old = kit.leader();
      kit.run(1000);
      kit.isolate(old);
      for (let count = 0; count < 10; count++) kit.set("key", `lost-${count}`, { on: old });
      kit.leader({ except: [old] });
      kit.heal();
      kit.run(1000);
    },
  },
};
