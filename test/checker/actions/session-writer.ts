import { type ActionKind, drawTarget, type Target } from "../scenario";
import type { WriterOptions } from "../workloads/session-writers";

/**
 * A program writes repeatedly with one client, which opens sessions. Another checks the order of
 * its calls. Every run has both.
 */
export const sessionWriter: ActionKind<WriterOptions & { readonly node: Target }> = {
  name: "session writer",
  group: "client",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    callers: random.whole(1, 3),
    rounds: 8,
    pauseMs: random.pick([200, 500, 1000]),
    slotsMax: random.pick([1, 2, 8]),
    timeoutMs: random.pick([200, 1000, 3000]),
    abortChance: 0.25,
  }),
  perform(run, { node, ...options }) {
    run.sessionWriters.start(run.target(node), options);
    run.orderedCallers.start(run.target(node), options.pauseMs, options.timeoutMs);
  },
};
