/** Simulated clients are too few to fill a read round, so here every read counts as a full one. */
import { expect, test } from "bun:test";
import { SLOW_ROUNDS } from "../../../src/actors/requests/reads";
import { drawScenario } from "../../checker/draw-scenario";
import { Run } from "../../checker/run";

test.each(["1", "2", "3"])(
  "seed %s satisfies all invariants with overlapping read rounds",
  (seed) => {
    const scenario = drawScenario(seed);
    const limits = { ...scenario.setup.limits, fullRoundReads: 1 };
    const run = new Run({ ...scenario, setup: { ...scenario.setup, limits } });
    let roundsMax = 0;
    run.cluster.observe({
      onChanged(_, { leadership }) {
        roundsMax = Math.max(roundsMax, leadership?.waitingReads.length ?? 0);
      },
    });
    run.carryOut();
    expect(roundsMax).toBeWithin(2, SLOW_ROUNDS.inFlightMax + 1);
  },
);
