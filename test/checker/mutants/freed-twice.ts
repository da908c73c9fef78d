import type { CommandResult } from "../../../src/model/command";
import type { LogEntry } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { NO_UNEXPECTED_STOP } from "../check-names";
import type { Mutant } from "./mutant";
import { compactHistory, put, remove, transact } from "./transacting";

export const freedTwice: Mutant = {
  id: "freed-twice",
  bug: "A recreated key links to a freed tombstone, which is then freed twice.",
  source: "ours: a tombstone that a snapshot still needs",
  caughtBy: [NO_UNEXPECTED_STOP],
  stopsWith: "the state in memory is corrupt",
  ports: (countCall) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override apply(entry: LogEntry): CommandResult | null {
          const { versions } = this.state;
          const { isFreed } = Object.getPrototypeOf(versions);
          versions.isFreed = (slot) => {
            if (isFreed.call(versions, slot)) countCall();
            return false;
          };
          return super.apply(entry);
        }
      })(limits),
  }),
  // One node still reads the state as it was.
  script: {
    seedsMax: 1,
    play(stage) {
      transact(stage, [put("first")]);
      const [reader] = stage.kit.others(stage.kit.leader());
      const cut = reader?.running?.projection.openView();
      for (const change of [remove, put("second"), put("third")]) {
        transact(stage, [change]);
        compactHistory(stage);
      }
      // States are compared after every eighth entry.
      for (let count = 0; count < 8; count++) stage.kit.set("key", `${count}`).wait();
      cut?.release();
    },
  },
};
