/** A long catch-up shows that it is alive, and is reported. */
import { expect, test } from "bun:test";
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
