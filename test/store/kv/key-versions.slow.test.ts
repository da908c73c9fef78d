/** Compares scans and counts at pinned revisions with copies of the keys that existed then. */
import { expect, test } from "bun:test";
import { IDEMPOTENCY_LIMITS } from "../../../src/store/kv/idempotency";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { KvState } from "../../../src/store/kv/kv-state";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { seededRandom } from "../../support/seeded-random";
import { snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog } from "./applied-log";

const KEYS = 1500;
const keyOf = (at: number) => `k${String(at).padStart(4, "0")}`;

function expectKeys(versions, span, revision, existing) {
  const expected = existing.filter((key) => key >= span.key && (span.end === "" || key < span.end));
  const found = [...versions.live(span, revision, true)].filter(([, id]) => {
    const slot = versions.at(id, revision);
    return slot !== 0 && !versions.open(slot).isTombstone;
  });
  expect(found.map(([key]) => key).reverse()).toEqual(expected);
  let count = 0;
  for (let rest = span; rest !== null;) {
    const part = versions.count(rest, revision, 100);
    count += part.count;
    rest = part.rest;
  }
  expect(count).toBe(expected.length);
}

test.each([
  [0, 0],
  [4, 0],
  [4, 2 ** 32 - 3000],
])("reads pinned revisions at level %d, from revision %d on", (level, firstRevision) => {
  const { below } = seededRandom(`key versions ${level}`);
  const state = new KvState(IDEMPOTENCY_LIMITS);
  state.currentRevision = firstRevision;
  const { versions } = state;
  const kv = new KvProjection();
  kv.restore(state);
  const log = new AppliedLog(kv);
  if (level > 0) log.command({ op: "raiseLevel", idempotencyKey: null, level });
  const existing = new Set<string>();
  const pinned = [];
  const randomSpan = () => ({ key: keyOf(below(KEYS)), end: below(4) ? keyOf(below(KEYS)) : "" });
  for (let step = 0; step < 60; step++) {
    const isDelete = below(5) < 2;
    for (let at = below(KEYS), left = below(400); left > 0; left--, at += 1 + below(2)) {
      const key = keyOf(at % KEYS);
      if (isDelete) log.delete(key);
      else log.set(key, "value");
      existing[isDelete ? "delete" : "add"](key);
    }
    pinned.push({ pin: versions.pin(kv.revision), keys: [...existing].sort() });
    if (pinned.length > 4) pinned.shift().pin.release();
    if (level > 0 && step % 10 === 4) {
      log.command({ op: "compact", idempotencyKey: null, revision: kv.revision });
    }
    for (const { pin, keys } of pinned) expectKeys(versions, randomSpan(), pin.from, keys);
    expect(versions.count({ key: "", end: "" }, null).count).toBe(existing.size);
    const single = { key: keyOf(below(KEYS)), end: null };
    expect([...versions.live(single, null)]).toHaveLength(existing.has(single.key) ? 1 : 0);
  }

  const file = sourceOf(snapshotOf(kv).bytes);
  const loaded = loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() });
  for (const { pin, keys } of pinned.filter(({ pin }) => pin.from >= kv.compactedRevision)) {
    expectKeys(loaded.state.state.versions, { key: "k", end: "" }, pin.from, keys);
  }
});
