import { describe, expect, test } from "bun:test";
import { runToEnd } from "../../../src/base/sliced";
import { textToKey } from "../../../src/model/key";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { canonical, KvModel } from "../../checker/models/kv-model";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, text } from "./applied-log";
import { pageOf } from "./pages";

const grantOf = (ttlMs, lease = 0) => ({ op: "grant", idempotencyKey: null, lease, ttlMs });
const renewOf = (...leases) => ({ op: "renew", idempotencyKey: null, leases });
const revokeOf = (leases, isExpiry = false) => ({
  op: "revoke",
  idempotencyKey: null,
  leases,
  isExpiry,
});
const put = (key, lease, value = "1") => ({
  op: "put",
  key: textToKey(key),
  value: value === null ? null : text(value),
  lease,
  wantsPrevious: false,
});
const txn = (...success) => ({
  op: "txn",
  idempotencyKey: null,
  compares: [],
  success,
  failure: [],
});

function leasing() {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", idempotencyKey: null, level: 4 });
  const keys = () =>
    pageOf(kv, { prefix: "", after: null, limit: 99, bytesMax: 1e9 }).items.map(({ key }) => key);
  return { keys, kv, log };
}

const restored = (kv) => {
  const file = sourceOf(snapshotOf(kv).bytes);
  return loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() }).state;
};

describe("a lease", () => {
  test("can have a 64-bit ID, which survives a snapshot", () => {
    const { keys, kv, log } = leasing();
    const [one, next, last] = [2n ** 62n, 2n ** 62n + 1n, 2n ** 64n - 1n];
    for (const id of [last, one, next]) {
      const granted = { ...grantOf(5000, id), idempotencyKey: `${id}` };
      expect(log.command(granted)).toMatchObject({ lease: id });
      expect(log.command(granted)).toMatchObject({ lease: id });
      log.command(txn(put(`k${id}`, id)));
    }
    const copy = restored(kv);
    expect(copy.contentHash).toBe(kv.contentHash);
    expect(copy.get(`k${one}`)).toMatchObject({ lease: one });
    expect(copy.leases.list({ after: one, limit: 9 }).ids).toEqual([next, last]);
    const isOf = (operand) => ({ key: `k${one}`, end: null, target: "lease", operand });
    const compares = [
      { ...isOf(one), relation: "equal" },
      { ...isOf(next), relation: "less" },
      { ...isOf(7), relation: "greater" },
    ];
    expect(log.command({ ...txn(), compares })).toMatchObject({ path: "1" });
    expect(log.command(renewOf(one, 7))).toMatchObject({ ttlsMs: [5000, 0] });
    log.command(revokeOf([one]));
    expect(keys()).toEqual([`k${last}`, `k${next}`]);
  });

  test("deletes its keys in key order at one revision when it is revoked", () => {
    const { keys, kv, log } = leasing();
    const { lease } = log.command(grantOf(5000));
    expect(lease).toBe(log.lastIndex);
    log.command(txn(put("b", lease), put("a", lease), put("c", 0)));
    expect(kv.get("a")).toMatchObject({ lease });
    expect(kv.get("c")).not.toHaveProperty("lease");
    expect(log.command(revokeOf([lease]))).toMatchObject({ kind: "revoked", changes: 2 });
    expect(keys()).toEqual(["c"]);
    const { changes } = kv;
    expect([changes.keyAt(changes.end - 2), changes.keyAt(changes.end - 1)]).toEqual(["a", "b"]);
    expect(kv.revision).toBe(2);
    expect(log.command(revokeOf([lease]))).toMatchObject({ reason: "leaseNotFound" });
    expect(log.command(txn(put("a", lease)))).toMatchObject({ reason: "leaseNotFound" });
  });

  test("detaches a key that is deleted, or set with no or another lease", () => {
    const { keys, log } = leasing();
    const first = log.command(grantOf(5000)).lease;
    const second = log.command(grantOf(5000)).lease;
    log.command(txn(...["plain", "moved", "kept", "deleted"].map((key) => put(key, first))));
    log.set("plain", "2");
    log.delete("deleted");
    log.set("deleted", "2");
    log.command(txn(put("moved", second), put("kept", null, null)));
    log.command(revokeOf([first]));
    expect(keys()).toEqual(["deleted", "moved", "plain"]);
    log.command(revokeOf([second]));
    expect(keys()).toEqual(["deleted", "plain"]);
  });

  test("expires only when its TTL has passed since the last renewal", () => {
    const { kv, log } = leasing();
    const due = (atMs) => runToEnd(kv.leases.takeDue(atMs, { isEnding: true }));
    const { lease } = log.command(grantOf(5000));
    const startMs = log.timeMs;
    log.timeMs += 4000;
    expect(log.command(renewOf(lease, 999)).ttlsMs).toEqual([5000, 0]);
    log.timeMs = startMs + 8999;
    expect(due(startMs + 8999)).toEqual([]);
    expect(log.command(revokeOf([lease], true))).toMatchObject({ reason: "leaseNotFound" });
    log.timeMs++;
    expect(due(log.timeMs)).toEqual([lease]);
    // An expired lease is reported again until it is revoked.
    expect(due(log.timeMs)).toEqual([]);
    expect(due(log.timeMs + 1500)).toEqual([lease]);
    expect(log.command(revokeOf([lease], true))).toMatchObject({ kind: "revoked", changes: 0 });
    expect(due(log.timeMs + 9000)).toEqual([]);
  });

  test("is promptly expired by a new leader that was a follower at its deadline", () => {
    const { kv, log } = leasing();
    const { lease } = log.command(grantOf(5000));
    log.timeMs += 5000;
    expect(runToEnd(kv.leases.takeDue(log.timeMs, { isEnding: false }))).toEqual([lease]);
    expect(runToEnd(kv.leases.takeDue(log.timeMs + 500, { isEnding: true }))).toEqual([lease]);
  });

  test("gets the requested ID or the next free one", () => {
    const { kv, log } = leasing();
    const chosen = log.lastIndex + 2;
    expect(log.command(grantOf(5000, chosen)).lease).toBe(chosen);
    expect(log.command(grantOf(5000)).lease).toBe(chosen + 1);
    expect(log.command(grantOf(5000, chosen))).toMatchObject({ reason: "leaseExists" });
    log.command(grantOf(5000, 1));
    expect(kv.leases.list({ after: 0, limit: 2 })).toEqual({ ids: [1, chosen], more: true });
    expect(kv.leases.list({ after: 1, limit: 2 })).toEqual({
      ids: [chosen, chosen + 1],
      more: false,
    });
  });

  test("is granted once per idempotency key", () => {
    const { kv, log } = leasing();
    const command = { ...grantOf(5000), idempotencyKey: "k" };
    const first = log.command(command);
    expect(restored(kv).stateHash).toBe(kv.stateHash);
    expect(log.command(command)).toEqual(first);
    expect(log.command({ ...command, ttlMs: 6000 }).kind).toBe("idempotencyMismatch");
  });
});

