/** Tests transition cursors and their watchers. */
import { describe, expect, test } from "bun:test";
import { nodeId, term } from "../../src/model/types";
import {
  RecentTransitions,
  type Transition,
  TransitionCursor,
  type TransitionFilter,
  transitionJson,
} from "../../src/observe/transitions";
import { WATCHER_HEARTBEAT_MS, type WatcherMessage, Watchers } from "../../src/observe/watchers";
import { FakeClock } from "../support/fake-clock";

const at = (seq: number, machine = "raft"): Transition => ({
  seq,
  node: nodeId(1),
  machine,
  from: "a",
  event: "e",
  to: "b",
  term: term(1),
  index: null,
  reason: "because",
  monotonicMs: 0,
  wallMs: 0,
});
const idsOf = (received: readonly WatcherMessage[]) =>
  received.map((one) => (one.kind === "event" ? (one.id ?? one.event) : one.kind));

function placed(wanted: Partial<TransitionFilter> = {}, seqs = 5, max = 100) {
  const ring = new RecentTransitions(max);
  for (let seq = 1; seq <= seqs; seq++) ring.add(at(seq, seq % 2 === 0 ? "raft" : "link/2"));
  const place = new TransitionCursor(ring, { machine: null, from: null, ...wanted });
  return { ring, place, take: () => idsOf(place.take()) };
}

describe("a transition cursor", () => {
  test("starts at the oldest or the requested transition, and returns later ones", () => {
    const { ring, take } = placed();
    expect(take()).toEqual([1, 2, 3, 4, 5]);
    expect(take()).toEqual([]);
    ring.add(at(6));
    expect(take()).toEqual([6]);
    expect(placed({ from: 4 }).take()).toEqual([4, 5]);
  });
  test("can start beyond the last transition", () => {
    const { ring, take } = placed({ from: 7 });
    ring.add(at(6));
    expect(take()).toEqual([]);
    ring.add(at(7));
    expect(take()).toEqual([7]);
  });
  test("filters by machine name or kind", () => {
    expect(placed({ machine: "raft" }).take()).toEqual([2, 4]);
    expect(placed({ machine: "link" }).take()).toEqual([1, 3, 5]);
    expect(placed({ machine: "link/3" }).take()).toEqual([]);
  });
  test("returns a long history in batches", () => {
    const { take } = placed({}, 150, 200);
    expect([take().length, take().length, take().length, take().length]).toEqual([64, 64, 22, 0]);
  });
  test("rejects a position that is no longer retained", () => {
    expect(() => placed({ from: 1 }, 5, 3)).toThrow(
      expect.objectContaining({
        code: "compacted",
        message: "the oldest transition that this node retains is number 3",
      }),
    );
  });
  test("ends with too_slow if it falls out of the history", () => {
    const { ring, place, take } = placed({}, 3, 3);
    expect(take()).toEqual([1, 2, 3]);
    for (let seq = 4; seq <= 8; seq++) ring.add(at(seq));
    expect(place.isLost).toBe(true);
    expect(place.take()).toEqual([
      {
        kind: "end",
        code: "too_slow",
        says: "transitions from number 4 on were not read in time: the oldest one retained is 6",
      },
    ]);
  });
  test("resumes after the last received transition, or emits a gap event", () => {
    const resumed = (lastId: number) => {
      const { place, take } = placed({}, 5, 3);
      place.resumeAfter(lastId);
      return take();
    };
    expect([resumed(2), resumed(4), resumed(5)]).toEqual([[3, 4, 5], [5], []]);
    expect([resumed(1), resumed(6)]).toEqual([
      ["gap", 3, 4, 5],
      ["gap", 3, 4, 5],
    ]);
  });
  test("serializes transitions like the paginated API", () => {
    const { place } = placed({ from: 5 });
    const data = transitionJson(at(5, "link/2"));
    expect(place.take()).toEqual([{ kind: "event", event: "transition", id: 5, data }]);
  });
});

describe("watchers", () => {
  function watching() {
    const clock = new FakeClock();
    const watchers = new Watchers(clock);
    const messages: WatcherMessage[] = [];
    let calls = 0;
    const place = { isLost: false, take: () => messages.splice(0) };
    const subscription = watchers.add(
      () => place,
      () => {
        calls += 1;
      },
    );
    return { clock, watchers, messages, subscription, callsNow: () => calls };
  }

  test("are notified once, at the end of the event loop iteration", () => {
    const { callsNow, clock, watchers } = watching();
    watchers.scheduleNotify();
    watchers.scheduleNotify();
    expect(callsNow()).toBe(0);
    clock.settle();
    expect(callsNow()).toBe(1);
  });
  test("receive heartbeats while idle", () => {
    const { clock, messages, subscription } = watching();
    clock.advance(WATCHER_HEARTBEAT_MS);
    expect(subscription.take()).toEqual([{ kind: "beat" }]);
    expect(subscription.take()).toEqual([]);
    clock.advance(WATCHER_HEARTBEAT_MS);
    messages.push({ kind: "event", event: "x", data: "{}" });
    expect(subscription.take()).toHaveLength(1);
    expect(subscription.take()).toEqual([]);
  });
  test("leave no timer behind after they cancel", () => {
    const { clock, subscription } = watching();
    expect(clock.pending).toBe(1);
    subscription.cancel();
    expect(clock.pending).toBe(0);
  });
  test("receive pending messages before the end of the stream", () => {
    const { callsNow, messages, subscription, watchers } = watching();
    messages.push({ kind: "event", event: "x", data: "{}" });
    watchers.end();
    expect(callsNow()).toBe(1);
    expect(idsOf(subscription.take())).toEqual(["x", "end"]);
  });
});
