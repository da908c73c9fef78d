/** The fixed seeds must still draw every kind of cluster when the generator changes. */
import { expect, test } from "bun:test";
import { drawScenario } from "../checker/draw-scenario";
import type { Setup } from "../checker/scenario";
import { LIVE_SEEDS, SWEEP_SEEDS } from "./seed-tests";

const SEEDS = [...LIVE_SEEDS, ...SWEEP_SEEDS];

const FEATURES: Readonly<Record<string, (setup: Setup) => unknown>> = {
  "drawn request limits": ({ requestLimits }) => requestLimits,
  "membership changes": ({ churn }) => churn,
  "named nodes": ({ naming }) => naming,
  "a memory quota": ({ quotaBytes }) => quotaBytes,
  "the production links": ({ streams }) => streams,
  "leader priorities": ({ priorities }) => priorities,
  "a faulty minority": ({ faultPhase }) => faultPhase === "faultyMinority",
  "a long outage": ({ faultPhase }) => faultPhase === "longOutage",
  "a check of readiness": ({ faultPhase }) => faultPhase === "readiness",
  "an old cluster": ({ age }) => age,
  "a held upgrade": ({ heldMs, storedLevel }) => storedLevel !== undefined && heldMs,
  "long replays": ({ hasLongReplays }) => hasLongReplays,
  "a restart under leases": ({ hasLeaseOutage }) => hasLeaseOutage,
  "low limits": ({ isCramped }) => isCramped,
};

const setups = SEEDS.map((seed) => drawScenario(seed).setup);

for (const [name, has] of Object.entries(FEATURES)) {
  test(`the fixed seeds have runs with and without ${name}`, () => {
    expect(new Set(setups.map((setup) => Boolean(has(setup))))).toEqual(new Set([true, false]));
  });
}

test.each(["corruptDisk", "rollBackDisk", "damageMajority", "decaySnapshot", "corruptCompared"])(
  "the fixed seeds draw %s",
  (kind) => {
    const actions = SEEDS.flatMap((seed) => drawScenario(seed).actions);
    expect(actions.some((action) => action.kind === kind)).toBe(true);
  },
);
