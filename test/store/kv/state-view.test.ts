import { describe, expect, test } from "bun:test";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import type { StateView } from "../../../src/store/kv/state-view";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { collectItems, foldOf } from "../snapshots/snapshot-rig";
import { AppliedLog } from "./applied-log";

/** The contents that a view must preserve. */
function witnessOf(kv: KvProjection) {
  const { appliedIndex, appliedTerm, lastTimeMs, revision, size, stateHash } = kv;
  return {
    appliedIndex,
    appliedTerm,
    lastTimeMs,
    revision,
    size,
    stateHash,
    items: collectItems(kv),
  };
}

function readCut(cut: StateView): ReturnType<typeof witnessOf> {
  return {
    appliedIndex: cut.head.lastIndex,
    appliedTerm: cut.head.lastTerm,
    lastTimeMs: cut.head.timeMs,
    revision: cut.head.revision,
    size: cut.head.keyCount,
    stateHash: cut.head.stateHash,
    items: [...cut.items()],
  };
}

describe("a state view", () => {
  test("is unaffected by writes during iteration", () => {
    const random = seededRandom("state cut");
    for (let round = 0; round < 20; round++) {
      const { below, pick } = randomFrom(random.below(2 ** 31));
      const kv = new KvProjection();
      const log = new AppliedLog(kv);
      const write = () => {
        const key = `${below(40)}`;
        if (below(3) === 0) log.delete(key);
        else log.set(key, `${below(1000)}`);
      };
      for (let count = below(100); count > 0; count--) write();
      const cuts: { cut: StateView; seen: unknown[]; left: Iterator<unknown>; all: unknown[] }[] =
        [];
      for (let step = 0; step < 200; step++) {
        write();
        if (below(20) === 0) {
          const cut = kv.openView();
          cuts.push({ cut, seen: [], left: cut.items(), all: witnessOf(kv).items as unknown[] });
        }
        if (cuts.length === 0) continue;
        const { left, seen } = pick(cuts);
        const next = left.next();
        if (!next.done) seen.push(next.value);
      }
      for (const { all, cut, left, seen } of cuts) {
        for (let next = left.next(); !next.done; next = left.next()) seen.push(next.value);
        expect(seen).toEqual(all);
        expect([...cut.items()]).toEqual(all as never[]);
      }
    }
  });

  test("stays consistent across batches while every key is changed or deleted", () => {
    const kv = new KvProjection();
    const log = new AppliedLog(kv);
    for (let key = 0; key < 1_000; key++) log.set(`${key}`, "old");
    const all = collectItems(kv);
    const cut = kv.openView();
    const seen: unknown[] = [];
    for (const item of cut.items()) {
      seen.push(item);
      const key = 999 - seen.length;
      if (key % 3 === 0) log.delete(`${key}`);
      else log.set(`${key}`, "new");
      log.set(`new ${key}`, "new");
    }
    expect(seen).toEqual(all as never[]);
  });

  test("reports the metadata of the state for any size", () => {
    for (const count of [0, 1, 50]) {
      const kv = foldOf(count);
      const before = witnessOf(kv);
      const cut = kv.openView();
      foldOf(count + 60, kv);
      expect(readCut(cut)).toEqual(before);
      expect(kv.stateHash).toBe(foldOf(count + 60).stateHash);
    }
  });

  test("keeps cached results that are evicted later", () => {
    const kv = new KvProjection({ ageMsMin: 0, newerKeysMin: 1, evictionsPerEntryMax: 4 });
    const log = new AppliedLog(kv);
    const remember = (name: string) => {
      log.timeMs += 10;
      log.set("a", "1", { idempotencyKey: name });
    };
    remember("one");
    remember("two");
    const cut = kv.openView();
    const keys = () => Array.from(cut.cachedResults(), ({ key }) => key);
    for (const name of ["three", "four", "five"]) remember(name);
    expect(cut.head.cachedResultCount).toBe(2);
    expect(keys()).toEqual(["one", "two"]);
    expect(Array.from(new KvProjection().openView().cachedResults())).toEqual([]);
  });

  test("cannot be read after its release", () => {
    const cut = foldOf(9).openView();
    cut.release();
    expect(() => [...cut.items()]).toThrow("a view is read before it is released");
  });
});

describe("adopting another state", () => {
  test("copies all of it, and later entries apply identically", () => {
    const kv = foldOf(5);
    const other = foldOf(40);
    kv.replaceState(other);
    expect(witnessOf(kv)).toEqual(witnessOf(foldOf(40)));
    expect(witnessOf(other)).toEqual(witnessOf(new KvProjection()));
    expect(witnessOf(foldOf(70, kv))).toEqual(witnessOf(foldOf(70)));
  });

  test("leaves open views on their original state", () => {
    const [kv, other] = [foldOf(20), foldOf(40)];
    const [cut, cutOfOther] = [kv.openView(), other.openView()];
    kv.replaceState(other);
    foldOf(80, kv);
    expect(readCut(cut)).toEqual(witnessOf(foldOf(20)));
    expect(readCut(cutOfOther)).toEqual(witnessOf(foldOf(40)));
  });
});
