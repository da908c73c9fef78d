/** Tests that a state is built from a snapshot correctly and in short steps. */
import { describe, expect, test } from "bun:test";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { SnapshotLoader } from "../../../src/store/snapshots/snapshot-loader";
import { collectItems, snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog } from "./applied-log";

/** Enough keys for many leaves of the index. */
const MANY_KEYS = 4096;

const keyOf = (at: number) => `key-${String(at).padStart(7, "0")}`;

/** Sets `count` keys in unsorted order. */
function filled(count: number): KvProjection {
  const projection = new KvProjection();
  const log = new AppliedLog(projection);
  for (let at = 0; at < count; at++) log.set(keyOf((at * 7919) % count), `${at}`);
  return projection;
}

/** Loads a snapshot and returns the state and the CPU time of each step in µs. */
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

describe("key order in StateBuilder", () => {
  test.each([0, 1, 128, 129, 2 * MANY_KEYS + 17])(
    "is complete for %d keys and accepts further writes",
    (count) => {
      const grown = filled(count);
      const { state } = loaded(snapshotOf(grown, {}, 4096).bytes);
      expect(collectItems(state)).toEqual(collectItems(grown));
      // Check both ends and some keys in between.
      const places = [0, MANY_KEYS - 1, MANY_KEYS, 2 * MANY_KEYS, count - 1];
      const log = new AppliedLog(grown, state);
      log.lastIndex = grown.appliedIndex;
      for (const at of places) log.delete(keyOf(Math.max(0, at)));
      for (const at of places) log.set(`${keyOf(Math.max(0, at))}+`, "new");
      expect(collectItems(state)).toEqual(collectItems(grown));
      expect(state.stateHash).toBe(grown.stateHash);
    },
  );
});

test("does a bounded amount of work in the last step for any number of keys", () => {
  const { bytes } = snapshotOf(filled(6 * MANY_KEYS), {}, 64 * 1024);
  // Take the best of three, because garbage collection adds noise.
  const shares = [1, 2, 3].map(() => {
    const { slicesUs } = loaded(bytes);
    const wholeUs = slicesUs.reduce((sum, us) => sum + us, 0);
    return (slicesUs.at(-1) ?? 0) / wholeUs;
  });
  // Sorting all keys in the last step would take a fifteenth of the total.
  expect(Math.min(...shares)).toBeLessThan(0.01);
});
