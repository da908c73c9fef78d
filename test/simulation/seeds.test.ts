/** Runs random scenarios with all invariants. A failure prints the command to replay its seed. */
import { describe, expect, test } from "bun:test";
import { InvariantViolation } from "../../src/simulation/violation";
import { drawScenario } from "../checker/draw-scenario";
import { coreOf } from "../checker/liveness/core";
import { Run } from "../checker/run";

/** How many seeds the test command tries. */
const SEEDS = 60;
const seeds = Array.from({ length: SEEDS }, (_, location) => `${location + 1}`);
const replay = (seed: string) => `npm run simulate -- --seed ${seed}`;

describe("random scenarios satisfy all invariants", () => {
  for (const seed of seeds) {
    test(`seed ${seed}`, () => {
      const run = new Run(drawScenario(seed));
      try {
        run.carryOut();
      } catch (error) {
        const detail = error instanceof InvariantViolation ? error.message : error;
        const location = `seed ${seed} at ${run.cluster.clock.nowMs} ms`;
        throw new Error(`${location}: ${detail}\nreplay: ${replay(seed)}`, { cause: error });
      }
      expect(run.clients.ends).not.toBeEmpty();
      // Faults can destroy the quorum for good, even before the first commit.
      if (coreOf(run).length === 0) return;
      expect(run.ttlClients.ttlCount).toBePositive();
      expect(run.ttlClients.incrementCount).toBePositive();
      expect(run.transactors.commitCount).toBePositive();
      expect(run.queues.model.startCount).toBePositive();
    });
  }
});
