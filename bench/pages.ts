/** Writes the results file and the generated parts of the two READMEs. */
import { join } from "node:path";
import { SUMMARY_ROWS, TABLES } from "./figures";
import { type Results, serializeResults } from "./results";
import { projectRoot } from "./revision";
import { formatHeadlines, formatSummary, formatTable } from "./tables";

export const RESULTS_FILE = join(projectRoot, "bench/results.json");
const CLOSING = "<!-- end of results -->";
const NOT_MEASURED = "The published run does not include this scenario.";

const caution = ({ isQuick }: Results): string =>
  isQuick ? "**These figures come from a quick run and are not reliable.**\n\n" : "";

function describeRun(results: Results): string {
  const { isClean, machine, revision, startedAt, versions } = results.facts;
  const commit = `commit ${revision}${isClean ? "" : " with changes"}`;
  const programs = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  return (
    `${caution(results)}Measured on ${startedAt.slice(0, 10)} at ${commit}, on ${machine}.\n` +
    `Versions: ${programs.join(", ")}.`
  );
}

/** Formats all results for the terminal. */
export function formatResults(results: Results): string {
  const tables = TABLES.map(({ rows, title }) => [title, formatTable(results.samples, rows)]);
  return [
    ...tables.filter(([, table]) => table !== "").flat(),
    "Headline results",
    formatHeadlines(results.samples),
    describeRun(results),
  ].join("\n\n");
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
export async function renderPages(results: Results): Promise<ReadonlyMap<string, string>> {
  const tables = TABLES.map(({ id, rows }) => [
    id,
    formatTable(results.samples, rows) || NOT_MEASURED,
  ]);
  const partsByPage = {
    "README.md": { summary: caution(results) + formatSummary(results.samples, SUMMARY_ROWS) },
    "bench/README.md": { run: describeRun(results), ...Object.fromEntries(tables) },
  };
  const pages = new Map<string, string>();
  for (const [name, parts] of Object.entries(partsByPage)) {
    const path = join(projectRoot, name);
    pages.set(path, withParts(await Bun.file(path).text(), parts));
  }
  return pages;
}

export async function publish(results: Results): Promise<void> {
  await Bun.write(RESULTS_FILE, serializeResults(results));
  for (const [path, text] of await renderPages(results)) await Bun.write(path, text);
}
