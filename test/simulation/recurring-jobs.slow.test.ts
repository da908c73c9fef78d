/** Random runs with faults, in which jobs postpone themselves and calls by ID run concurrently. */
import { expect, test } from "bun:test";
import { Seeded } from "../../src/simulation/runtime/seeded";
import { editJobs } from "../checker/actions/edit-jobs";
import { drawClientQueue, runQueue } from "../checker/actions/run-queue";
import { drawScenario } from "../checker/draw-scenario";
import { Run } from "../checker/run";
import type { Scenario } from "../checker/scenario";
import { sized } from "../cluster/harness/size";

const SEEDS = Array.from({ length: sized(3, 40) }, (_, at) => `recurring-${at}`);

function drawRecurring(seed: string): Scenario {
  const scenario = drawScenario(seed);
  const random = new Seeded(seed).fork("recurring jobs");
  const plan = { setup: scenario.setup, id: scenario.actions.length };
  const queue = drawClientQueue(random, plan);
  const jobs = queue.jobs.map((job) => ({
    ...job,
    workMs: random.pick([0, 50]),
    outcomes: [job.outcomes[0], "succeed"],
    // Each crash takes a TTL. A delay of 10 s gives the job a note.
    periodsMs:
      job.outcomes[0] === "crash"
        ? [0, 100]
        : [
            ...Array.from({ length: 12 }, () => random.pick([0, 20, 600])),
            random.pick([0, 10_000]),
          ],
  }));
  const editors = { ...editJobs.draw(random, plan), concurrency: 4 };
  const actions = scenario.actions.flatMap((action) => {
    if (action.kind === editJobs.name) return [];
    if (action.kind !== runQueue.name) return [action];
    return [
      // Faults can prevent the jobs of one producer, so a second one starts early.
      { ...action, id: plan.id + 1, atMs: 0, params: { ...queue, jobs: jobs.slice(0, 1) } },
      { ...action, params: { ...queue, jobs } },
      { ...action, id: plan.id, kind: editJobs.name, params: editors },
    ];
  });
  return { ...scenario, actions: actions.sort((a, b) => a.atMs - b.atMs || a.id - b.id) };
}

let postponements = 0;

test.each(SEEDS)("seed %s satisfies all invariants", (seed) => {
  const run = new Run(drawRecurring(seed));
  expect(() => run.carryOut()).not.toThrow();
  postponements += run.queues.model.postponeCount;
});

test("the runs postpone jobs", () => {
  expect(postponements).toBeGreaterThan(SEEDS.length);
});
