/**
 * In an old start, a simulated cluster begins as if it had run for years: its indexes, terms and
 * other numbers are just below boundaries such as 2^32. This checks that the runs cross them.
 */
import { expect, test } from "bun:test";
import { HARD_STATE_FILE, HardStateFile } from "../../src/store/directory/hard-state";
import { BOUNDARIES } from "../checker/draw-age";
import { drawScenario } from "../checker/draw-scenario";
import type { Age } from "../checker/environment/old-directory";
import { listSegments } from "../checker/invariants/stored-log";
import { Run } from "../checker/run";

const NUMBERS = Object.keys(BOUNDARIES) as (keyof Age)[];
/** The old runs after which every number must have crossed a boundary. */
const RUNS_MAX = 6;

const oldScenarios = Array.from({ length: 200 }, (_, at) => drawScenario(`${at + 1}`)).flatMap(
  (scenario) => (scenario.setup.age ? [{ scenario, age: scenario.setup.age }] : []),
);

const boundaryAbove = (name: keyof Age, age: Age): number =>
  Math.min(...BOUNDARIES[name].filter((boundary) => boundary > age[name]));

/** Reads the numbers of each running node. */
const agesOf = ({ cluster }: Run): Age[] =>
  cluster.nodes.flatMap(({ disk, running }) => {
    if (running === null || !disk.durableFile(HARD_STATE_FILE)) return [];
    const { slot } = HardStateFile.open(disk.durableCopy().mount(running.clock), () => {});
    const { appliedIndex: index, appliedTerm: term, lastTimeMs, revision } = running.projection;
    return {
      ...{ index, revision, term, timeMs: lastTimeMs },
      segment: Number(listSegments(disk).at(-1)?.split("-")[1]),
      batch: slot.mark.batch,
      hardStateSequence: slot.sequence,
      incarnation: slot.incarnation,
    };
  });

test.each(NUMBERS)("old starts approach every boundary of %s", (name) => {
  const approached = oldScenarios.map(({ age }) => boundaryAbove(name, age));
  expect(BOUNDARIES[name].filter((boundary) => !approached.includes(boundary))).toEqual([]);
});

test("every number crosses its boundary while the faults last", () => {
  const uncrossed = new Set(NUMBERS);
  const shortestFirst = oldScenarios.toSorted(
    (a, b) => a.scenario.durationMs - b.scenario.durationMs,
  );
  for (const { age, scenario } of shortestFirst.slice(0, RUNS_MAX)) {
    if (uncrossed.size === 0) break;
    const run = new Run(scenario);
    run.performActions();
    run.programs.network.close();
    const reached = agesOf(run);
    for (const name of uncrossed) {
      if (reached.some((one) => one[name] >= boundaryAbove(name, age))) uncrossed.delete(name);
    }
  }
  expect([...uncrossed]).toEqual([]);
});