test("matches the reference model, also after a snapshot", () => {
  const seeds = seededRandom("leases");
  for (let round = 0; round < 10; round++) {
    const { below, pick } = randomFrom(seeds.below(2 ** 31));
    const kv = new KvProjection();
    const model = new KvModel(kv.limits);
    const log = new AppliedLog({
      apply(entry) {
        const answer = kv.apply(entry);
        model.apply(entry);
        return answer;
      },
    });
    log.command({ op: "raiseLevel", idempotencyKey: null, level: 6 });
    const ids = [7];
    for (let step = 0; step < 200; step++) {
      log.timeMs += below(900);
      const lease = pick(ids);
      const result = log.command(
        pick([
          grantOf(1000 + below(4000), below(3) === 0 ? 1 + below(300) : 0),
          renewOf(lease, pick(ids)),
          revokeOf([lease, pick(ids)], below(3) > 0),
          txn(put(pick(["a", "b", "c"]), pick([0, lease, null])), put("d", lease)),
          txn({ op: "delete", key: "a", end: "c", wantsPrevious: false }),
        ]),
      );
      if (result.kind === "granted") ids.push(result.lease);
      expect(canonical(result)).toBe(model.expected(log.lastIndex).answer);
      if (below(20) !== 0) continue;
      const copy = restored(kv);
      expect(copy.stateHash).toBe(kv.stateHash);
      kv.replaceState(copy);
    }
  }
});
