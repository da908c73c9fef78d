import { type ActionKind, drawTarget, type Target } from "../scenario";
import type { TransactorOptions } from "../workloads/transactors";

/** Several programs call the client's `transact` on the same keys. Every run has them. */
export const transactors: ActionKind<TransactorOptions & { readonly node: Target }> = {
  name: "transactors",
  group: "client",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    clients: random.whole(2, 3),
    calls: 4,
    pauseMs: random.pick([5, 50, 500]),
    timeoutMs: random.pick([500, 3000]),
  }),
  perform(run, { node, ...options }) {
    run.transactors.start(run.target(node), options);
  },
};
