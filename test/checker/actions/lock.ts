import { type ActionKind, drawTarget, type Target } from "../scenario";
import type { LockClientOptions } from "../workloads/lock-clients";

interface Params extends LockClientOptions {
  readonly node: Target;
  /** Other clients that want the same lock at the same time. */
  readonly rivals?: readonly Pick<Params, "node" | "via" | "waitMs">[];
}

const VIAS = ["rest", "rest", "etcd", "etcd", "curl"] as const;
const WAITS_MS = [0, 500, 3000, 8000] as const;

/** A client wants a lock, and works for a while when it has it. */
export const lock: ActionKind<Params> = {
  name: "lock",
  group: "coordination",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    via: random.pick(VIAS),
    rivals: Array.from({ length: random.pick([0, 0, 1, 2]) }, () => ({
      node: drawTarget(random, plan),
      via: random.pick(VIAS),
      waitMs: random.pick(WAITS_MS),
    })),
    isElection: random.chance(0.5),
    name: random.pick(["job", "job", "task"]),
    ttlMs: random.pick([2000, 4000]),
    waitMs: random.pick(WAITS_MS),
    holdMs: random.pick([10, 300, 3000]),
    isGivenBack: random.chance(0.7),
  }),
  perform(run, { rivals = [], ...first }) {
    for (const { node, ...options } of [
      first,
      ...rivals.map((contender) => ({ ...first, ...contender })),
    ]) {
      run.lockClients.add(run.target(node), options);
    }
  },
};
