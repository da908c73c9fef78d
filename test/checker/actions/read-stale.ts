import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  readonly key: string;
}

/** A client makes a stale read, which reports an upper bound on its age. */
export const readStale: ActionKind<Params> = {
  name: "readStale",
  group: "command",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    key: random.pick(plan.setup.keys),
  }),
  perform(run, { node, key }) {
    run.clients.readStale(run.target(node), key);
  },
};
