/** Bugs around an entry that is applied over several turns. */

import { StateReader } from "../../../src/actors/state/state-reader";
import { textToKey } from "../../../src/model/key";
import { spanOfPrefix } from "../../../src/model/txn";
import { revision } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { LOG_ORDER, RESPONSES, WATCHES } from "../check-names";
import { rangeOf, txnOf } from "../workloads/key-apis";
import type { Via } from "../workloads/programs";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";
import { put, transact } from "./transacting";

const ALL = spanOfPrefix(textToKey(""));
/** Enough keys that a client's request arrives while they are being deleted. */
const DELETED_KEYS = Array.from({ length: 30 }, (_, position) => `old-${position}`);

/**
 * Deletes the keys with a prefix, and calls `during` while the leader has deleted only some of
 * them.
 */
export const duringDelete = (prefix: "" | "old-", during: (stage: Stage) => void): Script => ({
  setup: { isCramped: true },
  seedsMax: 1,
  play(stage) {
    const { kit, run } = stage;
    const keys = ["key", ...DELETED_KEYS].map(textToKey);
    transact(
      stage,
      keys.map((key) => put(key, key)),
    );
    const span = spanOfPrefix(textToKey(prefix));
    const success = [{ op: "delete", ...span, wantsPrevious: false }] as const;
    const txn = { op: "txn", idempotencyKey: "all", compares: [], success, failure: [] } as const;
    run.cluster.act(() => run.clients.write(1, kit.leader(), txn, 500));
    kit.until(() => kit.leader().running?.projection.hasUnfinishedEntry === true);
    during(stage);
    kit.run(500);
  },
});

/** Reads "key" from the leader through an API. */
export const readVia =
  (via: Via) =>
  ({ kit, run }: Stage): void => {
    const txn = txnOf(rangeOf({ key: textToKey("key"), end: null }));
    run.keyClients.send(2, { node: kit.leader(), txn, via, timeoutMs: 500 });
  };

const overtakesAnything: Mutant["ports"] = (countCall) => ({
  makeProjection: (limits) =>
    new (class extends KvProjection {
      override isUnaffectedByUnfinished(): boolean {
        countCall();
        return this.hasUnfinishedEntry;
      }
    })(limits),
});

export const unfinishedEntryMutants: readonly Mutant[] = [
  {
    id: "read-overtakes-delete",
    bug: "A read overtakes a committed delete of its own key that is still being applied.",
    source: "ours: only reads of other keys may overtake an entry",
    caughtBy: [LOG_ORDER],
    ports: overtakesAnything,
    script: duringDelete("", ({ kit, read }) => read(kit.leader())),
  },
  {
    id: "rest-read-overtakes-delete",
    bug: "A REST read, which reports no revision, overtakes a committed delete of its own key.",
    source: "ours: only reads of other keys may overtake an entry",
    caughtBy: [RESPONSES],
    ports: overtakesAnything,
    script: duringDelete("", readVia("rest")),
  },
  {
    id: "etcd-read-overtakes-delete",
    bug: "An etcd read reports the revision of an unfinished delete, and returns a deleted key.",
    source: "ours: only reads of other keys may overtake an entry",
    caughtBy: [RESPONSES],
    ports: overtakesAnything,
    script: duringDelete("", readVia("etcd")),
  },
  {
    id: "watch-sees-unfinished-entry",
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
    script: duringDelete("", ({ kit, run }) => {
      const from = run.past.revisionAt(1);
      const options = { spans: [ALL], from, wantsPrevious: false, room: 1000, restMs: 1 };
      run.cluster.act(() => run.watchers.add(kit.leader(), options));
    }),
  },
  {
    id: "read-reports-old-revision",
    bug: "A read that overtakes an unfinished entry reports the revision before that entry.",
    source: "ours: such a read reports the entry's revision",
    caughtBy: [RESPONSES],
    patches: (countCall) => [
      replace<StateReader["range"]>(
        StateReader.prototype,
        "range",
        (range) =>
          function (this: StateReader, request, timeoutMs, done) {
            countCall();
            range.call(this, request, timeoutMs, (result) =>
              done(
                "items" in result ? { ...result, revision: revision(result.revision - 1) } : result,
              ),
            );
          },
      ),
    ],
    script: duringDelete("old-", readVia("etcd")),
  },
];
