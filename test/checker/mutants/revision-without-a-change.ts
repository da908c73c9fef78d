import type { CommandResult } from "../../../src/model/command";
import { type LogEntry, revision } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { LOG_ORDER } from "../check-names";
import type { Mutant } from "./mutant";
import { remove, transact } from "./transacting";

export const revisionWithoutAChange: Mutant = {
  id: "revision-without-a-change",
  bug: "A transaction that changes nothing takes a revision all the same.",
  source: "ours: a revision is a change",
  caughtBy: [LOG_ORDER],
  ports: (countCall) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override apply(entry: LogEntry): CommandResult | null {
          const result = super.apply(entry);
          if (result?.kind !== "txn" || result.changes > 0) return result;
          countCall();
          this.state.currentRevision = revision(this.revision + 1);
          return { ...result, revision: this.revision };
        }
      })(limits),
  }),
  script: { seedsMax: 1, play: (stage) => void transact(stage, [remove]) },
};
