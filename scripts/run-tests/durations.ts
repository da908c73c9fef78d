/** The committed duration of each step, by which long steps start first. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Journal } from "./journal";
import { LANES, type Step } from "./step";

export const DURATIONS_FILE = "test/step-seconds.json";

type Seconds = Readonly<Record<string, number>>;
type Durations = Readonly<Record<"release" | "search", Seconds>>;

export const readDurations = (root: string): Durations =>
  JSON.parse(readFileSync(join(root, DURATIONS_FILE), "utf8"));

/**
 * Writes the durations of the steps that have passed, and returns their number. Other steps keep
 * their earlier duration, and steps that no longer exist lose it.
 */
export function recordDurations(
  root: string,
  mode: keyof Durations,
  steps: readonly Step[],
  journal: Journal,
): number {
  const durations = readDurations(root);
  const updated: Record<string, number> = {};
  let recorded = 0;
  for (const step of steps.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const result = journal.resultOf(step);
    const measured = result?.failure === null && result.passed > 0 ? result.seconds : undefined;
    const seconds = measured ?? durations[mode][step.name];
    if (seconds !== undefined) updated[step.name] = seconds;
    if (measured !== undefined) recorded++;
  }
  const text = JSON.stringify({ ...durations, [mode]: updated }, null, 2);
  writeFileSync(join(root, DURATIONS_FILE), `${text}\n`);
  return recorded;
}

/**
 * Orders steps so that all lanes finish together: first those that are bound to one lane, and then
 * the longest. A step without a duration counts as long.
 */
export function longestFirst(steps: readonly Step[], seconds: Seconds): readonly Step[] {
  const laneCount = ({ lanes = LANES }: Step) => lanes.length;
  const secondsOf = ({ name }: Step) => seconds[name] ?? Number.MAX_SAFE_INTEGER;
  return steps.toSorted((a, b) => laneCount(a) - laneCount(b) || secondsOf(b) - secondsOf(a));
}
