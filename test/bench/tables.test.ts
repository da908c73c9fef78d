import { describe, expect, test } from "bun:test";
import { formatMetric, formatRatio } from "../../bench/numbers";
import { medianColumns } from "../../bench/scenario";
import { advantage, summarizeColumn } from "../../bench/summary";
import { markdownTable, scenarioTable } from "../../bench/tables";
import { measured } from "./sample-results";

test("numbers have about three digits and a unit", () => {
  expect(formatMetric("p50Ms", 0.21435)).toBe("0.214 ms");
  expect(formatMetric("p99Ms", 3.414)).toBe("3.41 ms");
  expect(formatMetric("p99Ms", 1204.4)).toBe("1,204 ms");
  expect(formatMetric("ratePerSecond", 45123.7)).toBe("45,124");
  expect(formatMetric("residentBytes", 3 * 1024 ** 2)).toBe("3 MiB");
  expect(formatMetric("clientCpuShare", 0.5)).toBe("50 %");
  expect(formatMetric("recoveryS", 0.5)).toBe("0.500 s");
  expect(formatMetric("errors", null)).toBe("–");
  expect(formatRatio(4.5678)).toBe("4.57×");
  expect(formatRatio(null)).toBe("");
});

test("tables align text to the left and numbers to the right", () => {
  expect(markdownTable(["who", "what", "n"], [["a", "b", "1,000"]]).split("\n")).toEqual([
    "| who | what |     n |",
    "| --- | ---- | ----: |",
    "| a   | b    | 1,000 |",
  ]);
});

describe("measurement summaries", () => {
  const measurements = [
    ...measured("set", "balsa", "64", { ratePerSecond: [100, 300, 200], p99Ms: [4, 2, 3] }),
    ...measured("set", "etcd", "64", { ratePerSecond: [50], p99Ms: [6] }),
  ];
  const balsa = { variant: "64", peer: "balsa" } as const;

  test("take a quantile for one variant and peer", () => {
    const column = { metric: "ratePerSecond", quantile: 0.5 } as const;
    expect(summarizeColumn(measurements, balsa, column)).toBe(200);
    expect(summarizeColumn(measurements, balsa, { ...column, quantile: 1 })).toBe(300);
    expect(summarizeColumn(measurements, { ...balsa, peer: "redis" }, column)).toBeNull();
    expect(summarizeColumn(measurements, balsa, { ...column, metric: "errors" })).toBeNull();
  });
  test("respect whether more or less of a metric is better", () => {
    expect(advantage("ratePerSecond", 200, 50)).toBe(4);
    expect(advantage("p99Ms", 3, 6)).toBe(2);
    expect(advantage("keys", 3, 6)).toBeNull();
    expect(advantage("p99Ms", 3, null)).toBeNull();
  });
  test("have one row per peer, compared by the first column", () => {
    const columns = medianColumns("ratePerSecond", "p99Ms");
    const table = scenarioTable({ axis: "connections", columns }, measurements).split("\n");
    expect(table[0]).toBe("| connections |       | requests/s |     p99 | Balsa is |");
    expect(table[2]).toBe("| 64          | Balsa |        200 | 3.00 ms |          |");
    expect(table[3]).toBe("| 64          | etcd  |         50 | 6.00 ms |    4.00× |");
    expect(table).toHaveLength(4);
  });
  test("omit the comparison for a single peer", () => {
    const alone = measured("failover", "balsa", "kill", { failoverMs: [1, 2, 9] });
    const columns = [0.5, 0.9, 1].map((quantile) => ({ metric: "failoverMs" as const, quantile }));
    const [heads, , row] = scenarioTable({ axis: "leader", columns }, alone).split("\n");
    expect(heads).toContain("until a write succeeds, p90 | until a write succeeds, longest |");
    expect(row?.split("|").map((cell) => cell.trim())).toEqual([
      ...["", "kill", "Balsa", "2.00 ms", "7.60 ms", "9.00 ms", ""],
    ]);
  });
});
