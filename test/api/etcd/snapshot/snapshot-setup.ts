/** What the quick and the slow tests of `snapshot` share. */
import { EtcdSnapshot } from "../../../../src/api/etcd/snapshot/snapshot-reader";
import { runToEnd } from "../../../../src/base/sliced";
import { LEVEL_MAX } from "../../../../src/model/levels";
import { ALWAYS, setTxn } from "../../../../src/model/single-key";
import { type Key, type LeaseId, leaseId, revision } from "../../../../src/model/types";
import { KvProjection } from "../../../../src/store/kv/kv-projection";
import { AppliedLog, text } from "../../../store/kv/applied-log";
import { readRange } from "../../../support/projection-reads";
import { seededRandom } from "../../../support/seeded-random";
import { fileOf, writeSnapshot } from "./files";

export const { below, pick } = seededRandom("etcd snapshots");
const LEASES = [7, 2n ** 62n + 1n, 2n ** 64n - 5n].map(leaseId);
export const ONCE = { idempotencyKey: null } as const;

export function createStore(level = LEVEL_MAX) {
  const store = new KvProjection();
  const log = new AppliedLog(store);
  if (level > 0) log.command({ op: "raiseLevel", level, ...ONCE });
  const put = (key: string, { lease, ttlMs }: { lease?: LeaseId; ttlMs?: number }) => {
    const txn = setTxn(key as Key, text("v"), ALWAYS, lease, ttlMs);
    return log.command({ ...txn, op: "txn", ...ONCE });
  };
  const change = (count: number) => {
    for (let left = count; left > 0; left--) {
      const [key, lease, choice] = [`k${below(30)}`, pick(LEASES), below(level > 0 ? 40 : 25)];
      if (choice < 15) log.set(key, "ü".repeat(below(pick([3, 100, 4000]))));
      else if (choice < 18) log.set(key, { kind: "bytes", bytes: Uint8Array.of(0xff, below(256)) });
      else if (choice < 25) log.delete(key);
      else if (choice < 33) put(key, { lease });
      else if (choice < 37) log.command({ op: "grant", lease, ttlMs: 60_000, ...ONCE });
      else if (choice < 39)
        log.command({ op: "revoke", leases: [lease], isExpiry: false, ...ONCE });
      else log.command({ op: "compact", revision: revision(below(store.revision + 1)), ...ONCE });
    }
  };
  return { change, log, put, store };
}

export const readKeys = (store: KvProjection, at = store.revision) =>
  readRange(store, { key: "" as Key, end: "" as Key, revision: at }).items();

/** Everything that a client can read. A watch may start after the compacted revision. */
export function describeStore(store: KvProjection) {
  const { changes, compactedRevision: from, leases, revision: to } = store;
  const first = changes.find(revision(from + 1));
  return {
    revisions: [from, to],
    keys: Array.from({ length: to - from + 1 }, (_, at) => readKeys(store, revision(from + at))),
    events: Array.from({ length: changes.end - first }, (_, at) =>
      changes.read(first + at, { wantsPrevious: true }),
    ),
    leases: LEASES.map((id) => [leases.get(id)?.ttlMs, store.keysOfLease(id, 99).toSorted()]),
  };
}

export function save(store: KvProjection, timeMs: number | null = null): Buffer {
  const image = runToEnd(store.openImage(0));
  const file = writeSnapshot({ ...image, timeMs });
  image.release();
  return file;
}

export const sourceOf = (file: Uint8Array) => ({
  ...fileOf(file),
  asImage: () => new EtcdSnapshot(fileOf(file), () => {}),
});
