/** Moves stores through etcd's snapshot format, and feeds damaged files to the reader. */

import { describe, expect, test } from "bun:test";
import { encode } from "../../../../src/api/etcd/protocol/binary";
import type { BoltBuckets } from "../../../../src/api/etcd/snapshot/bolt-writer";
import {
  encodeRecord,
  encodeRevision,
  encodeU64,
  HASH_BYTES,
} from "../../../../src/api/etcd/snapshot/database";
import { runToEnd } from "../../../../src/base/sliced";
import { finalId } from "../../../../src/model/cluster-id";
import { StartupError } from "../../../../src/model/errors";
import { KEY_BYTES_MAX, LEASE_TTL_MS_MAX } from "../../../../src/model/limits";
import { clusterId, type Key, leaseId, logIndex, revision } from "../../../../src/model/types";
import { RESTORE_STEP, rehearseRestore } from "../../../../src/store/directory/restore";
import { AppliedLog } from "../../../store/kv/applied-log";
import { SnapshotRig } from "../../../store/snapshots/snapshot-rig";
import { bytes, complete, contextOf, testEtcd } from "../test-calls";
import { finish, importSnapshot, writeBolt, writeSnapshot } from "./files";
import {
  below,
  createStore,
  describeStore,
  ONCE,
  readKeys,
  save,
  sourceOf,
} from "./snapshot-setup";

describe("a snapshot of Balsa", () => {
  test("turns the TTLs of keys into leases with the remaining time", () => {
    const { log, put, store } = createStore();
    for (const [key, ttlMs] of Object.entries({ a: 30_100, b: 30_900, c: 5000 }))
      put(key, { ttlMs });
    const image = runToEnd(store.openImage(log.timeMs + 10_000));
    const moved = importSnapshot(writeSnapshot(image)).store;
    const ttlsMs = readKeys(moved).map(({ lease }) => lease && moved.leases.get(lease)?.ttlMs);
    expect(ttlsMs).toEqual([21_000, 21_000, 2000]);
    expect(moved.leases.size).toBe(2);
  });

  test("keeps a key's TTL or its lease, whichever ends first, and lists what is lost", () => {
    const { log, put, store } = createStore();
    const lease = leaseId(7);
    log.command({ op: "grant", lease, ttlMs: 60_000, ...ONCE });
    put("early", { lease, ttlMs: 30_000 });
    put("late", { lease, ttlMs: 90_000 });
    for (let at = 10; at < 22; at++) log.set(`n${at}`, { kind: "json", json: "1" });
    const { store: moved, warnings } = importSnapshot(save(store, log.timeMs));
    const [early, late] = readKeys(moved).map((item) => moved.leases.get(item.lease));
    expect([early?.ttlMs, late?.id]).toEqual([30_000, lease]);
    expect(warnings).toEqual([
      expect.stringMatching(/only the TTL: "early"$/),
      expect.stringMatching(/only the lease: "late"$/),
      expect.stringMatching(/become text: "n10", .*"n19" and 2 more$/),
    ]);
  });

  test("lists what etcd cannot express of the accounts", async () => {
    const { enableAuth, service } = testEtcd();
    const token = await enableAuth({ ann: { cluster: "operate", write: ["a" as Key] } });
    const image = await service.call({ token }, { kind: "image" }, { timeoutMs: 1000 });
    const { warnings } = importSnapshot(writeSnapshot(image));
    image.release();
    expect(warnings.map((warning) => warning.replace("after a move to etcd, ", ""))).toEqual([
      'the account "ann" needs a new password',
      'the account "ann" loses the right operate',
      'the account "ann" can also delete the keys that it may write but not read',
      'the account "admin" is left out, because it has a token',
      "no administrator can sign in",
    ]);
  });

  test("is streamed in bounded messages that count down to the hash", async () => {
    const { calls, put } = testEtcd();
    await put("a", "x".repeat(1_000_000));
    async function* requests() {
      yield complete("SnapshotRequest", {});
    }
    const stream = calls["/etcdserverpb.Maintenance/Snapshot"]?.(requests(), contextOf());
    const responses = await Array.fromAsync(stream ?? []);
    const blobs = responses.map(({ blob = bytes("") }) => blob);
    const file = Buffer.concat(blobs);
    expect(Math.max(...blobs.map(({ length }) => length))).toBe(128 * 1024);
    expect(responses[0]?.remaining_bytes).toBe(file.length - 128 * 1024);
    expect(blobs.at(-1)).toHaveLength(HASH_BYTES);
    expect(importSnapshot(file).store.byteLength).toBe(1_000_001);
  });
});

