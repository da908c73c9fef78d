/** The performance targets and how they are checked. */
import { describe, expect, test } from "bun:test";
import type { Results } from "../../bench/measurement";
import { Figures } from "../../bench/verdict/figures";
import { evaluateTarget } from "../../bench/verdict/target";
import { TARGETS, targetsTable } from "../../bench/verdict/verdict";
import { measured, resultsOf } from "./sample-results";

/** Returns the measured value of the target whose claim has this prefix. */
function measuredOf(claim: string, results: Results): number | null {
  const targets = TARGETS.filter((target) => target.claim.startsWith(claim));
  expect(targets).toHaveLength(1);
  return targets[0]?.measured(new Figures(results)) ?? null;
}

test("a value equal to the limit meets the target", () => {
  expect(evaluateTarget({ wanted: "at least", limit: 5 }, 5)).toBe("met");
  expect(evaluateTarget({ wanted: "at least", limit: 5 }, 4.99)).toBe("missed");
  expect(evaluateTarget({ wanted: "at most", limit: 0.3 }, 0.3)).toBe("met");
  expect(evaluateTarget({ wanted: "at most", limit: 0.3 }, 0.31)).toBe("missed");
  expect(evaluateTarget({ wanted: "at most", limit: 0.3 }, null)).toBe("not measured");
});

test("without results, every target is reported as not measured", () => {
  for (const { measured: of } of TARGETS) expect(of(new Figures({}))).toBeNull();
  const rows = targetsTable({}).split("\n").slice(2);
  expect(rows).toHaveLength(TARGETS.length);
  expect(rows.every((row) => row.includes("| not measured"))).toBe(true);
});

describe("targets relative to peers", () => {
  const results = resultsOf(
    measured("set", "balsa", "64", { ratePerSecond: [900, 1000, 1100] }),
    measured("set", "etcd", "64", { ratePerSecond: [190, 200, 300] }),
    measured("set", "redis", "64", { ratePerSecond: [4000] }),
    measured("set", "floor", "64", { ratePerSecond: [1600] }),
    measured("set", "balsa", "1", { p50Ms: [0.5] }),
    measured("set", "etcd", "1", { p50Ms: [2] }),
  );
  test("divide Balsa's median by the peer's", () => {
    expect(measuredOf("set, 64 connections, against etcd", results)).toBe(5);
    expect(measuredOf("set, 64 connections, against one Redis", results)).toBe(0.25);
    expect(measuredOf("single-client latency, against etcd", results)).toBe(0.25);
    expect(measuredOf("single-client latency, against one Redis", results)).toBeNull();
  });
  test("label a missed goal as a goal", () => {
    const rows = targetsTable(results).split("\n");
    expect(rows.find((row) => row.includes("64 connections, against etcd"))).toMatch(
      /\| met +\| +at least 5.00× \| +5.00× \| +8.00× \|$/,
    );
    expect(rows.find((row) => row.includes("64 connections, against one R"))).toContain(
      "missed (a goal)",
    );
  });
});

describe("standalone targets", () => {
  const of = (variant: string, metrics: Readonly<Record<string, number>>, scenario: string) =>
    measured(
      scenario,
      "balsa",
      variant,
      Object.fromEntries(Object.entries(metrics).map(([name, value]) => [name, [value]])),
    );

  test("growth compares the most keys with the fewest, and memory with etcd", () => {
    const results = resultsOf(
      of("1,000", { ratePerSecond: 100, bytesPerNode: 5 }, "growth"),
      of("100,000", { ratePerSecond: 10 }, "growth"),
      of("1,000,000", { ratePerSecond: 80, bytesPerNode: 60 }, "growth"),
      measured("growth", "etcd", "1,000,000", { bytesPerNode: [40] }),
    );
    expect(measuredOf("sets with the most keys", results)).toBe(0.8);
    expect(measuredOf("memory per node", results)).toBe(1.5);
  });
  test("recovery is checked by its slope and linearity", () => {
    const at = (entries: number, recoveryS: number) =>
      of(`${entries}`, { entries, recoveryS }, "recovery");
    const straight = resultsOf(at(0, 0.3), at(50_000, 0.5), at(100_000, 0.7));
    expect(measuredOf("log replay rate", straight)).toBeCloseTo(250_000);
    expect(measuredOf("replay time per entry", straight)).toBeCloseTo(1);
    const bent = resultsOf(at(0, 0.3), at(50_000, 0.5), at(100_000, 1.1));
    expect(measuredOf("replay time per entry", bent)).toBeCloseTo(3);
  });
  test("recovery is not checked with only two log lengths or with noise", () => {
    const at = (entries: number, recoveryS: number) =>
      of(`${entries}`, { entries, recoveryS }, "recovery");
    for (const claim of ["log replay rate", "replay time per entry"]) {
      expect(measuredOf(claim, resultsOf(at(0, 0.3), at(9, 1)))).toBeNull();
      expect(measuredOf(claim, resultsOf(at(0, 0.9), at(5, 0.5), at(9, 0.4)))).toBeNull();
    }
  });
  test("a slow disk is compared with the same nodes on normal disks", () => {
    const results = resultsOf(
      of("none", { ratePerSecond: 100 }, "slow-disk"),
      of("a follower's", { ratePerSecond: 97 }, "slow-disk"),
      of("the leader's", { ratePerSecond: 30, slowSyncsTold: 0 }, "slow-disk"),
    );
    expect(measuredOf("sets with a slow follower", results)).toBe(0.97);
    expect(measuredOf("slow disk warnings", results)).toBe(0);
  });
  test("overload is compared with the peak", () => {
    const results = resultsOf(
      of("1,000", { ratePerSecond: 1000, p50Ms: 40 }, "overload"),
      of("12,000", { ratePerSecond: 950, refusalP99Ms: 850, elections: 1 }, "overload"),
    );
    expect(measuredOf("sets under overload", results)).toBe(0.95);
    expect(measuredOf("rejection latency under overload", results)).toBe(850);
    expect(measuredOf("elections under overload", results)).toBe(1);
  });
});
