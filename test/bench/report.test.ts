/** Checks that the pages match the results, and that only complete runs are published. */
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  FEATURE_TABLE,
  headlineRows,
  NATIVE_ROWS,
  SUMMARY_ROWS,
  TABLES,
} from "../../bench/figures";
import {
  FEATURE_RESULTS_FILE,
  NATIVE_RESULTS_FILE,
  RESULTS_FILE,
  renderPages,
  selectFeatureResults,
  selectNativeResults,
  withParts,
} from "../../bench/pages";
import {
  FEATURE_SCENARIOS,
  findObstacle,
  type Results,
  SCENARIO_NAMES,
  serializeResults,
} from "../../bench/results";

const published: Results = await Bun.file(RESULTS_FILE).json();
const native: Results = await Bun.file(NATIVE_RESULTS_FILE).json();
const features: Results = await Bun.file(FEATURE_RESULTS_FILE).json();

test("the pages show the published results", async () => {
  const pages = await renderPages(published, native, features);
  expect(pages.size).toBe(2);
  for (const [path, text] of pages) expect(readFileSync(path, "utf8")).toBe(text);
});

test("the published results fill every cell of the tables that they include", () => {
  const measured = [...published.samples, ...features.samples].flatMap(
    ({ load, metrics, system }) =>
      Object.keys(metrics).map((metric) => `${load}/${system}/${metric}`),
  );
  for (const table of TABLES) expect(headlineRows(table)).toHaveLength(table.headlines.length);
  // A table that is newer than the published run says so on the page.
  const included = TABLES.filter(({ rows }) =>
    rows.some((row) =>
      published.samples.some(
        ({ load, system }) => load === row.load && system === row.columns.Balsa,
      ),
    ),
  );
  const cells = [...included.flatMap(({ rows }) => rows), ...SUMMARY_ROWS].flatMap(
    ({ columns: { native: _optional, ...columns }, load, metric }) =>
      Object.values(columns).map((system) => `${load}/${system}/${metric}`),
  );
  expect(cells.filter((cell) => !measured.includes(cell))).toEqual([]);
});

test("the native binary's table keeps its commit after a run without it", async () => {
  const later = {
    ...published,
    facts: { ...published.facts, revision: "a-later-commit" },
    samples: published.samples.filter(({ system }) => !system.includes("native")),
  };
  expect(selectNativeResults(later)).toBeNull();
  expect(selectNativeResults(native)).toEqual(native);
  const [, page] = (await renderPages(later, native, features)).values();
  const [before, table] = page.split("<!-- results: native -->");
  expect(before).toContain("commit a-later-commit");
  expect(table).toContain(`commit ${native.facts.revision}`);
  for (const { label } of NATIVE_ROWS) expect(table).toContain(`| ${label} `);
});

test("a run of the features' scenarios rewrites only their table", async () => {
  const facts = { ...features.facts, revision: "a-later-commit" };
  const samples = [...features.samples, published.samples[0]];
  const later = { ...features, facts, samples, scenarios: FEATURE_SCENARIOS };
  expect(findObstacle(later, FEATURE_SCENARIOS)).toBeNull();
  expect(findObstacle(features, ["calls"])).toBe("it lacks calls");
  expect(selectFeatureResults(later).samples).toEqual(features.samples);
  const [, page] = (await renderPages(published, native, selectFeatureResults(later))).values();
  const [before, table] = page.split("<!-- results: features -->");
  expect(before).toContain(`commit ${published.facts.revision}`);
  expect(table).toContain("commit a-later-commit");
});

test("every row has both kinds of Balsa, with the same client", () => {
  for (const { columns } of [
    ...TABLES.flatMap(({ rows }) => rows),
    ...FEATURE_TABLE.rows,
    ...SUMMARY_ROWS,
  ]) {
    expect<unknown>(columns.native).toBe(columns.Balsa.replace("balsa", "native"));
  }
});

test("results survive serialization", () => {
  for (const results of [published, { ...published, samples: [] }]) {
    expect(JSON.parse(serializeResults(results))).toEqual(results);
  }
});

test("only a complete run of a clean commit may be published", () => {
  const facts = { ...published.facts, isClean: true };
  const run = { facts, isQuick: false, passes: 3, failures: [], samples: [] };
  const obstacle = (changes: Partial<Results>) =>
    findObstacle({ ...run, scenarios: SCENARIO_NAMES, ...changes });
  expect(obstacle({})).toBeNull();
  expect(obstacle({ isQuick: true })).toContain("quick");
  expect(obstacle({ passes: 2 })).toContain("fewer than 3 passes");
  expect(obstacle({ scenarios: SCENARIO_NAMES.slice(1) })).toBe("it lacks calls");
  expect(obstacle({ failures: ["1 elections"] })).toContain("1 elections");
  expect(obstacle({ facts: { ...facts, isClean: false } })).toContain("uncommitted");
});

test("a run with a failure cannot confirm the published one", async () => {
  const folder = mkdtempSync(join(tmpdir(), "balsa-report-"));
  const file = join(folder, "run.json");
  await Bun.write(
    file,
    serializeResults({ ...published, isQuick: false, failures: ["no leader"] }),
  );
  const script = join(import.meta.dir, "../../bench/report.ts");
  const { exitCode, stderr } = Bun.spawnSync([process.execPath, script, "--check", file]);
  rmSync(folder, { recursive: true });
  expect(stderr.toString()).toContain("it had a failure: no leader");
  expect(exitCode).toBe(2);
});

test("replaces only the text between a part's markers", () => {
  const part = (id: string, text: string) =>
    `<!-- results: ${id} -->\n${text}\n<!-- end of results -->`;
  const page = `${part("a", "old")}\nkept\n${part("b", "old")}`;
  expect(withParts(page, { b: "new" })).toBe(`${part("a", "old")}\nkept\n${part("b", "new")}`);
  expect(() => withParts(page, { c: "new" })).toThrow("no markers for c");
});
