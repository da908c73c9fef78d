/** A state built of a snapshot's parts: in one go for its reader, in moments for the loop. */
import { describe, expect, test } from "bun:test";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { RUN_KEYS, SnapshotLoader } from "../../../src/store/snapshots/snapshot-loader";
import { itemsOf, snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog } from "./applied-log";

const keyOf = (at: number) => `key-${String(at).padStart(7, "0")}`;

/** `count` keys, set in an order that is not theirs. */
function filled(count: number): KvProjection {
  const projection = new KvProjection();
  const log = new AppliedLog(projection);
  for (let at = 0; at < count; at++) log.set(keyOf((at * 7919) % count), `${at}`);
  return projection;
}

/** The state that a snapshot loads to, and what each slice cost, in µs of this process alone. */
function loaded(bytes: Uint8Array): { state: KvProjection; slicesUs: readonly number[] } {
  const makeProjection = () => new KvProjection();
  const loader = new SnapshotLoader({ file: sourceOf(bytes), expected: {}, makeProjection });
  const slicesUs: number[] = [];
  for (;;) {
    const before = process.cpuUsage();
    const whole = loader.step();
    const { system, user } = process.cpuUsage(before);
    slicesUs.push(system + user);
    if (whole) return { state: whole.state, slicesUs };
  }
}

describe("the order of the keys", () => {
  test.each([0, 1, RUN_KEYS - 1, RUN_KEYS, RUN_KEYS + 1, 2 * RUN_KEYS + 17])(
    "of %d keys is whole, and goes on as one that grew",
    (count) => {
      const grown = filled(count);
      const { state } = loaded(snapshotOf(grown, {}, 4096).bytes);
      expect(itemsOf(state)).toEqual(itemsOf(grown));
      // At both ends and on the borders of what entered the tree at once.
      const places = [0, RUN_KEYS - 1, RUN_KEYS, 2 * RUN_KEYS, count - 1];
      const log = new AppliedLog(grown, state);
      log.lastIndex = grown.appliedIndex;
      for (const at of places) log.delete(keyOf(Math.max(0, at)));
      for (const at of places) log.set(`${keyOf(Math.max(0, at))}+`, "new");
      expect(itemsOf(state)).toEqual(itemsOf(grown));
      expect(state.stateHash).toBe(grown.stateHash);
    },
  );
});

test("the last slice has no more to do than the others, however many keys there are", () => {
  const { bytes } = snapshotOf(filled(6 * RUN_KEYS), {}, 64 * 1024);
  // The best of three, because the collector's work counts too.
  const shares = [1, 2, 3].map(() => {
    const { slicesUs } = loaded(bytes);
    const wholeUs = slicesUs.reduce((sum, us) => sum + us, 0);
    return (slicesUs.at(-1) ?? 0) / wholeUs;
  });
  // All keys at once would be a fifteenth.
  expect(Math.min(...shares)).toBeLessThan(0.01);
});
