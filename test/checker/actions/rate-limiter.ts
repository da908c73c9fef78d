import { type ActionKind, drawTarget, type Target } from "../scenario";
import type { RateLimiterOptions } from "../workloads/rate-limiters";

/** A program calls `rateLimit`. A third of the runs have one. */
export const rateLimiter: ActionKind<RateLimiterOptions & { readonly node: Target }> = {
  name: "rate limiter",
  group: "client",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    rounds: 9,
    pauseMs: random.pick([100, 500]),
    timeoutMs: random.pick([200, 1000, 3000]),
    windowMs: random.pick([30, 400, 1500]),
  }),
  perform(run, { node, ...options }) {
    run.rateLimiters.start(run.target(node), options);
  },
};
