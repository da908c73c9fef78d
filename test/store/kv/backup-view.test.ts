/** What a backup of the current revision contains, and how it is verified. */
import { expect, test } from "bun:test";
import { runToEnd } from "../../../src/base/sliced";
import { LEVEL_MAX } from "../../../src/model/levels";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { encodeBackup } from "../../../src/store/snapshots/snapshot-format";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { seededRandom } from "../../support/seeded-random";
import { about, collectItems, snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, text } from "./applied-log";

const command = (op: string, fields: object) => ({ op, idempotencyKey: null, ...fields });
const load = (bytes: Uint8Array) =>
  loadSnapshot({ file: sourceOf(bytes), expected: {}, makeProjection: () => new KvProjection() })
    .state;

function backupOf(kv: KvProjection, meanwhile = () => {}): Uint8Array {
  const view = kv.openBackupView(kv.revision);
  meanwhile();
  const bytes = Buffer.concat([...encodeBackup(view, runToEnd(view.computeHead()), about)]);
  view.release();
  return new Uint8Array(bytes);
}

/** The state that a restore continues with. */
function restoredHash(bytes: Uint8Array): string {
  const state = load(bytes);
  state.rebase({ index: 10_000, term: 1, revision: 10_000, clusterId: about.clusterId });
  return state.stateHash;
}

/** Overwrites and deletes ten keys. From level 4 on, some have a lease, and from 5 on, a TTL. */
function aged(level: number) {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  const { random } = seededRandom();
  if (level > 0) {
    log.command(command("raiseLevel", { level }));
    for (const lease of [1, 2]) log.command(command("grant", { lease, ttlMs: 5000 }));
  }
  for (let step = 0; step < 300; step++) {
    const key = `key ${Math.floor(random() * 10)}`;
    const kind = random();
    if (kind < 0.2) log.delete(key);
    else if (kind < 0.6 || level === 0) log.set(key, `${step}`, { idempotencyKey: `${step}` });
    else {
      const expiry = kind < 0.8 || level < 5 ? { lease: 1 + (step % 2) } : { lease: 0, ttl: 9000 };
      const put = { op: "put", key, value: text(`${step}`), wantsPrevious: false, ...expiry };
      log.command(command("txn", { compares: [], success: [put], failure: [] }));
    }
    if (step === 200 && level > 0) log.command(command("compact", { revision: 100 }));
  }
  if (level > 0) log.command(command("revoke", { leases: [1], isExpiry: false }));
  return { kv, log };
}

test.each([0, 4, 5, LEVEL_MAX])(
  "at level %d, it restores the same state as a snapshot",
  (level) => {
    const { kv, log } = aged(level);
    const snapshot = snapshotOf(kv).bytes;
    const backup = backupOf(kv, () => log.set("key 1", "later"));
    expect(restoredHash(backup)).toBe(restoredHash(snapshot));
    expect(backupOf(load(snapshot))).toEqual(backup);
    const state = load(backup);
    expect(collectItems(state)).toEqual(collectItems(load(snapshot)));
    expect(load(snapshot).historyVersionCount > 0).toBe(level > 0);
    expect([state.historyBytes, state.cachedResultCount]).toEqual([0, 0]);
    expect(state.expiringKeyCount > 0).toBe(level >= 5);
  },
);

test("its size does not grow with the history", () => {
  const { kv, log } = aged(LEVEL_MAX);
  log.set("secret", "first");
  const { length } = backupOf(kv);
  for (let count = 0; count < 1000; count++) log.set("secret", `${count}`);
  expect(backupOf(kv).length).toBeLessThan(length + 20);
});

test("it is not completed if a value was corrupted in memory", () => {
  const { kv, log } = aged(LEVEL_MAX);
  log.set("key", "value");
  const { versions } = kv.openRead().state;
  const { bytes, valueStart } = versions.open(versions.newest(versions.idOf("key")));
  bytes[valueStart] ^= 1;
  expect(() => backupOf(kv)).toThrow("the state in memory is corrupt");
});
