/** Runs random scenarios with all invariants. A failure prints the command to replay its seed. */
import { expect, test } from "bun:test";
import { InvariantViolation } from "../../src/simulation/runtime/violation";
import { drawScenario } from "../checker/draw-scenario";
import { skipsLiveness } from "../checker/exemptions";
import { Run } from "../checker/run";
import { shareOf } from "../support/shares";

const range = (first: number, last: number): readonly string[] =>
  Array.from({ length: last - first + 1 }, (_, offset) => `${first + offset}`);

/** These have their own file, where they are so few that each must reach the liveness phase. */
export const LIVE_SEEDS = range(2, 4);
/** The other seeds of `npm run test:sweep`. */
export const SWEEP_SEEDS = ["1", ...range(5, 60)];

/** The share of each file's seeds that may end without a quorum. */
const SKIPPED_SHARE_MAX = 0.15;

const replay = (seed: string) => `npm run simulate -- --seed ${seed}`;

/** Declares the tests of one file's share of the seeds. */
export function testSeeds(seeds: readonly string[], testFile: string): void {
  const share = shareOf(seeds, testFile);
  const skipped: string[] = [];
  for (const seed of share) {
    test(`seed ${seed} satisfies all invariants`, () => {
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
      const { used } = run.exemptions;
      if (skipsLiveness(used)) skipped.push(seed);
      if (skipsLiveness(used) || used.has("fullQuota")) return;
      expect(run.ttlClients.ttlCount).toBePositive();
      expect(run.ttlClients.incrementCount).toBePositive();
      expect(run.transactors.commitCount).toBePositive();
      if (run.order.model.hasJobs) expect(run.queues.model.startCount).toBePositive();
    });
  }
  test("few seeds skip the liveness phase", () => {
    expect(skipped.length, `seeds ${skipped}`).toBeLessThanOrEqual(
      SKIPPED_SHARE_MAX * share.length,
    );
  });
}
