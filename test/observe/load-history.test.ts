/** The last hour of load, and the last slow requests. */
import { expect, test } from "bun:test";
import { Value } from "@sinclair/typebox/value";
import { LoadAnswer } from "../../src/api/rest/monitoring/schemas";
import { LOAD_INTERVAL_MS, LOAD_KEPT_MS, SLOW_REQUESTS_MAX } from "../../src/observe/load-history";
import { stubMonitor } from "./static-diagnostics";
import { WatchedCluster } from "./watched-cluster";

function started() {
  const { clock, monitor } = stubMonitor();
  monitor.start();
  return { clock, monitor, requests: monitor.requests, timings: monitor.watch.timings };
}

test("each interval has its own requests, failures by code, latencies and syncs", () => {
  const { clock, monitor, requests, timings } = started();
  for (let count = 0; count < 200; count++) requests.count("txn", "ok", 0.002, "writes");
  requests.count("txn", "timeout", 5, "writes");
  requests.count("range", "not_found", 0.001, "reads");
  timings.onSynced(0.08);
  clock.advance(LOAD_INTERVAL_MS);
  requests.count("txn", "out_of_space", 0.001, "writes");
  clock.advance(1_000);
  const load = monitor.load();
  expect([...Value.Errors(LoadAnswer, load)]).toEqual([]);
  const [closed, open] = load.intervals;
  expect(closed).toMatchObject({
    monotonic_ms: LOAD_INTERVAL_MS,
    interval_ms: LOAD_INTERVAL_MS,
    writes: { total: 201, failed: 1, errors: { timeout: 1 } },
    reads: { total: 1, failed: 0 },
    syncs: { total: 1 },
  });
  expect(closed.writes.p99_ms).toBeWithin(1.7, 2.3);
  expect(closed.writes.max_ms).toBeWithin(4_300, 5_700);
  expect(closed.syncs.max_ms).toBeWithin(70, 90);
  expect(open).toMatchObject({ interval_ms: 1_000, reads: { total: 0, max_ms: null } });
  expect(open.writes.errors).toEqual({ out_of_space: 1 });
  expect(monitor.load()).toEqual(load);
});

test("keeps one hour of intervals and a bounded number of slow requests", () => {
  const { clock, monitor, timings } = started();
  const kept = LOAD_KEPT_MS / LOAD_INTERVAL_MS;
  for (let count = 0; count < kept + 10; count++) {
    timings.onSlowRequest("write", "ok", { total_ms: 500 + count, queue_ms: 0 });
    clock.advance(LOAD_INTERVAL_MS);
  }
  const { intervals, slow_requests: slow } = monitor.load();
  expect([intervals.length, slow.length]).toEqual([kept, SLOW_REQUESTS_MAX]);
  expect(intervals[0].monotonic_ms).toBe(11 * LOAD_INTERVAL_MS);
  expect(slow.at(-1).total_ms).toBe(500 + kept + 9);
});

test("a burst of slow requests is kept as its slowest read and its slowest write", () => {
  const { monitor, timings } = started();
  const slow = (kind, result, ms) => timings.onSlowRequest(kind, result, { total_ms: ms });
  slow("read", "ok", 600);
  slow("write", "ok", 700);
  slow("write", "timeout", 5_000);
  for (let count = 0; count < 1_000; count++) slow("write", "ok", 800);
  expect(monitor.load()).toMatchObject({
    slow_requests_total: 1_003,
    slow_requests: [
      { kind: "read", total_ms: 600, count: 1 },
      { kind: "write", result: "timeout", total_ms: 5_000, count: 1_002 },
    ],
  });
});

test("a node reports its syncs, its commits, and the phases of a write that waited", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3, streams: true });
  const { sim } = cluster;
  const leader = sim.leader();
  sim.run(1_000);
  for (const node of sim.others(leader)) sim.pause(node);
  sim.run(2_000);
  sim.set("private-key", "private-value", { on: leader, timeoutMs: 700 });
  sim.run(1_000);
  const load = cluster.monitor(leader).load();
  expect([...Value.Errors(LoadAnswer, load)]).toEqual([]);
  expect(load.intervals[0].syncs.total).toBeGreaterThan(0);
  expect(load.intervals[0].entries).toBeGreaterThan(0);
  expect(load.slow_requests).toHaveLength(1);
  expect(load.slow_requests[0].queue_ms).toBeGreaterThan(400);
  expect(JSON.stringify(load)).not.toContain("private");
});
