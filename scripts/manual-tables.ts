/**
 * `npm run generate`: rewrites the manual's reference tables from their declarations. A page marks
 * a table with the lines `<!-- generated: NAME -->` and `<!-- end of generated -->`.
 * `--print NAME` prints one table instead.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FLAGS } from "../src/program/config/config";
import { RECOVER_FLAGS } from "../src/program/config/flags";
import { callsTable } from "./manual-tables/calls";
import { commandsTable, commonOptionsTable, flagsTable } from "./manual-tables/command-line";
import { clientErrorsTable, httpErrorsTable, nodeErrorsTable } from "./manual-tables/errors";
import { limitsTable } from "./manual-tables/limits";
import { etcdMetricsTable, metricsTable, routesTable } from "./manual-tables/served";
import { root } from "./manual-tables/source";
import { readOptions } from "./usage";

type Generator = () => string | Promise<string>;

const GENERATORS: ReadonlyMap<string, Generator> = new Map<string, Generator>([
  ["routes", routesTable],
  ["commands", commandsTable],
  ["common-options", commonOptionsTable],
  ["flags", () => flagsTable(FLAGS)],
  ["recover-flags", () => flagsTable(RECOVER_FLAGS)],
  ["http-errors", httpErrorsTable],
  ["client-errors", clientErrorsTable],
  ["node-errors", nodeErrorsTable],
  ["limits", limitsTable],
  ["metrics", metricsTable],
  ["etcd-metrics", etcdMetricsTable],
  ["calls", callsTable],
]);

const START = /^<!-- generated: (.*) -->$/gm;
const END = "<!-- end of generated -->";
/** A start marker and the text after it, up to the next marker or the end of the page. */
const REGION = new RegExp(`${START.source}[^]*?(?:^(${END})$|(?=^<!-- generated: )|(?![^]))`, "gm");

/** The Markdown of every table, by name. */
export async function generateTables(): Promise<ReadonlyMap<string, string>> {
  const tables = new Map<string, string>();
  for (const [name, generate] of GENERATORS) tables.set(name, await generate());
  return tables;
}

/** The text of every page of the manual, by its path in the repository. */
export function readPages(): ReadonlyMap<string, string> {
  const paths = [...new Bun.Glob("docs/**/*.md").scanSync(root)].toSorted();
  return new Map(paths.map((path) => [path, readFileSync(join(root, path), "utf8")]));
}

/** The names of the tables that a page uses. */
export const tableNamesIn = (page: string): string[] =>
  [...page.matchAll(START)].map(([, name = ""]) => name);

/** Replaces the marked regions of a page. Throws for an unknown name or a missing end marker. */
export function withTables(page: string, tables: ReadonlyMap<string, string>): string {
  return page.replace(REGION, (_, name: string, end: string | undefined) => {
    if (end === undefined) throw new Error(`the table ${name} has no line ${END}`);
    return `<!-- generated: ${name} -->\n\n${lookUp(tables, name)}\n\n${END}`;
  });
}

function lookUp<Value>(tables: ReadonlyMap<string, Value>, name: string): Value {
  const table = tables.get(name);
  if (table !== undefined) return table;
  throw new Error(`there is no table ${name}; the tables are ${[...tables.keys()].join(", ")}`);
}

if (import.meta.main) {
  const usage = "usage: npm run generate -- [--print TABLE]";
  const { print } = readOptions(usage, { print: { type: "string" } });
  if (print === undefined) {
    const tables = await generateTables();
    for (const [path, page] of readPages()) {
      const fresh = withTables(page, tables);
      if (fresh !== page) writeFileSync(join(root, path), fresh);
    }
  } else console.log(await lookUp(GENERATORS, print)());
}
