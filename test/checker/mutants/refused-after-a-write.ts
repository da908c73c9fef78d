import { runToEnd } from "../../../src/base/sliced";
import { decodeEntryCommand } from "../../../src/codec/entries";
import type { CommandResult } from "../../../src/model/command";
import { textToKey } from "../../../src/model/key";
import type { LogEntry } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { TxnApplier } from "../../../src/store/kv/txn-applier";
import { LOG_ORDER } from "../check-names";
import type { Mutant } from "./mutant";
import { put, transact } from "./transacting";

export const refusedAfterAWrite: Mutant = {
  id: "refused-after-a-write",
  bug: "A transaction is rejected at its second operation after the first was applied.",
  source: "ours: transactions are atomic",
  caughtBy: [LOG_ORDER],
  ports: (countCall) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override apply(entry: LogEntry): CommandResult | null {
          const result = super.apply(entry);
          const command = result?.kind === "refused" ? decodeEntryCommand(entry) : null;
          const [first] = command?.op === "txn" ? command.success : [];
          if (first?.op !== "put" || first.value === null) return result;
          countCall();
          runToEnd(new TxnApplier(this.state).run({ compares: [], success: [first], failure: [] }));
          return result;
        }
      })(limits),
  }),
  script: {
    seedsMax: 1,
    play(stage) {
      transact(stage, [put("first"), put(null, textToKey("absent"))]);
      // The stray version belongs to the next revision, so only a later write makes it readable.
      transact(stage, [put("second", textToKey("other"))]);
      stage.read(stage.kit.leader());
      stage.kit.run(100);
    },
  },
};
