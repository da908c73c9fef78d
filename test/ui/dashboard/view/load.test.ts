import { expect, test } from "bun:test";
import {
  aggregateLoad,
  formatTotals,
  type LoadColumns,
  SAMPLES_MAX,
  withLoad,
} from "../../../../src/ui/dashboard/view/load";
import { liveOf, requests } from "../samples";

test("sums the rates of all nodes and reports the latencies of the slowest", () => {
  const writes = [
    requests({ per_second: 10, p50_ms: 1, p99_ms: 9, under_way: 2, failed: 1 }),
    requests({ per_second: 5, p50_ms: 3, p99_ms: 4 }),
  ];
  expect(aggregateLoad(writes.map((one, at) => liveOf(at + 1, { writes: one })))).toMatchObject({
    writesPerSecond: 15,
    writeP50Ms: 3,
    writeP99Ms: 9,
    readsPerSecond: null,
    readP99Ms: null,
    syncsPerSecond: 10,
    inFlight: 2,
    failed: 1,
  });
});

test("the load is null if no node reports a value", () => {
  expect(aggregateLoad([])).toMatchObject({ writesPerSecond: null, writeP50Ms: null, inFlight: 0 });
});

test("keeps the newest load samples, with times and values aligned", () => {
  let columns: LoadColumns = { times: [], loads: [] };
  for (let at = 0; at < SAMPLES_MAX + 3; at++)
    columns = withLoad(columns, at * 1_000, aggregateLoad([]));
  expect([columns.times.length, columns.loads.length]).toEqual([SAMPLES_MAX, SAMPLES_MAX]);
  expect([columns.times[0], columns.times.at(-1)]).toEqual([3, SAMPLES_MAX + 2]);
});

test("the totals add up the watches of all nodes", () => {
  const live = liveOf(1, { store: { keys: 2, leases: 1, revision: 9 }, watches: 3 });
  const { watches } = aggregateLoad([live, live]);
  expect(formatTotals(live.store, watches)).toBe("2 keys, 1 lease, 6 watches");
});
