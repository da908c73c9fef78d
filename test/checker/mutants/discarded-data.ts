/** Bugs in the paths that discard cached results, history, or a node's whole state. */
import { Applier } from "../../../src/actors/state/applier";
import { revision } from "../../../src/model/types";
import { IdempotencyTable } from "../../../src/store/kv/idempotency";
import { ReadView } from "../../../src/store/kv/read-view";
import { ACCESS_NOTIFIED, LOG_ORDER } from "../check-names";
import { compact } from "./lagging";
import { type Mutant, replace } from "./mutant";
import { compactHistory, get, put, transact } from "./transacting";

export const discardedDataMutants: readonly Mutant[] = [
  {
    id: "results-evicted-early",
    bug: "Eviction for the quota removes cached results before their minimum age.",
    source: "ours: a result is retained for ten minutes",
    caughtBy: [LOG_ORDER],
    patches: (countCall) => [
      replace<IdempotencyTable["evictExpired"]>(
        IdempotencyTable.prototype,
        "evictExpired",
        (evictExpired) =>
          function (this: IdempotencyTable, _, onEvicted) {
            countCall();
            evictExpired.call(this, Number.POSITIVE_INFINITY, onEvicted);
          },
      ),
    ],
    script: {
      seedsMax: 1,
      play(stage) {
        const { kit, run } = stage;
        const { askAgain } = transact(stage, [put("first")]);
        const evict = { op: "evictResults", idempotencyKey: null } as const;
        run.cluster.act(() => run.clients.submit(kit.leader(), evict, 500));
        kit.run(500);
        askAgain();
      },
    },
  },
  {
    id: "retry-reads-compacted-revision",
    bug: "A retried transaction reads the revision before its own, although that is compacted.",
    source: "ours: results are null once their history is gone",
    caughtBy: [LOG_ORDER],
    patches: (countCall) => [
      replace<ReadView["include"]>(
        ReadView.prototype,
        "include",
        (include) =>
          function (this: ReadView, at) {
            countCall();
            return include.call(this, at) || include.call(this, revision(at + 1));
          },
      ),
    ],
    script: {
      seedsMax: 1,
      play(stage) {
        transact(stage, [put("first")]);
        const { askAgain } = transact(stage, [get, put("second")]);
        compactHistory(stage);
        askAgain();
      },
    },
  },
  {
    id: "snapshot-skips-stream-rights",
    bug: "Streams do not check their rights again after a snapshot has replaced the accounts.",
    source: "ours: a revoked right ends its streams",
    caughtBy: [ACCESS_NOTIFIED],
    patches: (countCall) => [
      replace<Applier["onInstalled"]>(
        Applier.prototype,
        "onInstalled",
        (onInstalled) =>
          function (this: Applier, ...installed) {
            countCall();
            const listeners = [...this.accessListeners];
            this.accessListeners.clear();
            onInstalled.call(this, ...installed);
            for (const listener of listeners) this.accessListeners.add(listener);
          },
      ),
    ],
    script: {
      seedsMax: 1,
      play({ kit, run }) {
        const leader = kit.leader();
        kit.run(1000);
        for (const laggard of kit.others(leader).slice(0, 1)) kit.isolate(laggard);
        run.cluster.act(() => run.accountHolders.change(leader, { holder: 0, rights: null }));
        kit.run(1000);
        compact(kit, leader);
        kit.heal();
        kit.run(2000);
      },
    },
  },
];