describe("a restore", () => {
  const resolveClusterId = () => clusterId("a".repeat(32));
  const { log, put, store } = createStore();
  log.command({ op: "grant", lease: leaseId(7), ttlMs: 60_000, ...ONCE });
  for (const key of ["a", "a", "b"]) put(key, { lease: leaseId(7) });

  function restore(file: Uint8Array) {
    const rig = new SnapshotRig();
    const { projection } = rig.open({ restoreFrom: sourceOf(file), resolveClusterId });
    const next = new AppliedLog(projection);
    next.lastIndex = projection.appliedIndex;
    expect(projection.isRestoring).toBeTrue();
    const id = finalId(projection.clusterId ?? resolveClusterId(), "f".repeat(16));
    next.command({ op: "finishRestore", clusterId: id, revision: revision(5e13), ...ONCE });
    expect(projection.isRestoring).toBeFalse();
    return { projection, rig, timeMs: next.timeMs };
  }

  test("of etcd's snapshot keeps the revision and history, and starts the leases", () => {
    const { projection, timeMs } = restore(save(store));
    expect(describeStore(projection)).toEqual(describeStore(store));
    expect(projection.leases.get(leaseId(7))?.deadlineMs).toBe(timeMs + 60_000);
    expect(projection.appliedIndex).toBe(logIndex(RESTORE_STEP + 1));
  });

  test("of Balsa's own snapshot raises the revision, like that of a backup", () => {
    const { projection } = restore(save(store, log.timeMs));
    expect(projection).toMatchObject({ revision: 5e13, compactedRevision: 5e13 });
    expect(readKeys(projection)).toEqual(readKeys(store));
  });

  test("can be repeated with the same file, but not with another", () => {
    const { rig } = restore(save(store));
    const reopen = (file: Uint8Array) => {
      rig.close();
      return rig.open({ restoreFrom: sourceOf(file), resolveClusterId });
    };
    expect(reopen(save(store)).projection.size).toBe(2);
    expect(() => reopen(save(createStore().store))).toThrow("a backup other than test.db");
  });
});

