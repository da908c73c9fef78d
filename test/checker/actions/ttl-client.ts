import { type ActionKind, drawTarget, type Target } from "../scenario";
import type { TtlClientOptions } from "../workloads/ttl-clients";

/** A program sets and touches keys with TTLs, and increments counters. Every run has one. */
export const ttlClient: ActionKind<TtlClientOptions & { readonly node: Target }> = {
  name: "TTL client",
  group: "client",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    rounds: 12,
    pauseMs: random.pick([100, 300, 700]),
    timeoutMs: random.pick([200, 1000, 3000]),
  }),
  perform(run, { node, ...options }) {
    run.ttlClients.start(run.target(node), options);
  },
};
