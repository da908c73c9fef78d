import type { Seeded } from "../../../src/simulation/runtime/seeded";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import {
  holdAfterRetries,
  RETRIED_CALLS,
  type RetryingContenderOptions,
} from "../workloads/retrying-contenders";
import { holdWithStalls, type StalledHolderOptions } from "../workloads/stalled-holders";

type Contender = { readonly node: Target; readonly name: string; readonly afterMs: number } & (
  | StalledHolderOptions
  | RetryingContenderOptions
);

const drawStalled = (random: Seeded): StalledHolderOptions => ({
  call: random.pick(["lock", "elect"]),
  stalls: random.pick([[], [], [0.55, 1.1], [0.55, 0.95, 0.55], [1.1]]),
  steps: random.pick([2, 10]),
  stepMs: random.pick([130, 270, 420]),
  isCutOff: random.chance(0.5),
});

const drawRetrying = (random: Seeded): RetryingContenderOptions => ({
  call: random.pick(RETRIED_CALLS),
  pauseAfterMs: Math.round(random.exponential(random.pick([5, 40, 200]))),
  pauseMs: random.pick([300, 1000, 2000]),
  holdMs: random.pick([300, 1500]),
});

/** Programs compete for locks while they and their nodes stall. A third of the runs have them. */
export const contenders: ActionKind<{ readonly contenders: readonly Contender[] }> = {
  name: "contenders",
  group: "client",
  draw: (random, plan) => ({
    contenders: [drawStalled, drawStalled, drawRetrying, drawRetrying, drawRetrying].map(
      (draw) => ({
        node: drawTarget(random, plan),
        name: random.pick(["mutex", "gate", "turn"]),
        afterMs: random.whole(0, 300),
        ...draw(random),
      }),
    ),
  }),
  perform(run, { contenders }) {
    for (const { afterMs, name, node, ...options } of contenders) {
      run.leaseHolders.start("contender", async (host) => {
        await host.sleep(afterMs);
        const lock = { name, node: run.target(node) };
        if ("stalls" in options) await holdWithStalls(run, host, lock, options);
        else await holdAfterRetries(run, host, lock, options);
        host.kill();
      });
    }
  },
};
