/** How rounds become published ratios. */
import { expect, test } from "bun:test";
import type { Row } from "../../bench/figures";
import type { Sample, SystemName } from "../../bench/results";
import { compareRuns, formatTable } from "../../bench/tables";

const load = "sets, 1 caller";
const columns = { Balsa: "balsa", etcd: "etcd" } as const;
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
