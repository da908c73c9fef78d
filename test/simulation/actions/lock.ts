import type { LockWish } from "../lock-clients";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params extends LockWish {
  readonly node: Target;
}

/** A client wants a lock, and works for a while when it has it. */
export const lock: ActionKind<Params> = {
  name: "lock",
  group: "coordination",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    via: random.pick(["rest", "rest", "etcd", "etcd", "curl"] as const),
    isElection: random.chance(0.5),
    name: random.pick(["job", "job", "task"]),
    ttlMs: random.pick([2000, 4000]),
    waitMs: random.pick([0, 500, 3000, 8000]),
    holdMs: random.pick([10, 300, 3000]),
    isGivenBack: random.chance(0.7),
  }),
  perform(run, { node, ...wish }) {
    run.lockClients.add(run.target(node), wish);
  },
};
