/** Writes the results files and the generated parts of the two READMEs. */
import { join } from "node:path";
import { FEATURE_TABLE, NATIVE_ROWS, SUMMARY_ROWS, TABLES } from "./figures";
import { FEATURE_SCENARIOS, type Results, type Sample, serializeResults } from "./results";
import { projectRoot } from "./revision";
import { formatHeadlines, formatNativeTable, formatSummary, formatTable } from "./tables";

export const RESULTS_FILE = join(projectRoot, "bench/results.json");
/** The source of the native binary's table, which outlasts the runs that omit that binary. */
export const NATIVE_RESULTS_FILE = join(projectRoot, "bench/native-results.json");
/** The source of the table of features, which can be newer than the last complete run. */
export const FEATURE_RESULTS_FILE = join(projectRoot, "bench/feature-results.json");
const CLOSING = "<!-- end of results -->";
const NOT_MEASURED = "The published run does not include this scenario.";

const caution = ({ isQuick }: Results): string =>
  isQuick ? "**These figures come from a quick run and are not reliable.**\n\n" : "";

function describeOrigin({ facts: { isClean, machine, revision, startedAt } }: Results): string {
  const commit = `commit ${revision}${isClean ? "" : " with changes"}`;
  return `Measured on ${startedAt.slice(0, 10)} at ${commit}, on ${machine}.`;
}

function describeRun(results: Results): string {
  const programs = Object.entries(results.facts.versions).map((program) => program.join(" "));
  return `${caution(results)}${describeOrigin(results)}\nVersions: ${programs.join(", ")}.`;
}

/** Formats all results for the terminal. */
export function formatResults(results: Results): string {
  const { samples } = results;
  const tables = [...TABLES, FEATURE_TABLE].flatMap(({ rows, title }) => [
    [title, formatTable(samples, rows)],
    [`${title} (native binary)`, formatNativeTable(samples, rows)],
  ]);
  return [
    ...tables.filter(([, table]) => table !== "").flat(),
    "Headline results",
    formatHeadlines(samples),
    describeRun(results),
  ].join("\n\n");
}

/** Returns the samples of the native binary's table, or null if the run omitted that binary. */
export function selectNativeResults(results: Results): Results | null {
  const samples = results.samples.filter(({ load, system }) =>
    NATIVE_ROWS.some((row) => row.load === load && Object.values(row.columns).includes(system)),
  );
  return samples.some(({ system }) => system === "native") ? { ...results, samples } : null;
}

const isOfFeature = (sample: Sample): boolean =>
  FEATURE_TABLE.rows.some(({ load }) => load === sample.load);

export function selectFeatureResults(results: Results): Results {
  const samples = results.samples.filter(isOfFeature);
  const scenarios = results.scenarios.filter((name) => FEATURE_SCENARIOS.includes(name));
  return { ...results, scenarios, samples };
}

/** Replaces the text after the marker of each part. Throws if a marker is missing. */
export function withParts(page: string, parts: Readonly<Record<string, string>>): string {
  return Object.entries(parts).reduce((text, [id, part]) => {
    const opening = `<!-- results: ${id} -->`;
    const start = text.indexOf(opening);
    const end = text.indexOf(CLOSING, start);
    if (start < 0 || end < 0) throw new Error(`the page has no markers for ${id}`);
    return `${text.slice(0, start)}${opening}\n${part}\n${text.slice(end)}`;
  }, page);
}

/** Returns the path and the new text of each page that shows results. */
export async function renderPages(
  results: Results,
  native: Results,
  features: Results,
): Promise<ReadonlyMap<string, string>> {
  const tables = TABLES.map(({ id, rows }) => [
    id,
    formatTable(results.samples, rows) || NOT_MEASURED,
  ]);
  const latest = [...results.samples.filter((sample) => !isOfFeature(sample)), ...features.samples];
  const partsByPage = {
    "README.md": {
      summary: (caution(results) || caution(features)) + formatSummary(latest, SUMMARY_ROWS),
    },
    "bench/README.md": {
      run: describeRun(results),
      ...Object.fromEntries(tables),
      features: `${describeRun(features)}\n\n${formatTable(features.samples, FEATURE_TABLE.rows)}`,
      native: `${describeOrigin(native)}\n\n${formatNativeTable(native.samples, NATIVE_ROWS)}`,
    },
  };
  const pages = new Map<string, string>();
  for (const [name, parts] of Object.entries(partsByPage)) {
    const path = join(projectRoot, name);
    pages.set(path, withParts(await Bun.file(path).text(), parts));
  }
  return pages;
}

/** Generates the pages from the results files. */
export async function writePages(): Promise<void> {
  const read = (path: string): Promise<Results> => Bun.file(path).json();
  const pages = await renderPages(
    await read(RESULTS_FILE),
    await read(NATIVE_RESULTS_FILE),
    await read(FEATURE_RESULTS_FILE),
  );
  for (const [path, text] of pages) await Bun.write(path, text);
}

export async function publishFeatures(results: Results): Promise<void> {
  await Bun.write(FEATURE_RESULTS_FILE, serializeResults(selectFeatureResults(results)));
  await writePages();
}

export async function publish(results: Results): Promise<void> {
  const native = selectNativeResults(results);
  await Bun.write(RESULTS_FILE, serializeResults(results));
  if (native !== null) await Bun.write(NATIVE_RESULTS_FILE, serializeResults(native));
  await publishFeatures(results);
}