describe("a database of etcd", () => {
  const record = (main: number, sub: number, key: string, more: object | null = {}) => ({
    key: encodeRevision({ main, sub, isTombstone: more === null }),
    value: encode("KeyValue", {
      key: bytes(key),
      ...(more && { create_revision: main, mod_revision: main, version: 1, ...more }),
    }),
  });
  const compactedAt = (main: number, name = "scheduledCompactRev") => ({
    meta: () => [{ key: bytes(name), value: encodeRevision({ main, sub: 0, isTombstone: false }) }],
  });
  const database = (records: ReturnType<typeof record>[], more: BoltBuckets = {}) =>
    writeBolt({ auth: () => [], meta: () => [], key: () => records, ...more });

  test("keeps the last change of a key within a revision", () => {
    const records = [record(2, 0, "a"), record(3, 0, "a", null), record(3, 1, "a")];
    const file = database([...records, record(3, 2, "b"), record(3, 3, "b", null)]);
    const { store } = importSnapshot(file);
    expect(readKeys(store)).toMatchObject([{ key: "a", createRevision: 2 }]);
    expect(finish(rehearseRestore(sourceOf(file)))).toMatchObject({ keys: 1, revision: 2 });
  });

  test("finishes a compaction, and takes the revision from it if no record is left", () => {
    const records = [record(3, 0, "a"), record(5, 0, "gone", null), record(6, 0, "a")];
    const { store } = importSnapshot(database(records, compactedAt(9)));
    expect(store).toMatchObject({ revision: 8, compactedRevision: 8, historyBytes: 0, size: 1 });
  });

  test("follows --bump-revision", () => {
    const bump = { ...record(1002, 0, ""), value: bytes("") };
    const { store } = importSnapshot(database([record(2, 0, "a"), bump], compactedAt(1002)));
    expect(store).toMatchObject({ revision: 1001, size: 1 });
  });

  test("keeps a key whose lease is missing, and says so", () => {
    const { store, warnings } = importSnapshot(database([record(2, 0, "a", { lease: 0xabn })]));
    expect(store.leases.get(leaseId(0xab))?.ttlMs).toBe(LEASE_TTL_MS_MAX);
    expect(warnings).toEqual([
      expect.stringMatching(/no SHA-256/),
      expect.stringMatching(/lease ab/),
    ]);
  });

  test("drops the oldest history beyond the limit, and says so", () => {
    const value = bytes("x".repeat(960));
    const records = Array.from({ length: 50 }, (_, at) => record(at + 2, 0, "a", { value }));
    const { store, warnings } = importSnapshot(database(records), 10_010);
    expect(store).toMatchObject({ revision: 50, compactedRevision: 41, historyBytes: 10_010 });
    expect(warnings.at(-1)).toContain("of the history are imported");
  });

  const entry = (key: string, value = "") => ({ key: bytes(key), value: bytes(value) });
  const version = (cluster: string, storage?: string) => ({
    cluster: () => [entry("clusterVersion", cluster)],
    meta: () => [
      entry("confState", '{"voters":[1]}'),
      ...(storage === undefined ? [] : [entry("storageVersion", storage)]),
    ],
  });

  test.each<[string, string | undefined]>([
    ["3.0.0", undefined],
    ["3.3.0", undefined],
    ["3.6.0", undefined],
    ["3.5.0", ""],
    ["3.6.0", "3.6.0"],
    ["3.7.0", "3.7.0"],
    ["3.8.0", "3.7.0"],
  ])("is read with cluster version %p and storage version %p", (cluster, storage) => {
    const { store } = importSnapshot(database([record(2, 0, "a")], version(cluster, storage)));
    expect(store).toMatchObject({ revision: 1, size: 1 });
  });

  test("skips the deletion that recent versions keep at the compacted revision", () => {
    const records = [record(2, 0, "a"), record(5, 0, "gone", null)];
    const { store } = importSnapshot(database(records, compactedAt(5)));
    expect(store).toMatchObject({ revision: 4, compactedRevision: 4, size: 1 });
  });

  test("lists alarms, unknown buckets and changed TTLs", () => {
    const lease = { key: encodeU64(7), value: encodeRecord("Lease", { ID: 7n, TTL: 1 }) };
    const more = { alarm: () => [entry("x")], quota: () => [entry("x")], lease: () => [lease] };
    expect(importSnapshot(database([], more)).warnings.slice(1)).toEqual([
      "leases whose TTL is raised or lowered to Balsa's limit: 1",
      expect.stringContaining("active alarm"),
      'the unknown bucket "quota" is not imported',
    ]);
  });

  const huge = { value: new Uint8Array(17 * 2 ** 20) };
  test.each<[RegExp, () => Buffer]>([
    [/format of etcd 3.8.0, and Balsa reads/, () => database([], version("3.6.0", "3.8.0"))],
    [/format of etcd 3.10.0/, () => database([], version("3.7.0", "3.10.0"))],
    [/format of etcd 4.0.0/, () => database([], version("4.0.0"))],
    [/not one of etcd/, () => writeBolt({ other: () => [] })],
    [/"k+…" has \d+ bytes/, () => database([record(2, 0, "k".repeat(KEY_BYTES_MAX + 1))])],
    [/"a" has a value of \d+ bytes/, () => database([record(2, 0, "a", huge)])],
    [/above the limit/, () => database([], compactedAt(2 ** 60))],
    [/before revision 4 are missing/, () => database([record(2, 0, "a"), record(4, 0, "b")])],
    [/revision 2 is malformed/, () => database([record(2, 0, "a", { mod_revision: 9 })])],
  ])("is refused: %p", (cause, create) => {
    expect(() => importSnapshot(create())).toThrow(cause);
  });
});

describe("a damaged file", () => {
  const { change, log, store } = createStore();
  change(80);
  const intact = save(store, log.timeMs);
  const bare = intact.subarray(0, -HASH_BYTES);

  /** Any other error is a crash, and fails the test. */
  function isRefused(file: Uint8Array): boolean {
    try {
      finish(rehearseRestore(sourceOf(file)));
      return false;
    } catch (error) {
      if (error instanceof StartupError && error.code === "data_unreadable") return true;
      throw error;
    }
  }

  test("is refused wherever it is cut", () => {
    const ends = Array.from({ length: 200 }, () => below(bare.length));
    for (let end = 0; end < bare.length; end += 512) ends.push(end, end + HASH_BYTES);
    ends.push(bare.length + 1, intact.length - 1);
    expect(ends.filter((end) => !isRefused(intact.subarray(0, end)))).toEqual([]);
    expect([isRefused(bare), isRefused(intact)]).toEqual([false, false]);
  });

  test("with a hash is refused whichever bit is flipped", () => {
    for (let round = 0; round < 200; round++) {
      const [file, at] = [Buffer.from(intact), below(intact.length)];
      file.writeUInt8(file.readUInt8(at) ^ (1 << below(8)), at);
      expect(() => importSnapshot(file)).toThrow("its SHA-256 does not match");
    }
  });
});
