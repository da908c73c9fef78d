import { type ActionKind, drawTarget, type Target } from "../scenario";
import { QUERIES } from "../workloads/api-queries";

interface Params {
  readonly query: string;
  readonly node: Target;
  readonly key: string;
  /** Selects a retained revision: 0 is the oldest, 1 the present. */
  readonly part: number;
}

/** A client makes one of the less common calls. */
export const apiQuery: ActionKind<Params> = {
  name: "API query",
  group: "client",
  draw: (random, plan) => ({
    query: random.pick(Object.keys(QUERIES)),
    node: drawTarget(random, plan),
    key: random.pick(plan.setup.keys),
    part: random.next(),
  }),
  perform(run, { key, node: target, part, query }) {
    const node = run.target(target);
    const past = run.past.revisionAt(part);
    const floor = run.committedRevision;
    if (past === 0 || !run.past.isKeptOn(node)) return;
    // Some queries grant a lease, which must not happen after the liveness phase has begun.
    run.leaseHolders.start("query", async (host) => {
      const client = run.programs.client(host, node);
      await QUERIES[query]?.({ run, host, node, client, key, past, floor });
      host.kill();
    });
  },
};
