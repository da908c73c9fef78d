/** Bugs around an entry that is applied over several turns. */
import { textToKey } from "../../../src/model/key";
import { spanOfPrefix } from "../../../src/model/txn";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { WATCHES } from "../models/watch-check";
import type { Mutant } from "./mutant";
import type { Script, Stage } from "./script";
import { put, transact } from "./transacting";

const ALL = spanOfPrefix(textToKey(""));

/** Deletes many keys, and calls `during` while the leader has deleted only some of them. */
const duringDelete = (during: (stage: Stage) => void): Script => ({
  setup: { isCramped: true },
  seedsMax: 1,
  play(stage) {
    const { kit, run } = stage;
    const keys = [..."abcdefghij", "key"].map(textToKey);
    transact(
      stage,
      keys.map((key) => put(key, key)),
    );
    const success = [{ op: "delete", ...ALL, wantsPrevious: false }] as const;
    const txn = { op: "txn", idempotencyKey: "all", compares: [], success, failure: [] } as const;
    run.cluster.act(() => run.clients.write(1, kit.leader(), txn, 500));
    kit.until(() => kit.leader().running?.projection.hasUnfinishedEntry === true);
    during(stage);
    kit.run(500);
  },
});

export const unfinishedEntryMutants: readonly Mutant[] = [
  {
    id: "UE1",
    bug: "A read overtakes a committed delete of its own key that is still being applied.",
    source: "ours: only reads of other keys may overtake an entry",
    caughtBy: ["I14 I15"],
    ports: (countCall) => ({
      makeProjection: (limits) =>
        new (class extends KvProjection {
          override isUnaffectedByUnfinished(): boolean {
            countCall();
            return this.hasUnfinishedEntry;
          }
        })(limits),
    }),
    script: duringDelete(({ kit, read }) => read(kit.leader())),
  },
  {
    id: "UE2",
    bug: "A watch receives the first changes of an unfinished entry as a whole revision.",
    source: "ours: a watch delivers each revision completely",
    caughtBy: [WATCHES],
    ports: (countCall) => ({
      makeProjection: (limits) =>
        new (class extends KvProjection {
          constructor() {
            super(limits);
            const get = () => {
              countCall();
              return this.state.events.end;
            };
            Object.defineProperty(this.changes, "end", { get });
          }
        })(),
    }),
    script: duringDelete(({ kit, run }) => {
      const from = run.past.revisionAt(1);
      const options = { spans: [ALL], from, wantsPrevious: false, room: 1000, restMs: 1 };
      run.cluster.act(() => run.watchers.add(kit.leader(), options));
    }),
  },
];
