/** How rounds become published ratios. */
import { expect, test } from "bun:test";
import type { Row } from "../../bench/figures";
import type { Sample, SystemName } from "../../bench/results";
import { compareRuns, formatNativeTable, formatSummary, formatTable } from "../../bench/tables";

const load = "sets, 1 caller";
const columns = { Balsa: "balsa", native: "native", etcd: "etcd", Redis: "redis" } as const;
const row: Row = { label: "sets", load, metric: "perSecond", columns };

const rates = (system: SystemName, values: readonly number[]): Sample[] =>
  values.map((perSecond, pass) => ({ load, system, pass, round: 0, metrics: { perSecond } }));
const run = (...factors: readonly [number, number, number]): Sample[] => [
  ...rates("balsa", [100 * factors[0], 1_000 * factors[1], 10_000 * factors[2]]),
  ...rates("etcd", [100, 1_000, 10_000]).reverse(),
];

test("divides within each round, and shows the median, lowest and highest ratio", () => {
  expect(formatTable(run(2, 3, 1.5), [row]).split("\n")).toEqual([
    "|      | Balsa |  etcd |      Balsa ÷ etcd |",
    "| ---- | ----: | ----: | ----------------: |",
    "| sets | 3,000 | 1,000 | 2.00× (1.50–3.00) |",
  ]);
});

test.each([
  ["peakMiB", "200–15,000 MiB | 100–10,000 MiB"],
  ["readMsMax", "200–15,000 ms | 100–10,000 ms"],
])("shows %s as a range", (metric, cells) => {
  const samples = run(2, 3, 1.5).map((one) => ({
    ...one,
    metrics: { [metric]: one.metrics.perSecond },
  }));
  expect(formatTable(samples, [{ ...row, metric }])).toContain(cells);
});

test("the summary has one direction, and qualifies a winner that lost a round", () => {
  const cells = (samples: readonly Sample[], metric: Row["metric"]) => {
    const renamed = samples.map((one) => ({
      ...one,
      metrics: { [metric]: one.metrics.perSecond },
    }));
    const [, , line] = formatSummary(renamed, [{ ...row, metric }]).split("\n");
    return line.split(/ *\| */).slice(2, -1);
  };
  const twice = run(2, 4, 1.25);
  expect(cells(twice, "perSecond")).toEqual([
    "**faster**, 2.00× (1.25–4.00)",
    "4,000/s; etcd 1,000/s",
  ]);
  expect(cells(twice, "p50Ms")).toEqual([
    "**slower**, 0.50× (0.25–0.80)",
    "4,000 ms; etcd 1,000 ms",
  ]);
  expect(cells(run(2, 4, 0.9), "perSecond")[0]).toStartWith("mostly faster");
  expect(cells(run(0.5, 0.6, 1.1), "perSecond")[0]).toStartWith("mostly slower");
  expect(cells(run(0.5, 1.02, 2), "perSecond")[0]).toStartWith("about equal");
});

test("the summary shows the lost leases of all passes beside a time", () => {
  const restarts = (system: SystemName, servedMs: number, losses: readonly number[]): Sample[] =>
    losses.map((leasesLost, pass) => {
      return { load, system, pass, round: 0, metrics: { servedMs, leasesLost } };
    });
  const samples = [...restarts("balsa", 400, [0, 7, 0]), ...restarts("etcd", 100, [0, 0, 0])];
  expect(formatSummary(samples, [{ ...row, metric: "servedMs" }])).toEndWith(
    "| 400 ms (leases lost: 7); etcd 100 ms (leases lost: 0) |",
  );
});

const bothKinds = (native: number): Sample[] => [
  ...rates("balsa", [100]),
  ...rates("native", [native]),
  ...rates("etcd", [200]),
];

test("shows all peers in one table, without the native binary", () => {
  expect(formatTable([...bothKinds(400), ...rates("redis", [500])], [row]).split("\n")).toEqual([
    "|      | Balsa | etcd | Balsa ÷ etcd | Redis | Balsa ÷ Redis |",
    "| ---- | ----: | ---: | -----------: | ----: | ------------: |",
    "| sets |   100 |  200 |        0.50× |   500 |         0.20× |",
  ]);
});

test("compares the native binary with the source, if it was measured", () => {
  expect(formatNativeTable(bothKinds(400), [row]).split("\n")).toEqual([
    "|      | native | source | native ÷ source |",
    "| ---- | -----: | -----: | --------------: |",
    "| sets |    400 |    100 |           4.00× |",
  ]);
  expect(formatNativeTable(run(1, 1, 1), [row])).toBe("");
});

test("the summary leaves out the native binary", () => {
  const lines = formatSummary(bothKinds(400), [row]).split("\n").toSpliced(1, 1);
  expect(lines.map((line) => line.split(/ *\| */).slice(2, -1))).toEqual([
    ["Balsa's relative speed", "medians"],
    ["**slower**, 0.50×", "100/s; etcd 200/s"],
  ]);
});

test("a run without the native binary can confirm one with it", () => {
  const second = bothKinds(400).filter(({ system }) => system !== "native");
  expect(compareRuns(bothKinds(400), second).agrees).toBe(true);
});

test("leaves out rows that were not measured", () => {
  expect(formatTable(run(1, 1, 1), [{ ...row, load: "gets, 1 caller" }])).toBe("");
});

test("a second run agrees only if its median ratio is within the published spread", () => {
  const compare = (second: readonly Sample[]) => compareRuns(run(2, 3, 1.5), second);
  expect(compare(run(1, 3, 9)).agrees).toBe(true);
  expect(compare(run(2, 3.1, 9)).agrees).toBe(false);
  expect(compare(run(1, 1.4, 2)).table).toMatch(/2\.00× \(1\.50–3\.00\) \| 1\.40× .* NO \|/);
  expect(compare([]).agrees).toBe(false);
});

test("shows the total of elections, so that a single one is visible", () => {
  const counts = (system: SystemName, values: readonly number[]): Sample[] =>
    values.map((elections, pass) => ({ load, system, pass, round: 0, metrics: { elections } }));
  const samples = [...counts("balsa", [0, 1, 0]), ...counts("etcd", [0, 0, 0])];
  expect(formatTable(samples, [{ ...row, metric: "elections" }])).toEndWith(
    "| sets |     1 |    0 |",
  );
});
