/** A long catch-up shows that it is alive, and is reported. */
import { expect, spyOn, test } from "bun:test";
import { WATCH_PROGRESS_MS } from "../../../src/model/limits";
import { one, watching } from "./watching";

test("a watch that stays behind gets heartbeats while there is a leader, and is counted", () => {
  const { clock, log, role, watch, watches } = watching();
  for (const value of ["1", "2"]) log.set("a", value);
  const slowReader = watch([one("a")], { from: 1, room: 1 });
  const current = watch([one("a")]);
  clock.settle();
  // The node is too busy for any scan.
  const scans = [];
  clock.defer = (scan) => scans.push(scan);
  const behind = watch([one("a")], { from: 1 });
  clock.advance(2 * WATCH_PROGRESS_MS);
  expect(watches.behindCount).toBe(0);
  role.hasLeader = false;
  clock.advance(WATCH_PROGRESS_MS);
  slowReader.take(1);
  expect(watches.behindCount).toBe(1);
  const heartbeats = [behind, slowReader, current].map(
    ({ onBehind }) => onBehind.mock.calls.length,
  );
  expect(heartbeats).toEqual([2, 0, 0]);
  expect(behind.drain()).toEqual([]);
  for (const scan of scans) scan();
  expect(behind.drain()).toEqual(["1 a=1", "2 a=2", "progress 2"]);
  expect(watches.behindCount).toBe(0);
});

test.each([
  { nodeMs: 2000, readerMs: 10, count: 1 },
  { nodeMs: 2000, readerMs: 3000, count: 0 },
])("waits of $nodeMs ms for the node and $readerMs ms for the reader count $count", (row) => {
  const { clock, log, watch, watches } = watching();
  for (let value = 0; value < 20; value++) log.set("a", `${value}`);
  const { take } = watch([one("a")], { from: 1, room: 1 });
  for (let round = 0; round < 10; round++) {
    clock.skip(row.nodeMs);
    clock.settle();
    clock.skip(row.readerMs);
    take(1);
  }
  expect(watches.behindCount).toBe(row.count);
});

test("a watch of many keys reads the history no more than once", () => {
  const { log, projection, watch } = watching();
  for (let at = 0; at < 1000; at++) log.set("az"[at % 2], "");
  const keyAt = spyOn(projection.changes, "keyAt");
  const spans = Array.from({ length: 128 }, (_, at) => one(`m${at}`));
  expect(watch(spans, { from: 1 }).drain()).toEqual(["progress 1000"]);
  expect(keyAt).toHaveBeenCalledTimes(1000);
});

test("a watch starts with a heartbeat only if its catch-up has sent nothing yet", () => {
  const { clock, log, watch } = watching({ watchWorkPerTurn: 1 });
  log.set("a", "1");
  const started = [{ from: 1 }, { from: 1 }, {}].map((options) => watch([one("a")], options));
  clock.settle();
  expect(started.map(({ onBehind }) => onBehind.mock.calls.length)).toEqual([0, 1, 0]);
});

test("a catch-up sends no heartbeat in an interval in which it has sent an event", () => {
  const { clock, log, watch } = watching();
  log.set("a", "1");
  const { onBehind, take } = watch([one("a")], { from: 1, room: 1 });
  clock.settle();
  clock.defer = () => {};
  take(1);
  for (const count of [0, 1]) {
    clock.advance(WATCH_PROGRESS_MS);
    expect(onBehind).toHaveBeenCalledTimes(count);
  }
});

test("watches that reach a large event in different turns share one copy", () => {
  const { clock, log, watch } = watching();
  log.set("a", "v".repeat(100_000));
  const [first, second] = [1, 2].map(() => {
    const { messages } = watch([one("a")], { from: 1, room: 1 });
    clock.settle();
    return messages[0];
  });
  expect(first.kind).toBe("changes");
  expect(second).toBe(first);
});
