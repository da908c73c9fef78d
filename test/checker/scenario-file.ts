/** Reads and writes the shrunk scenarios that are kept as regression tests. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Scenario } from "./scenario";

const folder = join(import.meta.dir, "scenarios");

export interface ScenarioFile {
  /** A short description of the original failure. */
  readonly story: string;
  /** The check that failed. Like `story` and `mutant`, it has no effect on a replay. */
  readonly invariant: string;
  /** The mutant that it was found with, or null for a real bug. */
  readonly mutant: string | null;
  readonly scenario: Scenario;
}

export const scenarioFiles = (): readonly string[] =>
  readdirSync(folder)
    .filter((name) => name.endsWith(".json"))
    .sort()
    .map((name) => join(folder, name));

export const readScenario = (path: string): ScenarioFile =>
  JSON.parse(readFileSync(path, "utf8")) as ScenarioFile;

/** Writes a scenario with one action per line and returns its path. */
export function writeScenario(name: string, file: ScenarioFile): string {
  const { scenario, ...rest } = file;
  const { actions, ...world } = scenario;
  const path = join(folder, `${name}.json`);
  const json = JSON.stringify({ ...rest, scenario: { ...world, actions: [] } }, null, 2);
  const lines = actions.map((action) => `      ${JSON.stringify(action)}`).join(",\n");
  const text =
    actions.length > 0
      ? json.replace('"actions": []', () => `"actions": [\n${lines}\n    ]`)
      : json;
  writeFileSync(path, `${text}\n`);
  return path;
}
