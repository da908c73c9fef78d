/**
 * Compares reads, compaction, pins and snapshots with a model that stores every revision in full.
 */
import { describe, expect, test } from "bun:test";
import { encodeCommand } from "../../../src/codec/commands";
import { textToKey } from "../../../src/model/key";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { encodeSnapshot } from "../../../src/store/snapshots/snapshot-format";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { about, snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, text } from "./applied-log";

const LEVEL = { op: "raiseLevel", idempotencyKey: null, level: 4 };
const compactTo = (revision) => ({ op: "compact", idempotencyKey: null, revision });
const KEYS = ["a", "a/b", "a/é", "b", "hot"];

function withHistory() {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command(LEVEL);
  return { kv, log };
}

/** All keys and their texts at a revision. */
const stateAt = (kv, revision) =>
  Object.fromEntries(
    KEYS.flatMap((key) => {
      const item = kv.get(textToKey(key), revision);
      return item === undefined ? [] : [[key, item.value.text]];
    }),
  );

const restored = (bytes) =>
  loadSnapshot({
    file: sourceOf(bytes),
    expected: {},
    makeProjection: () => new KvProjection(),
  }).state;

describe("a state with history", () => {
  test("reads every retained revision across compaction, pins and snapshots", () => {
    const seeds = seededRandom("history");
    for (let round = 0; round < 12; round++) {
      const { below, pick } = randomFrom(seeds.below(2 ** 31));
      const { kv, log } = withHistory();
      const states = [{}];
      const cuts = [];
      let compacted = 0;
      for (let step = 0; step < 400; step++) {
        const key = below(3) === 0 ? "hot" : pick(KEYS);
        const present = { ...states.at(-1) };
        if (below(3) === 0) {
          const { deleted } = log.delete(key);
          expect(deleted).toBe(key in present);
          delete present[key];
          if (deleted) states.push(present);
        } else {
          log.set(key, `${step}`);
          states.push({ ...present, [key]: `${step}` });
        }
        if (below(40) === 0) {
          compacted += below(kv.revision - compacted + 1);
          expect(log.command(compactTo(compacted)).kind).toBe("compacted");
        }
        if (below(40) === 0) cuts.push({ cut: kv.openView(), state: states.at(-1) });
        if (cuts.length > 0 && below(60) === 0) cuts.shift().cut.release();
        if (below(60) === 0) {
          const copy = restored(snapshotOf(kv).bytes);
          expect(copy.stateHash).toBe(kv.stateHash);
          kv.replaceState(copy);
          cuts.length = 0;
        }
        const at = compacted + below(kv.revision - compacted + 1);
        expect(stateAt(kv, at)).toEqual(states[at]);
      }
      for (let at = compacted; at <= kv.revision; at++) expect(stateAt(kv, at)).toEqual(states[at]);
      for (const { cut, state } of cuts) {
        const items = [...cut.items()].map(({ key, value }) => [key, value.text]);
        const expected = Object.entries(state).map(([key, text]) => [textToKey(key), text]);
        expect(items).toEqual(expected.sort(([one], [other]) => (one < other ? -1 : 1)));
      }
    }
  });

  test("depends only on the entries, not on pins or snapshot restores", () => {
    const [one, other] = [new KvProjection(), new KvProjection()];
    const log = new AppliedLog(one, other);
    log.command(LEVEL);
    const { below, pick } = seededRandom("history hash");
    const pins = [];
    for (let step = 0; step < 2_000; step++) {
      if (below(2) === 0) log.set(pick(KEYS), `${step}`);
      else log.delete(pick(KEYS));
      if (below(30) === 0) log.command(compactTo(Math.max(0, one.revision - below(5))));
      if (below(20) === 0) pins.push(other.openView());
      if (below(20) === 0) pins.shift()?.release();
      if (below(200) === 0) {
        other.replaceState(restored(snapshotOf(other).bytes));
        pins.length = 0;
      }
      expect(other.stateHash).toBe(one.stateHash);
    }
  });

  test("produces a valid snapshot while keys are added and removed", () => {
    const { below, pick } = seededRandom("slow snapshots");
    const { kv, log } = withHistory();
    const change = () => {
      if (below(2) === 0) log.set(pick(KEYS), `${below(1000)}`);
      else log.delete(pick(KEYS));
    };
    for (let round = 0; round < 100; round++) {
      for (let step = below(8); step >= 0; step--) change();
      if (kv.revision > kv.compactedRevision + 300) log.command(compactTo(kv.revision - 20));
      const { stateHash } = kv;
      const cut = kv.openView();
      const pieces = [];
      for (const piece of encodeSnapshot(cut, about, { snapshotBlockBytes: 400 })) {
        pieces.push(piece.slice());
        change();
      }
      cut.release();
      expect(restored(Buffer.concat(pieces)).stateHash).toBe(stateHash);
    }
  });

  test("frees compacted versions as soon as a snapshot has written them", () => {
    const { kv, log } = withHistory();
    for (let step = 0; step < 1000; step++) log.set(`${step % 7}`, `${step}`);
    const cut = kv.openView();
    log.command(compactTo(kv.revision));
    const pieces = [];
    const held = [];
    for (const piece of encodeSnapshot(cut, about, { snapshotBlockBytes: 100 })) {
      pieces.push(piece);
      held.push(kv.state.versions.heldCount);
    }
    expect(held[0]).toBeGreaterThan(990);
    expect(held[held.length >> 1]).toBeLessThan(750);
    expect(held.at(-1)).toBeLessThan(20);
    expect(restored(Buffer.concat(pieces)).stateHash).toBe(cut.head.stateHash);
  });

  test("writes the same snapshots while their history is compacted and overwritten", () => {
    const { below, pick } = seededRandom("compacted snapshots");
    const { kv, log } = withHistory();
    const put = (key) => ({
      op: "put",
      key: textToKey(key),
      value: text(`${below(99)}`),
      lease: 0,
    });
    const change = () => {
      const success = [pick(KEYS), pick(KEYS)].map((key) => ({
        ...put(key),
        wantsPrevious: false,
      }));
      if (below(3) === 0) log.delete(pick(KEYS));
      else log.command({ op: "txn", idempotencyKey: null, compares: [], success, failure: [] });
    };
    const begin = () => {
      for (let step = below(30); step >= 0; step--) change();
      const { chunks } = snapshotOf(kv, {}, 1);
      const cut = kv.openView();
      return { chunks, cut, encoding: encodeSnapshot(cut, about, { snapshotBlockBytes: 1 }) };
    };
    const writing = [begin(), begin()];
    for (let step = 0; step < 2000; step++) {
      const at = below(writing.length);
      const { chunks, cut, encoding } = writing[at];
      expect(encoding.next().value).toEqual(chunks.shift());
      if (chunks.length === 0) {
        cut.release();
        writing[at] = begin();
      }
      if (below(4) === 0) change();
      if (below(10) === 0) log.command(compactTo(kv.revision - below(10)));
    }
  });

  test("produces a valid snapshot while compacted changes are still being freed", () => {
    const { kv, log } = withHistory();
    for (let step = 0; step < 10_500; step++) log.set(`${step % 7}`, `${step}`);
    log.command(compactTo(kv.revision - 3));
    let cuts = 0;
    for (; kv.hasHistoryToFree; log.noop()) {
      expect(restored(snapshotOf(kv).bytes).stateHash).toBe(kv.stateHash);
      cuts++;
    }
    expect(cuts).toBeGreaterThan(1);
  });

  test("keeps the needed versions of a partly freed transaction, also in snapshots", () => {
    const { kv, log } = withHistory();
    for (let step = 0; step < 9_950; step++) log.set("hot", `${step}`);
    const names = Array.from({ length: 100 }, (_, at) => `${at}`);
    const put = (name) => ({ op: "put", key: textToKey(name), value: text(""), lease: 0 });
    const success = names.map((name) => ({ ...put(name), wantsPrevious: false }));
    log.command({ op: "txn", idempotencyKey: null, compares: [], success, failure: [] });
    for (const name of names) log.set(name, "again");
    log.command(compactTo(kv.revision));
    expect(kv.hasHistoryToFree).toBe(true);
    expect(restored(snapshotOf(kv).bytes).stateHash).toBe(kv.stateHash);
  });

  test("restores the later of two versions of a key with the same revision", () => {
    const { kv, log } = withHistory();
    log.set("a", "old");
    const put = { op: "put", key: textToKey("a"), value: text("new"), lease: 0 };
    const success = [put, put].map((operation) => ({ ...operation, wantsPrevious: false }));
    log.command({ op: "txn", idempotencyKey: null, compares: [], success, failure: [] });
    const copy = restored(snapshotOf(kv).bytes);
    expect(copy.get(textToKey("a"))).toEqual(kv.get(textToKey("a")));
    const both = new AppliedLog(kv, copy);
    both.lastIndex = kv.appliedIndex;
    both.set("a", "newer");
    expect(copy.stateHash).toBe(kv.stateHash);
  });

  test("lists each key of a view once while keys are added and removed", () => {
    const { kv, log } = withHistory();
    for (const key of ["a", "hot"]) log.set(key, "old");
    const cut = kv.openView();
    log.set("b", "new");
    const items = cut.items();
    const first = items.next().value;
    // The key is freed, and another key's next version reuses its slot.
    log.delete("b");
    log.set("a", "newer");
    log.command(compactTo(kv.revision));
    log.set("hot", "newer");
    const pairs = [first, ...items].map(({ key, value }) => [key, value.text]);
    expect(pairs).toEqual([
      ["a", "old"],
      ["hot", "old"],
    ]);
  });

  test("starts after the level raise, and compacting to that point changes nothing", () => {
    const kv = new KvProjection();
    const log = new AppliedLog(kv);
    log.set("a", "1");
    log.command(LEVEL);
    log.command(compactTo(1));
    expect([kv.compactedRevision, kv.changes.oldestRevision]).toEqual([1, 2]);
  });

  test("rejects a compacted or future revision", () => {
    const { kv, log } = withHistory();
    for (let count = 0; count < 5; count++) log.set("a", `${count}`);
    expect(log.command(compactTo(6))).toMatchObject({ kind: "refused", reason: "futureRevision" });
    expect(log.command(compactTo(3))).toMatchObject({ kind: "compacted", compactedRevision: 3 });
    expect(log.command(compactTo(2))).toMatchObject({ kind: "refused", reason: "compacted" });
    expect(kv.compactedRevision).toBe(3);
  });

  test("frees all memory of old versions after compaction", () => {
    const { kv, log } = withHistory();
    const write = (count) => {
      for (let at = 0; at < count; at++) log.set(`${at % 50}`, "x".repeat(100));
      log.command(compactTo(kv.revision));
      // Each entry frees part of the backlog.
      while (kv.hasHistoryToFree) log.noop();
    };
    write(5_000);
    const { historyBytes } = kv;
    write(20_000);
    expect(kv.historyBytes).toBeLessThanOrEqual(historyBytes);
    expect(kv.size).toBe(50);
  });

  test.each([1, 2, 3])("fails an assertion for the unused level %d", (level) => {
    const log = new AppliedLog(new KvProjection());
    expect(() => log.command({ ...LEVEL, level })).toThrow("no level 1 to 3");
  });

  test("retains no old versions at level 0", () => {
    const kv = new KvProjection();
    const log = new AppliedLog(kv);
    log.set("a", "1");
    log.set("a", "2");
    log.delete("a");
    expect(kv.historyBytes).toBe(0);
    expect(kv.compactedRevision).toBe(3);
    expect(encodeCommand(LEVEL)).toEqual(new Uint8Array([0x93, 2, 0, 4]));
  });
});
