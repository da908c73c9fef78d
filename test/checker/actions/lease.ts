import { type ActionKind, drawTarget, type Target } from "../scenario";
import type { LeaseHolderOptions } from "../workloads/lease-holders";

interface Params extends LeaseHolderOptions {
  readonly node: Target;
}

/** A client holds a lease with attached keys for a while. */
export const lease: ActionKind<Params> = {
  name: "lease",
  group: "coordination",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    via: random.pick(["rest", "etcd"] as const),
    ttlMs: random.pick([2000, 2000, 5000]),
    keys: random.whole(0, 3),
    renewals: random.pick([0, 2, 5, 20]),
    isGivenBack: random.chance(0.2),
    isRegistered: random.chance(0.3),
  }),
  perform(run, { node, ...options }) {
    run.leaseHolders.add(run.target(node), options);
  },
};
