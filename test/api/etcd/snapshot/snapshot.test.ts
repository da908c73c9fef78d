/** Moves stores through etcd's snapshot format, and feeds damaged files to the reader. */
import { describe, expect, test } from "bun:test";
import { encode } from "../../../../src/api/etcd/protocol/binary";
import { BoltReader } from "../../../../src/api/etcd/snapshot/bolt-reader";
import type { BoltBuckets } from "../../../../src/api/etcd/snapshot/bolt-writer";
import {
  encodeRecord,
  encodeRevision,
  encodeU64,
  HASH_BYTES,
} from "../../../../src/api/etcd/snapshot/database";
import { EtcdSnapshot } from "../../../../src/api/etcd/snapshot/snapshot-reader";
import { planSnapshot } from "../../../../src/api/etcd/snapshot/snapshot-writer";
import { runToEnd } from "../../../../src/base/sliced";
import { finalId } from "../../../../src/model/cluster-id";
import { StartupError } from "../../../../src/model/errors";
import { LEVEL_MAX } from "../../../../src/model/levels";
import { KEY_BYTES_MAX, LEASE_TTL_MS_MAX } from "../../../../src/model/limits";
import { ALWAYS, setTxn } from "../../../../src/model/single-key";
import {
  clusterId,
  type Key,
  type LeaseId,
  leaseId,
  logIndex,
  revision,
} from "../../../../src/model/types";
import { RESTORE_STEP, rehearseRestore } from "../../../../src/store/directory/restore";
import { KvProjection } from "../../../../src/store/kv/kv-projection";
import { AppliedLog, text } from "../../../store/kv/applied-log";
import { SnapshotRig } from "../../../store/snapshots/snapshot-rig";
import { readRange } from "../../../support/projection-reads";
import { seededRandom } from "../../../support/seeded-random";
import { bytes, complete, contextOf, testEtcd } from "../test-calls";
import { fileOf, finish, importSnapshot, writeBolt, writeSnapshot } from "./files";

const { below, pick } = seededRandom("etcd snapshots");
const LEASES = [7, 2n ** 62n + 1n, 2n ** 64n - 5n].map(leaseId);
const ONCE = { idempotencyKey: null } as const;

function createStore(level = LEVEL_MAX) {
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

const readKeys = (store: KvProjection, at = store.revision) =>
  readRange(store, { key: "" as Key, end: "" as Key, revision: at }).items();

/** Everything that a client can read. A watch may start after the compacted revision. */
function describeStore(store: KvProjection) {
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

function save(store: KvProjection, timeMs: number | null = null): Buffer {
  const image = runToEnd(store.openImage(0));
  const file = writeSnapshot({ ...image, timeMs });
  image.release();
  return file;
}

const sourceOf = (file: Uint8Array) => ({
  ...fileOf(file),
  asImage: () => new EtcdSnapshot(fileOf(file), () => {}),
});

describe("a snapshot of Balsa", () => {
  test("has the keys, history and leases of its first step, whatever is applied later", () => {
    for (let round = 0; round < 20; round++) {
      const { change, log, store } = createStore(round % 10 === 0 ? 0 : LEVEL_MAX);
      change(below(150));
      const expected = describeStore(store);
      const disturb = <Result>(steps: Iterator<unknown, Result>): Result => {
        for (let step = steps.next(); ; step = steps.next()) {
          if (step.done) return step.value;
          change(5);
          if (store.level > 0) log.command({ op: "compact", revision: store.revision, ...ONCE });
        }
      };
      const { byteLength, chunks } = disturb(planSnapshot(disturb(store.openImage(0))));
      const parts: Uint8Array[] = [];
      for (const chunk of chunks) {
        parts.push(chunk);
        change(20);
      }
      const file = Buffer.concat(parts);
      expect(file).toHaveLength(byteLength);
      for (const one of [file, file.subarray(0, -HASH_BYTES)]) {
        expect(describeStore(importSnapshot(one).store)).toEqual(expected);
      }
    }
  });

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

  test("without a hash is refused or restored, and never crashes the reader", () => {
    // Most bytes are padding or values, so the damage goes to the headers and the records.
    const reader = new BoltReader(fileOf(bare));
    const targets = Array.from({ length: bare.length / 4096 }, (_, page) => page * 4096);
    for (const { key, value } of ["key", "lease", "balsa"].flatMap((name) => [
      ...reader.entries(name),
    ])) {
      targets.push(key.byteOffset - bare.byteOffset, value.byteOffset - bare.byteOffset);
    }
    let refused = 0;
    for (let round = 0; round < 600; round++) {
      const file = Buffer.from(bare);
      for (let left = 1 + below(3); left > 0; left--) {
        const at = Math.min(pick(targets) + below(32), file.length - 8);
        file.fill(pick([0, 0xff, below(256)]), at, at + pick([1, 1, 2, 8]));
      }
      if (isRefused(file)) refused++;
    }
    expect(refused).toBeGreaterThan(200);
  });
});
