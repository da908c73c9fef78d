/**
 * Writes the results file, the plots and the generated sections of the two READMEs. `bun run
 * bench:report` regenerates them from `bench/results/latest.json`.
 */
import { join } from "node:path";
import { findScenarios } from "./find-scenarios";
import { headlineTable } from "./headlines";
import type { Facts, Results } from "./measurement";
import { renderPlot } from "./plots";
import type { Plot, Scenario } from "./scenario";
import { scenarioTable } from "./tables";
import { measuredTargets, targetsTable } from "./verdict/verdict";

const OWN_PAGE = join(import.meta.dir, "README.md");
const MAIN_PAGE = join(import.meta.dir, "../README.md");
const RESULTS_FOLDER = join(import.meta.dir, "results");
const RESULTS_FILE = join(RESULTS_FOLDER, "latest.json");
const OPENING = "<!-- results -->";
const CLOSING = "<!-- end of results -->";
const GIB = 1024 ** 3;

export const asJson = (results: Results) => `${JSON.stringify(results, null, 1)}\n`;

/** Returns the last published results, or an empty object. */
export async function latestResults(): Promise<Results> {
  const file = Bun.file(RESULTS_FILE);
  return (await file.exists()) ? await file.json() : {};
}

const plotFile = ({ name }: Scenario, { kind, metric }: Plot) => `${name}-${kind}-${metric}.svg`;

/** Describes the machine and versions in one sentence. */
export function describeFacts(facts: Facts): string {
  const { cores, fileSystem, isQuick, kernel, memoryBytes, processor, rounds, versions } = facts;
  const programs = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  const memory = `${Math.round(memoryBytes / GIB)} GiB`;
  const machine = `${cores} cores (${processor}), ${memory}, ${fileSystem}`;
  const runNote = isQuick ? `, quick run: not reliable` : `, ${rounds} rounds`;
  const day = facts.startedAt.slice(0, 10);
  return (
    `Measured ${day} at revision ${facts.revision}${runNote}; ${machine}, ` +
    `Linux ${kernel}; ${programs.join(", ")}.`
  );
}

/** Formats results for the terminal. */
export function report(results: Results, scenarios: readonly Scenario[]): string {
  const tables = scenarios.flatMap((scenario) => {
    const { measurements = [] } = results[scenario.name] ?? {};
    if (measurements.length === 0) return [];
    return [`\n${scenario.title}\n\n${scenarioTable(scenario, measurements)}`];
  });
  return [...tables, `\n${targetsTable(results, measuredTargets(results))}`].join("\n");
}

function section(scenario: Scenario, results: Results): readonly string[] {
  const { facts, measurements = [] } = results[scenario.name] ?? {};
  if (facts === undefined || measurements.length === 0) return [];
  const plots = scenario.plots.map(
    (plot) => `![${scenario.title}](results/${plotFile(scenario, plot)})`,
  );
  const parts = [
    `### ${scenario.title}`,
    scenario.about,
    ...plots,
    scenarioTable(scenario, measurements),
    `<sub>${describeFacts(facts)}</sub>`,
  ];
  return [parts.join("\n\n")];
}

/** The generated part of the README. */
export function resultsInMarkdown(results: Results, scenarios: readonly Scenario[]): string {
  const sections = scenarios.flatMap((scenario) => section(scenario, results));
  const isQuick = Object.values(results).some(({ facts }) => facts.isQuick);
  const caution = isQuick ? ["Some results come from quick runs and are not reliable."] : [];
  return ["### Targets", ...caution, targetsTable(results), ...sections].join("\n\n");
}

/** Replaces the text between a page's markers. Throws if they are missing. */
export function withResults(page: string, text: string): string {
  const start = page.indexOf(OPENING);
  const end = page.indexOf(CLOSING);
  if (start < 0 || end < start) throw new Error("the page has no result markers");
  return `${page.slice(0, start)}${OPENING}\n\n${text}\n\n${page.slice(end)}`;
}

/** Returns each page that shows results, with its generated text. */
export function generatedPages(
  results: Results,
  scenarios: readonly Scenario[],
): readonly (readonly [path: string, text: string])[] {
  return [
    [OWN_PAGE, resultsInMarkdown(results, scenarios)],
    [MAIN_PAGE, headlineTable(results)],
  ];
}

/** Writes results, plots and pages. */
export async function publish(results: Results, scenarios: readonly Scenario[]): Promise<void> {
  await Bun.write(RESULTS_FILE, asJson(results));
  for (const scenario of scenarios) {
    const { measurements = [] } = results[scenario.name] ?? {};
    if (measurements.length === 0) continue;
    for (const plot of scenario.plots) {
      const path = join(RESULTS_FOLDER, plotFile(scenario, plot));
      await Bun.write(path, renderPlot(scenario, measurements, plot));
    }
  }
  for (const [path, text] of generatedPages(results, scenarios)) {
    await Bun.write(path, withResults(await Bun.file(path).text(), text));
  }
}

if (import.meta.main) await publish(await latestResults(), await findScenarios());
