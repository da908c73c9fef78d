/** Checks that the README and its plots match the results. */
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { findScenarios } from "../../bench/find-scenarios";
import { renderPlot } from "../../bench/plots";
import {
  describeFacts,
  generatedPages,
  latestResults,
  report,
  resultsInMarkdown,
  withResults,
} from "../../bench/report";
import { linkResolves, linksIn, readPage } from "../support/markdown";
import { facts, measured, resultsOf } from "./sample-results";

const scenarios = await findScenarios();
const PAGE = "bench/README.md";
const text = readPage(PAGE);
const results = resultsOf(
  measured("set", "balsa", "1", { ratePerSecond: [1000], p99Ms: [3] }),
  measured("set", "redis", "1", { ratePerSecond: [2000], p99Ms: [0.04] }),
);

test("the READMEs match the latest results", async () => {
  const pages = generatedPages(await latestResults(), scenarios);
  const stale = pages.filter(([path, generated]) => {
    const shown = readFileSync(path, "utf8");
    return withResults(shown, generated) !== shown;
  });
  // Compare only the paths, to keep a failure readable.
  expect(pages).toHaveLength(2);
  expect(stale.map(([path]) => path)).toEqual([]);
});

describe("bench/README.md", () => {
  test("has no broken links", () => {
    const links = linksIn(text);
    expect(links.length).toBeGreaterThan(5);
    expect(links.filter((link) => !linkResolves(PAGE, link))).toEqual([]);
  });
});

describe("a report", () => {
  test("contains the measurements and the target checks", () => {
    const text = report(results, scenarios);
    expect(text).toContain("\nSets\n");
    expect(text).not.toContain("Failover\n");
    expect(text).toMatch(/\n\| target .*\n\| --/);
    expect(text).not.toContain("not measured");
  });
  test("includes plots and machine details in Markdown", () => {
    const text = resultsInMarkdown(results, scenarios);
    expect(text).toContain("![Sets](results/set-bars-ratePerSecond.svg)");
    expect(text).toContain("<sub>Measured 2030-01-02 at revision abc1234, 3 rounds; 2 cores");
    expect(text).not.toContain("are not reliable");
  });
  test("flags results from a quick run", () => {
    const quick = { ...facts, isQuick: true };
    expect(describeFacts(quick)).toContain("quick run: not reliable");
    const { set } = results;
    const text = resultsInMarkdown({ set: { measurements: [], ...set, facts: quick } }, scenarios);
    expect(text).toContain("are not reliable");
  });
  test("replaces the previous report in a page", () => {
    const before = "a\n<!-- results -->\nold\n<!-- end of results -->\nb";
    expect(withResults(before, "new")).toBe(
      "a\n<!-- results -->\n\nnew\n\n<!-- end of results -->\nb",
    );
    expect(() => withResults("no marks", "new")).toThrow("no result markers");
  });
});

describe("a plot", () => {
  const measurements = results.set?.measurements ?? [];
  const scenario = { title: "Sets", axis: "connections" };

  test("does not depend on earlier plots", () => {
    const line = { kind: "points", metric: "p99Ms" } as const;
    expect(renderPlot(scenario, measurements, line)).toBe(renderPlot(scenario, measurements, line));
  });
  test("labels peers, variants and values in a bar chart", () => {
    const svg = renderPlot(scenario, measurements, { kind: "bars", metric: "ratePerSecond" });
    expect(svg).toStartWith("<svg ");
    for (const word of ["Balsa", "Redis", "connections", "requests/s", "1,000", "2,000"]) {
      expect(svg).toContain(`>${word}<`);
    }
    expect(svg).not.toContain("etcd");
  });
  test("shows values below 1 on a logarithmic axis", () => {
    const svg = renderPlot(scenario, measurements, { kind: "points", metric: "p99Ms" });
    for (const word of ["p99, ms", "0.04", "3"]) expect(svg).toContain(`>${word}<`);
  });
  test("shows a distribution up to 100%", () => {
    const kills = measured("failover", "balsa", "kill", { failoverMs: [500, 900, 700] });
    const svg = renderPlot(scenario, kills, { kind: "distribution", metric: "failoverMs" });
    expect(svg).toContain(">share of the measurements, %<");
    expect(svg).toContain(">100<");
  });
  test("scales a line chart and shows memory in MiB", () => {
    const sizes = [1, 2].flatMap((mib) =>
      measured("growth", "balsa", `${mib}`, { keys: [mib], bytesPerNode: [mib * 1024 ** 2] }),
    );
    const plot = { kind: "line", metric: "bytesPerNode", over: "keys" } as const;
    const svg = renderPlot(scenario, sizes, plot);
    expect(svg).toContain(">memory per node, MiB<");
    expect(svg).toContain(">keys present<");
    expect(svg).not.toContain("NaN");
  });
});
