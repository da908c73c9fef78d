import { describe, expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { text } from "../../store/kv/applied-log";
import { snapshotOf, sourceOf } from "../../store/snapshots/snapshot-rig";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { below, formatMessage, one, watching } from "./watching";

const compactTo = (revision) => ({ op: "compact", idempotencyKey: null, revision });
const put = (key, value) => ({
  op: "put",
  key: textToKey(key),
  value: text(value),
  lease: 0,
  wantsPrevious: false,
});
const remove = (span) => ({ op: "delete", ...span, wantsPrevious: false });
const txn = (...success) => ({
  op: "txn",
  idempotencyKey: null,
  compares: [],
  success,
  failure: [],
});

describe("a watch", () => {
  test("receives only its own keys, with one message per revision", () => {
    const { log, watch } = watching();
    const key = watch([one("a")]);
    const prefix = watch([below("a")], { wantsPrevious: true });
    const range = watch([{ key: textToKey("b"), end: textToKey("d") }, one("c")]);
    for (const each of [key, prefix, range]) expect(each.drain()).toEqual(["progress 0"]);
    log.set("a", "1");
    log.set("x", "1");
    log.command(txn(put("a", "2"), put("ab", "2"), put("c", "2")));
    log.delete("a");
    expect(key.drain()).toEqual(["1 a=1", "3 a=2", "4 a=null"]);
    expect(prefix.drain()).toEqual(["1 a=1", "3 a=2<1 ab=2", "4 a=null<2"]);
    expect(range.drain()).toEqual(["3 c=2"]);
    key.cancel();
    log.set("a", "3");
    expect(key.drain()).toEqual([]);
    expect(prefix.drain()).toEqual(["5 a=3"]);
  });

  test("can start at a past or future revision", () => {
    const { log, watch } = watching();
    log.set("a", "1");
    log.set("a", "2");
    const past = watch([one("a")], { from: 2 });
    const future = watch([one("a")], { from: 5 });
    expect(past.drain()).toEqual(["2 a=2", "progress 2"]);
    expect(future.drain()).toEqual([]);
    for (const value of ["3", "4", "5"]) log.set("a", value);
    expect(past.drain()).toEqual(["3 a=3", "4 a=4", "5 a=5"]);
    expect(future.drain()).toEqual(["5 a=5"]);
  });

  test("resumes after backpressure, or closes if it stalls too long", () => {
    const { clock, log, watch } = watching({ watchStallMs: 12_000 });
    const slow = watch([one("a")], { room: 1 });
    expect(slow.drain()).toEqual(["progress 0"]);
    for (const value of ["1", "2", "3"]) log.set("a", value);
    expect(slow.drain()).toEqual([]);
    slow.take(2);
    expect(slow.drain()).toEqual(["1 a=1", "2 a=2"]);
    log.command(compactTo(3));
    slow.take(1);
    expect(slow.drain()).toEqual(["3 a=3"]);
    log.set("a", "4");
    log.set("a", "5");
    log.command(compactTo(5));
    slow.take(1);
    expect(slow.drain()).toEqual(["compacted 5"]);
    const stuck = watch([one("a")], { room: 1 });
    clock.advance(11_000);
    expect(stuck.drain()).toEqual(["progress 5"]);
    clock.advance(5_000);
    expect(stuck.drain()).toEqual(["too_slow"]);
  });

  test("receives periodic progress notifications while there is a leader", () => {
    const { clock, log, role, watch, watches } = watching();
    const quiet = watch([one("a")]);
    const future = watch([one("a")], { from: 9 });
    clock.advance(5_000);
    log.set("b", "1");
    log.command(compactTo(1));
    clock.advance(5_000);
    expect(quiet.drain()).toEqual(["progress 0", "progress 0", "progress 1"]);
    role.hasLeader = false;
    clock.advance(5_000);
    expect(quiet.drain()).toEqual([]);
    watches.stop();
    expect(quiet.drain()).toEqual(["shutting_down"]);
    expect(future.drain()).toEqual(["shutting_down"]);
    expect(clock.pending).toBe(0);
  });

  test("survives a compaction in the turn in which its progress notification is due", () => {
    const { log, watch } = watching();
    const [affected, quiet] = [watch([one("a")]), watch([one("b")])];
    expect([affected.drain(), quiet.drain()]).toEqual([["progress 0"], ["progress 0"]]);
    affected.requestProgress();
    quiet.requestProgress();
    log.set("a", "1");
    log.set("a", "2");
    log.command(compactTo(2));
    expect(affected.drain()).toEqual(["1 a=1", "2 a=2", "progress 2"]);
    expect(quiet.drain()).toEqual(["progress 2"]);
  });

  test("receives a large revision in parts, with more set on all but the last", () => {
    const { log, watch } = watching({ watchMessageChanges: 3, watchMessageBytes: 8 });
    const all = watch([below("")]);
    const few = watch([below("a")]);
    all.drain();
    few.drain();
    const keys = ["a1", "a2", "a3", "b1", "b2", "b3", "b4"];
    log.command(txn(...keys.map((key) => put(key, "x"))));
    expect(all.drain()).toEqual(["1 a1=x a2=x +", "1 a3=x b1=x +", "1 b2=x b3=x +", "1 b4=x"]);
    expect(few.drain()).toEqual(["1 a1=x a2=x +", "1 a3=x +", "1"]);
  });

  test("is rejected above watchesMax", () => {
    const { watch } = watching({ watchesMax: 1 });
    const first = watch([one("a")]);
    expect(() => watch([one("a")])).toThrow("budget for watches and lock waiters (1)");
    first.cancel();
    watch([one("a")]);
  });
});

test("shares one message with other watches of the same changes", () => {
  const { log, watch } = watching();
  const watchers = [watch([one("a")]), watch([below("")]), watch([one("a")], { from: 1 })];
  for (const { drain } of watchers) drain();
  log.set("a", "1");
  const [first, ...others] = watchers.map(({ messages }) => messages[0]);
  for (const other of others) expect(other).toBe(first);
});

/** A model of the state, which notes what each revision changes in the form of `formatMessage`. */
function modelled(log) {
  const state = new Map();
  const revisions = [];
  const write = (changes) => {
    const real = changes.filter(([key, value]) => value !== null || state.has(key));
    if (real.length === 0) return;
    revisions.push(
      real.map(([key, value]) => {
        const previous = state.get(key);
        return { key, word: `${key}=${value}${previous === undefined ? "" : `<${previous}`}` };
      }),
    );
    for (const [key, value] of real) {
      if (value === null) state.delete(key);
      else state.set(key, value);
    }
  };
  return {
    revisions,
    set: (key, value) => {
      log.set(key, value);
      write([[key, value]]);
    },
    clear: (prefix, key, value) => {
      log.command(txn(remove(below(prefix)), put(key, value)));
      const gone = [...state.keys()].filter((other) => other.startsWith(prefix)).sort();
      write([...gone.map((other) => [other, null]), [key, value]]);
    },
  };
}

const isIn = (key, { end, key: start }) =>
  end === null ? key === start : key >= start && (end === "" || key < end);

test("delivers each change once and in order under backpressure and compaction", () => {
  const seeds = seededRandom("watches");
  for (let round = 0; round < 8; round++) {
    const { below: upTo, pick } = randomFrom(seeds.below(2 ** 31));
    const limits = { watchMessageChanges: 4, watchMessageBytes: 12, watchWorkPerTurn: 9 };
    const { clock, log, projection, watch, watches } = watching({
      ...limits,
      watchBlockChanges: 2,
    });
    const model = modelled(log);
    const keys = ["a/1", "a/2", "a/3", "b/1", "b/2", "c"];
    const watchers = [];
    for (let step = 0; step < 200; step++) {
      const value = `${step}`;
      if (upTo(8) === 0) model.clear(pick(["a/", "b/"]), "c", value);
      else model.set(pick(keys), value);
      if (upTo(12) === 0 && watchers.length < 12) {
        const spans = pick([[one("c")], [below("a/"), one("a/1")], [below("")], [one("x")]]);
        const from = projection.changes.oldestRevision + upTo(20);
        watchers.push({ spans, from, ...watch(spans, { from, room: 2, wantsPrevious: true }) });
      }
      if (upTo(3) === 0) clock.settle();
      if (watchers.length > 0 && upTo(2) === 0) pick(watchers).take(1 + upTo(9));
      if (upTo(60) === 0) log.command(compactTo(Math.max(1, projection.revision - upTo(40))));
      if (upTo(60) === 0) {
        const makeProjection = () => new KvProjection();
        const file = sourceOf(snapshotOf(projection).bytes);
        projection.replaceState(loadSnapshot({ file, expected: {}, makeProjection }).state);
        watches.onInstalled();
      }
    }
    for (const { take } of watchers) take(Number.POSITIVE_INFINITY);
    clock.advance(5_000);
    for (const { from, spans, messages } of watchers) {
      const last = messages.at(-1);
      const batches = messages.filter(({ kind }) => kind === "changes");
      const isOver = last.kind === "end";
      if (isOver) expect(last.reason).toBe("compacted");
      // For a closed watch, only complete revisions are guaranteed.
      const until = isOver ? (batches.findLast(({ more }) => !more)?.revision ?? 0) : last.revision;
      const whole = new Map();
      for (const message of batches) {
        if (message.revision > until) continue;
        const words = formatMessage(message)
          .split(" ")
          .slice(1)
          .filter((word) => word !== "+");
        whole.set(message.revision, [...(whole.get(message.revision) ?? []), ...words]);
      }
      const expected = model.revisions.flatMap((changes, at) => {
        const words = changes.filter(({ key }) => spans.some((span) => isIn(key, span)));
        const isDue = at + 1 >= from && at + 1 <= until && words.length > 0;
        return isDue ? [[at + 1, words.map(({ word }) => word)]] : [];
      });
      expect([...whole]).toEqual(expected);
      const order = messages.flatMap(({ revision }) => revision ?? []);
      expect(order).toEqual(order.toSorted((one, other) => one - other));
    }
  }
});
