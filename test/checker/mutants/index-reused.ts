import { encodeEntry } from "../../../src/codec/entries";
import { overriding } from "../../../src/simulation/runtime/overriding";
import { inspect } from "../../support/inspect";
import { LOG_MATCHING } from "../check-names";
import type { Mutant } from "./mutant";

/** Which append fails. */
const FAILING = 4;

export const indexReused: Mutant = {
  id: "index-reused",
  bug: "A leader whose disk failed uses the same index and term for another payload.",
  source: "canonical/raft#320",
  caughtBy: [LOG_MATCHING],
  ports: (countCall) => ({
    wrapLog: (log, node) => {
      let appends = 0;
      return overriding(log, {
        append(entries, options) {
          log.append(entries, options);
          const isLeader = inspect(node)?.context.leadership !== null;
          if (!isLeader || ++appends !== FAILING) return;
          countCall();
          const others = entries.map(({ index, term, timeMs }) =>
            encodeEntry({ kind: "noop" }, { index, term, timeMs: timeMs + 1 }),
          );
          log.append(others, options);
        },
      });
    },
  }),
  script: {
    seedsMax: 1,
    play({ kit }) {
      kit.leader();
      for (let count = 0; count < 2 * FAILING; count++) kit.set("key", `v${count}`).wait();
    },
  },
};
