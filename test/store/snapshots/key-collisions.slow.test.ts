/** A valid snapshot loads exactly, even if the hashes of its keys collide in `LoadedKeys`. */
import { describe, expect, spyOn, test } from "bun:test";
import { readFileSync } from "node:fs";
import { LEVEL_MAX } from "../../../src/model/levels";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { LoadedKeys } from "../../../src/store/snapshots/loaded-keys";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { StateBuilder } from "../../../src/store/snapshots/state-builder";
import { RELEASES, unpack } from "../../released/releases";
import { AppliedLog } from "../kv/applied-log";
import { snapshotOf, sourceOf } from "./snapshot-rig";

const load = (bytes: Uint8Array) =>
  loadSnapshot({ file: sourceOf(bytes), expected: {}, makeProjection: () => new KvProjection() })
    .state;

/** Hashes only the last `hashedBytes` of each key, so keys with the same suffix collide. */
function loadWithCollisions(file: Uint8Array, hashedBytes: number): KvProjection {
  const spies = (["add", "idOfAdded"] as const).map((name) => {
    const original = LoadedKeys.prototype[name];
    return spyOn(LoadedKeys.prototype, name).mockImplementation(function (bytes, start, end, id) {
      return original.call(this, bytes, Math.max(start, end - hashedBytes), end, id);
    });
  });
  try {
    return load(file);
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

/** The bytes of a snapshot include every version and the order of events. */
const contentsOf = (state: KvProjection) => [state.stateHash, snapshotOf(state).bytes];

describe.each([0, 2])("with a hash of the last %d bytes of each key", (hashedBytes) => {
  test("a compacted history with overwritten and deleted keys loads exactly", () => {
    const state = new KvProjection();
    const log = new AppliedLog(state);
    log.command({ op: "raiseLevel", level: LEVEL_MAX, idempotencyKey: null });
    for (let step = 0; step < 1000; step++) {
      const key = `key ${(step * 7) % 199}`;
      if (step % 3 === 0) log.delete(key);
      else log.set(key, `value ${step}`);
    }
    // A full history is compacted, which leaves versions that have no event.
    log.command({ op: "compact", revision: 300, idempotencyKey: null });
    expect(state.compactedRevision).toBe(300);
    const loaded = loadWithCollisions(snapshotOf(state).bytes, hashedBytes);
    expect(contentsOf(loaded)).toEqual(contentsOf(state));
    // Without `begin`, the table is too small for most keys.
    using _ = spyOn(StateBuilder.prototype, "begin").mockImplementation(() => {});
    const overflowed = loadWithCollisions(snapshotOf(state).bytes, hashedBytes);
    expect(contentsOf(overflowed)).toEqual(contentsOf(state));
  });

  test.each([...RELEASES])("the snapshots of %s load exactly", async (release) => {
    using data = await unpack(release);
    const paths = [
      ...new Bun.Glob("d/*/snapshot-*").scanSync({ cwd: data.folder, absolute: true }),
    ];
    expect(paths).not.toBeEmpty();
    for (const path of paths) {
      const file = new Uint8Array(readFileSync(path));
      expect(contentsOf(loadWithCollisions(file, hashedBytes))).toEqual(contentsOf(load(file)));
    }
  });
});
