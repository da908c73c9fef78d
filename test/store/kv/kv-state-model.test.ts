/** Compares the state with a `Map` while it grows, shrinks, is copied and is restored. */
import { expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import type { KeyValue } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import type { StateView } from "../../../src/store/kv/state-view";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { randomFrom, type SeededRandom, seededRandom } from "../../support/seeded-random";
import { collectItems, snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog } from "./applied-log";

type Model = Map<string, string>;

const ROUNDS = 3;
const STEPS = 6_000;
/** The length of each growing or shrinking phase. */
const TIDE_STEPS = 1_500;
const BLOCK_BYTES = 4_096;

/** Edge cases for encoding and ordering: markers, UTF-8 boundaries, lengths and surrogates. */
const ODD_KEYS = [
  ...["", "\u0000", "\u007f", "\u0080", "\u07ff", "\u0800", "\ud7ff", "\ue000"],
  ...["\ufeff", "\ufeffa", "\ufffd", "\uffff", "\u{10000}", "\u{10ffff}", "é", "e\u0301"],
  ...["a".repeat(48), "a".repeat(49), "a".repeat(63), "a".repeat(64), "a".repeat(1_024)],
  ...["é".repeat(32), `${"a".repeat(63)}é`, "😀".repeat(256)],
];

/** Usually short, but occasionally as large as a memory chunk or larger. */
function randomText({ below }: SeededRandom, step: number): string {
  if (below(300) === 0) return "x".repeat(below(300_000));
  return below(20) === 0 ? "ü".repeat(below(3_000)) : `${step}`;
}

const plain = (items: readonly KeyValue[]) =>
  items.map(({ key, value }) => [key, value.kind === "text" ? value.text : value.kind]);
const sorted = (model: Model) => [...model].sort(([one], [other]) => (one < other ? -1 : 1));

function expectState(kv: KvProjection, model: Model): void {
  expect(kv.size).toBe(model.size);
  const items = collectItems(kv);
  expect(plain(items)).toEqual(sorted(model));
  for (const item of items) expect(kv.get(item.key)).toEqual(item);
}

/** Copies the state through a snapshot. */
function restored(kv: KvProjection): KvProjection {
  const { bytes } = snapshotOf(kv, {}, BLOCK_BYTES);
  const makeProjection = () => new KvProjection();
  return loadSnapshot({ file: sourceOf(bytes), expected: {}, makeProjection }).state;
}

test("the state and all its views match a Map under random writes", () => {
  const seeds = seededRandom("state beside a map");
  for (let round = 0; round < ROUNDS; round++) {
    const random = randomFrom(seeds.below(2 ** 31));
    const { below, pick } = random;
    const kv = new KvProjection();
    const log = new AppliedLog(kv);
    const model: Model = new Map();
    const cuts: { cut: StateView; items: ReturnType<typeof sorted> }[] = [];
    const range = [40, 400, 4_000][round] ?? 0;
    for (let step = 0; step < STEPS; step++) {
      const text = below(6) === 0 ? pick(ODD_KEYS) : `key ${below(range)}`;
      const key = textToKey(text);
      expect(kv.get(key) !== undefined).toBe(model.has(key));
      const isEbb = Math.floor(step / TIDE_STEPS) % 2 === 1;
      if (below(10) < (isEbb ? 7 : 2)) {
        expect(log.delete(text)).toMatchObject({ deleted: model.delete(key) });
      } else {
        const value = randomText(random, step);
        log.set(text, value);
        model.set(key, value);
      }
      if (below(600) === 0) cuts.push({ cut: kv.openView(), items: sorted(model) });
      if (below(2_000) === 0) kv.replaceState(restored(kv));
    }
    expectState(kv, model);
    const copy = restored(kv);
    expectState(copy, model);
    expect(copy.stateHash).toBe(kv.stateHash);
    for (const { cut, items } of cuts) expect(plain([...cut.items()])).toEqual(items);
  }
});
