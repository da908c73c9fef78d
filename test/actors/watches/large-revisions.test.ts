/** A large revision reaches many watchers with bounded work per turn, and shared messages. */
import { expect, test } from "bun:test";
import { isWithin } from "../../../src/model/txn";
import { text } from "../../store/kv/applied-log";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { below, one, watching } from "./watching";

const txn = (success) => ({ op: "txn", idempotencyKey: null, compares: [], success, failure: [] });
const put = (key) => ({ op: "put", key, value: text(""), lease: 0, wantsPrevious: false });
const remove = (span) => ({ op: "delete", ...span, wantsPrevious: false });
const KEYS = Array.from({ length: 1000 }, (_, at) => `k${1000 + at}`);
const LIMITS = { watchBlockChanges: 4, watchMessageChanges: 50, watchWorkPerTurn: 100 };

/** Deletes all keys under some watches, and counts the keys that are read from the history. */
function deleteUnder(spans, options = {}) {
  const world = watching(LIMITS);
  const { changes } = world.projection;
  world.log.command(txn(KEYS.map(put)));
  const watchers = spans.map((span) => world.watch([span], options));
  for (const { drain } of watchers) drain();
  const counts = { keyAt: 0, read: 0 };
  for (const name of Object.keys(counts)) {
    const method = changes[name].bind(changes);
    changes[name] = (...args) => {
      counts[name]++;
      return method(...args);
    };
  }
  world.log.command(txn([remove(below("k"))]));
  return { ...world, counts, watchers };
}

const keysOf = ({ messages }) => messages.flatMap(({ changes }) => changes.map(({ key }) => key));

test("watchers of a deleted prefix are served in slices, from one copy of each message", () => {
  const { clock, counts, watchers } = deleteUnder(Array(40).fill(below("k")));
  expect(counts).toEqual({ keyAt: 0, read: 0 });
  clock.turn();
  expect(watchers.flatMap(keysOf).length).toBeWithin(1, 151);
  clock.settle();
  for (const watcher of watchers) expect(keysOf(watcher)).toEqual(KEYS);
  expect(counts.read).toBe(KEYS.length);
  expect(new Set(watchers.flatMap(({ messages }) => messages)).size).toBe(20);
});

test("watchers of single keys do not each read the whole revision", () => {
  const watched = KEYS.filter((_, at) => at % 10 === 0);
  const { clock, counts, watchers } = deleteUnder(watched.map(one));
  clock.settle();
  expect(watchers.flatMap(keysOf)).toEqual(watched);
  expect(counts.keyAt / watchers.length).toBeLessThan(KEYS.length / 8);
});

test("a watch of other keys stays current, so an immediate compaction does not close it", () => {
  const { log, projection, watchers } = deleteUnder([one("other")]);
  log.set("other", "1");
  log.command({ op: "compact", idempotencyKey: null, revision: projection.revision });
  expect(watchers[0].drain()).toEqual(["3 other=1"]);
});

test("every watcher gets exactly its changes of revisions of any size and order", () => {
  const { below: upTo, pick } = randomFrom(seededRandom("large").below(2 ** 31));
  const limits = { watchMessageChanges: 4, watchWorkPerTurn: 6, watchMessageBytes: 16 };
  const { clock, log, projection, watch } = watching({
    ...limits,
    watchBlockChanges: 2,
    watchCacheBytes: 4000,
  });
  const keys = KEYS.slice(0, 40);
  const drawSpan = () =>
    pick([one(pick(keys)), below(`k10${upTo(5)}`), { key: pick(keys), end: pick(keys) }]);
  const spans = Array.from({ length: 20 }, () => Array.from({ length: 1 + upTo(2) }, drawSpan));
  const watchers = spans.map((own) => watch(own));
  for (let step = 0; step < 100; step++) {
    const drawn = new Set(Array.from({ length: upTo(50) }, () => pick(keys)));
    log.command(txn(upTo(2) ? [...drawn].map(put) : [remove(drawSpan()), remove(drawSpan())]));
    if (upTo(2) === 0) clock.settle();
    else clock.turn();
  }
  clock.settle();
  const { changes } = projection;
  const all = Array.from({ length: changes.end }, (_, at) => [
    changes.revisionAt(at),
    changes.keyAt(at),
  ]);
  for (const [at, { messages }] of watchers.entries()) {
    const parts = messages.filter(({ kind }) => kind === "changes");
    const received = parts.flatMap((part) => part.changes.map(({ key }) => [part.revision, key]));
    expect(received).toEqual(all.filter(([, key]) => spans[at].some((s) => isWithin(key, s))));
    const continues = parts.map(({ revision }, index) => parts[index + 1]?.revision === revision);
    expect(parts.map(({ more }) => more)).toEqual(continues);
  }
});
