import type { CommandResult } from "../../../src/model/command";
import type { LogEntry } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { NO_UNEXPECTED_STOP } from "../check-names";
import type { Mutant } from "./mutant";
import { compactHistory, put, transact } from "./transacting";

export const freedAsSnapshotsAllow: Mutant = {
  id: "freed-as-snapshots-allow",
  bug: "A node frees no history while it writes a snapshot, so its state diverges.",
  source: "ours: the log alone determines which history is freed",
  caughtBy: [NO_UNEXPECTED_STOP],
  stopsWith: "differs from the one that nodes",
  ports: (countCall) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override apply(entry: LogEntry): CommandResult | null {
          const { state } = this;
          const { freeCompacted } = Object.getPrototypeOf(state);
          state.freeCompacted = (...args) => {
            if (state.versions.heldCount === 0) freeCompacted.apply(state, args);
            else countCall();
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
      for (const text of ["second", "third", "fourth"]) {
        transact(stage, [put(text)]);
        compactHistory(stage);
      }
      // The nodes compare their states every second.
      stage.kit.run(2000);
      cut?.release();
    },
  },
};
