import { type ActionKind, drawTarget, type Target } from "../scenario";
import { type MoverOptions, startMovers } from "../workloads/movers";

/** Two programs compete for keys with `move`. A third of the runs have them. */
export const movers: ActionKind<MoverOptions & { readonly node: Target }> = {
  name: "movers",
  group: "client",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    rounds: 10,
    pauseMs: random.pick([50, 400]),
    timeoutMs: random.pick([200, 1000, 3000]),
  }),
  perform(run, { node, ...options }) {
    startMovers(run, run.target(node), options);
  },
};
