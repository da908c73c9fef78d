/** Watches yield to the event loop, and closing one does not affect the others. */
import { describe, expect, test } from "bun:test";
import { WatchIndex } from "../../../src/actors/watches/watch-index";
import { textToKey } from "../../../src/model/key";
import { isWithin } from "../../../src/model/txn";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { below, one, watching } from "./watching";

const fill = (log, count, value = "x") => {
  for (let at = 0; at < count; at++) log.set("a", value);
};

/** Sets all keys in one revision. */
function putAll(names) {
  const put = { op: "put", value: { kind: "text", text: "" }, lease: 0, wantsPrevious: false };
  const success = names.map((name) => ({ ...put, key: textToKey(name) }));
  return { op: "txn", idempotencyKey: null, compares: [], success, failure: [] };
}

describe("watch work per event loop turn", () => {
  test("limits the changes sent to a lagging watch", () => {
    const { clock, log, watch } = watching({ watchWorkPerTurn: 10, watchMessageChanges: 5 });
    fill(log, 100);
    const { drain, messages } = watch([one("a")], { from: 1 });
    clock.turn();
    expect(messages.length).toBeWithin(1, 16);
    expect(drain()).toHaveLength(101);
  });

  test("limits the bytes read for large values", () => {
    const { clock, log, watch } = watching({ watchWorkPerTurn: 50, watchMessageChanges: 2 });
    fill(log, 30, "x".repeat(10 * 1024));
    const { drain, messages } = watch([one("a")], { from: 1 });
    clock.turn();
    expect(messages.length).toBeWithin(1, 10);
    expect(drain()).toHaveLength(31);
  });

  test("serves lagging watches in round-robin order", () => {
    const { clock, log, watch } = watching({ watchWorkPerTurn: 10, watchMessageChanges: 5 });
    fill(log, 200);
    const far = [1, 1, 1].map((from) => watch([one("a")], { from }));
    const near = watch([one("a")], { from: 196 });
    for (let turn = 0; turn < 6; turn++) clock.turn();
    expect(near.messages).toHaveLength(6);
    for (const { messages } of far) expect(messages.length).toBeLessThan(100);
  });

  test("limits the watches started, without affecting later turns", () => {
    const { clock, log, watch } = watching({ watchWorkPerTurn: 10 });
    const watchers = Array.from({ length: 30 }, () => watch([one("a")]));
    clock.turn();
    expect(watchers.filter(({ messages }) => messages.length > 0)).toHaveLength(10);
    for (const { cancel } of watchers.slice(8)) cancel();
    for (const { drain } of watchers) drain();
    for (const revision of [1, 2]) {
      log.set("a", "x");
      for (const { messages } of watchers.slice(0, 8))
        expect(messages).toMatchObject([{ revision }]);
      for (const { drain } of watchers) drain();
    }
  });

  test("limits the messages to current watches, and sends the rest soon after", () => {
    const { clock, log, watch } = watching({ watchWorkPerTurn: 10 });
    const watchers = Array.from({ length: 30 }, () => watch([one("a")]));
    for (const { drain } of watchers) drain();
    for (const revision of [1, 2]) {
      log.set("a", "x");
      expect(watchers.filter(({ messages }) => messages.length > 0)).toHaveLength(10);
      clock.turn();
      expect(watchers.every(({ messages }) => messages.length > 0)).toBe(false);
      for (const { drain } of watchers) expect(drain()).toEqual([`${revision} a=x`]);
    }
  });
});

test("an oversized change is sent whole, and other changes in size-limited messages", () => {
  const { log, watch } = watching({ watchMessageBytes: 10, watchMessageChanges: 2 });
  const watcher = watch([below("")]);
  watcher.drain();
  log.set("a", "x".repeat(100));
  expect(watcher.drain()).toEqual([`1 a=${"x".repeat(100)}`]);
  log.command(putAll(["a", "b", "c"]));
  expect(watcher.drain()).toEqual(["2 a= b= +", "2 c="]);
});

test("each watcher gets only its changes of a large revision, and one final part", () => {
  const { log, watch } = watching({ watchMessageBytes: 1, watchMessageChanges: 3 });
  const spans = [[below("a")], [below("x")], [one("a"), one("b")], [one("b"), one("d")]];
  const watchers = spans.map((own) => watch(own));
  for (const { drain } of watchers) drain();
  log.command(putAll(["a", "b", "c", "d"]));
  log.command(putAll(["a1", "a2", "b1", "b2", "b3", "b4", "b5", "b6", "b7"]));
  expect(watchers.map(({ drain }) => drain())).toEqual([
    ["1 a=", "2 a1= +", "2 a2= +", "2"],
    [],
    ["1 a= +", "1 b="],
    ["1 b= +", "1 d="],
  ]);
});

describe("a closed watch", () => {
  test("can be cancelled again without affecting other watches", () => {
    const { log, watch, watches } = watching();
    const [first, second] = [watch([one("a")]), watch([one("a")])];
    second.drain();
    first.cancel();
    first.cancel();
    expect(watches.count).toBe(1);
    log.set("a", "1");
    expect(second.drain()).toEqual(["1 a=1"]);
  });

  test("receives nothing more, even if it closes while a change is being dispatched", () => {
    const { clock, log, projection, watches } = watching();
    const messages = [];
    const started = [];
    const request = { spans: [one("a")], from: null, wantsPrevious: false };
    const begin = (name) =>
      watches.add(request, projection.revision + 1, (message) => {
        if (message.kind === "progress") return true;
        messages.push(name);
        for (const watch of started) watch.cancel();
        return false;
      });
    started.push(begin("first"), begin("second"));
    clock.settle();
    log.set("a", "1");
    for (const watch of started) watch.resume();
    log.set("a", "2");
    clock.settle();
    expect(messages).toEqual(["first"]);
  });
});

test("a client counts as too slow only after reading nothing for watchStallMs", () => {
  const { clock, log, watch } = watching({ watchStallMs: 12_000, watchProgressMs: 5000 });
  clock.advance(100_000);
  const slow = watch([one("a")], { room: 2 });
  slow.drain();
  log.set("a", "1");
  clock.advance(10_000);
  expect(slow.drain()).toEqual(["1 a=1"]);
  clock.advance(5000);
  expect(slow.drain()).toEqual(["too_slow"]);
});

test("the watch index finds exactly the watchers of a key as watches are added and removed", () => {
  const { below: upTo, pick } = randomFrom(seededRandom("index").below(2 ** 31));
  const index = new WatchIndex();
  const watchers = new Map();
  const range = { key: textToKey("ab"), end: textToKey("b") };
  for (let step = 0; step < 500; step++) {
    const spans = pick([[one("a")], [below("a"), one("ab")], [below("ab")], [range], [below("")]]);
    if (upTo(2) === 0) {
      watchers.set(step, spans);
      index.add(step, spans);
    } else if (watchers.size > 0) {
      const gone = pick([...watchers.keys()]);
      index.remove(gone, watchers.get(gone));
      watchers.delete(gone);
    }
    for (const name of ["a", "ab", "abc", "b"]) {
      const key = textToKey(name);
      const expected = [...watchers].filter(([, own]) => own.some((span) => isWithin(key, span)));
      const found = new Set();
      index.find(key, (watcher) => found.add(watcher));
      expect([...found].sort()).toEqual(expected.map(([step]) => step).sort());
    }
  }
});
