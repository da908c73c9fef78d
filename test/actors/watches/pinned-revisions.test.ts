/** A pinned revision stays readable through compactions, and counts once against a limit. */
import { expect, mock, test } from "bun:test";
import { utf8Bytes } from "../../../src/base/bytes";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { AppliedLog, text } from "../../store/kv/applied-log";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { below, one, watching } from "./watching";

const txn = (success) => ({ op: "txn", idempotencyKey: null, compares: [], success, failure: [] });
const put = (key, value) => ({
  op: "put",
  key,
  value: text(value),
  lease: 0,
  wantsPrevious: false,
});
const remove = (span) => ({ op: "delete", ...span, wantsPrevious: false });
const asBytes = (item) =>
  item && { ...item, value: { kind: "bytes", bytes: utf8Bytes(item.value.text) } };

function pinning(watchBufferBytesMax = Number.POSITIVE_INFINITY) {
  const world = watching({ watchBufferBytesMax });
  const { clock, log, projection, watch } = world;
  /** Pins the latest revision. `check` expects the changes that its message had. */
  const pin = (wantsPrevious = true) => {
    const watcher = watch([below("")], { from: projection.revision, wantsPrevious });
    while (watcher.messages.length === 0) clock.turn();
    watcher.cancel();
    const [{ changes, source }] = watcher.messages;
    const onLost = mock();
    const pinned = source.pin(onLost);
    const expected = changes.map(({ item, key, previous }) => ({
      key,
      item: asBytes(item),
      previous: asBytes(previous),
    }));
    const check = () => expect(source.positions.map(pinned.read)).toEqual(expected);
    return { check, onLost, release: pinned.release };
  };
  const compact = () => {
    log.set("other", "");
    log.command({ op: "compact", idempotencyKey: null, revision: projection.revision });
  };
  const deleteLarge = (prefix, count = 10) => {
    log.command(txn(Array.from({ length: count }, (_, at) => put(prefix + at, "v".repeat(1000)))));
    log.command(txn([remove(below(prefix))]));
  };
  const heldCount = () => {
    clock.settle();
    return projection.state.versions.heldCount;
  };
  return { ...world, compact, deleteLarge, heldCount, pin };
}

test("pins keep their changes under any writes, without changing the state or leaking", () => {
  const { below: upTo, pick } = randomFrom(seededRandom("pins").below(2 ** 31));
  const { heldCount, log, pin, projection } = pinning();
  const unpinned = new KvProjection();
  const twin = new AppliedLog(unpinned);
  twin.command({ op: "raiseLevel", idempotencyKey: null, level: 4 });
  const apply = (command) => [log, twin].map((either) => either.command(command));
  const keys = [..."abcdef"];
  const pins = [];
  for (let step = 0; step < 400; step++) {
    const [first, ...others] = new Set(Array.from({ length: 1 + upTo(4) }, () => pick(keys)));
    const change = (key) => (upTo(2) ? put(key, `${step}`) : remove(one(key)));
    apply(txn([put(first, `${step}`), ...others.map(change)]));
    if (upTo(4) === 0) pins.push(pin(upTo(2) === 0));
    if (upTo(3) === 0)
      apply({ op: "compact", idempotencyKey: null, revision: projection.revision });
    if (upTo(5) === 0) pins.splice(upTo(pins.length || 1), 1)[0]?.release();
    if (upTo(2) === 0) heldCount();
    for (const { check } of pins) check();
    const view = projection.openView();
    expect(view.head.stateHash).toBe(unpinned.state.digest);
    view.release();
  }
  for (const { release } of pins) release();
  expect(heldCount()).toBe(0);
});

test("a pin holds only its own keys, and their previous values only if they are wanted", () => {
  const { compact, deleteLarge, heldCount, log, pin } = pinning();
  log.set("unrelated", "old");
  deleteLarge("a");
  const [plain, withPrevious] = [pin(false), pin()];
  log.set("unrelated", "new");
  compact();
  expect(heldCount()).toBe(20);
  withPrevious.release();
  expect(heldCount()).toBe(10);
  plain.check();
});

test("a revision above the limit stays for all its readers, and is freed after the last", () => {
  const { compact, deleteLarge, heldCount, pin } = pinning(5_000);
  deleteLarge("a", 3_000);
  const readers = Array.from({ length: 5 }, () => pin());
  compact();
  for (const { check, onLost, release } of readers) {
    check();
    expect(onLost).not.toHaveBeenCalled();
    release();
  }
  expect(heldCount()).toBe(0);
});

test("only compacted revisions count, and the one that was read longest ago gives way", () => {
  const { compact, deleteLarge, pin } = pinning(20_000);
  const pins = [..."abc"].map((prefix) => {
    deleteLarge(prefix);
    return pin();
  });
  const losses = () => pins.map(({ onLost }) => onLost.mock.calls.length);
  pins[0].check();
  deleteLarge("d");
  expect(losses()).toEqual([0, 0, 0]);
  compact();
  expect(losses()).toEqual([0, 1, 0]);
  expect(pins[1].check).toThrow("was compacted");
  for (const at of [0, 2]) pins[at].check();
});

test("a snapshot that replaces the state ends the pins", () => {
  const { deleteLarge, pin, projection, watches } = pinning();
  deleteLarge("a");
  const [early, late] = [pin(), pin(false)];
  projection.discardState();
  expect(early.check).toThrow("was compacted");
  watches.onInstalled();
  for (const { onLost } of [early, late]) expect(onLost).toHaveBeenCalledTimes(1);
});
