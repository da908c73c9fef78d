/**
 * Generates the diagram and table of each statechart in `src/machines/README.md`. `bun
 * scripts/chart.ts` checks that they are up to date, and `--write` updates them.
 */

import { join } from "node:path";
import type { AnyStateMachine } from "xstate";
import { charts } from "../src/machines/chart/charts";
import { drawChart, tabulateChart } from "../src/machines/chart/markdown";
import { readOptions } from "./usage";

export const readmePath = join(import.meta.dir, "../src/machines/README.md");

const opening = (name: string) => `<!-- chart: ${name} -->`;
const CLOSING = "<!-- end of chart -->";

/** Returns the page with every chart regenerated between its markers. */
export function withCharts(page: string): string {
  return Object.entries(charts).reduce((text, [name, machine]) => {
    const start = text.indexOf(opening(name));
    const end = text.indexOf(CLOSING, start);
    if (start < 0 || end < 0) throw new Error(`the page has no markers for the chart ${name}`);
    return text.slice(0, start) + renderSection(name, machine) + text.slice(end);
  }, page);
}

function renderSection(name: string, machine: AnyStateMachine): string {
  const diagram = ["```mermaid", drawChart(machine), "```"].join("\n");
  const summary = "<summary>Every transition</summary>";
  const table = ["<details>", summary, "", tabulateChart(machine), "", "</details>"].join("\n");
  return `${opening(name)}\n${diagram}\n\n${table}\n`;
}

if (import.meta.main) {
  const { write } = readOptions("usage: npm run chart", { write: { type: "boolean" } });
  const page = await Bun.file(readmePath).text();
  const drawn = withCharts(page);
  if (write) await Bun.write(readmePath, drawn);
  else if (page !== drawn) {
    console.error(`${readmePath} is out of date; run npm run chart`);
    process.exitCode = 1;
  }
}
