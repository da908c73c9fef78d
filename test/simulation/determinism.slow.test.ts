/** A seed produces an identical run, within one process and across processes. */
import { beforeAll, describe, expect, test } from "bun:test";
import { TraceHash } from "../../src/simulation/cluster/trace-hash";
import { drawScenario } from "../checker/draw-scenario";
import { Run } from "../checker/run";
import { cutAt } from "../checker/shrink";
import { runProgram } from "../support/run-program";
import { TEST_MS_MAX } from "../support/timeouts";

/** The last seed uses the stream network. */
const SEEDS = ["determinism-1", "determinism-2", "determinism-5"];

const DURATION_MS = 5000;

function hashOf(seed: string): string {
  const run = new Run(cutAt(drawScenario(seed), DURATION_MS));
  const trace = new TraceHash(run.cluster);
  run.carryOut();
  return trace.value;
}

describe("determinism", () => {
  let hashes: readonly string[] = [];
  beforeAll(() => {
    hashes = SEEDS.map(hashOf);
  }, TEST_MS_MAX);

  for (const [index, seed] of SEEDS.entries()) {
    test(`seed ${seed} gives the same trace twice in one process`, () => {
      expect(hashOf(seed)).toBe(hashes[index]);
    });
  }

  test("the seeds cover both network types", () => {
    const kinds = SEEDS.map((seed) => drawScenario(seed).setup.streams);
    expect(kinds).toEqual([false, false, true]);
  });

  test("different seeds give different traces", () => {
    expect(new Set(hashes).size).toBe(SEEDS.length);
  });

  test("another process gives the same trace", async () => {
    const script = `
      import { TraceHash } from "./src/simulation/cluster/trace-hash";
      import { drawScenario } from "./test/checker/draw-scenario";
      import { Run } from "./test/checker/run";
      import { cutAt } from "./test/checker/shrink";
      for (const seed of ${JSON.stringify(SEEDS)}) {
        const run = new Run(cutAt(drawScenario(seed), ${DURATION_MS}));
        const trace = new TraceHash(run.cluster);
        run.carryOut();
        console.log(trace.value);
      }`;
    const { stdout, stderr } = await runProgram([process.execPath, "-e", script]);
    expect(stderr).toBe("");
    expect(stdout.trim().split("\n")).toEqual(hashes);
  });
});
