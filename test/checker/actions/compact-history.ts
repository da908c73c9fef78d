import { type ActionKind, drawTarget, type Target } from "../scenario";
import { CLIENT_TIMEOUTS_MS } from "./write";

interface Params {
  readonly node: Target;
  /** The fraction of retained revisions to compact. */
  readonly part: number;
  readonly timeoutMs: number;
}

/** A client compacts part of the history. */
export const compactHistory: ActionKind<Params> = {
  name: "compactHistory",
  group: "command",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    part: random.pick([0, 0.1, 0.5, random.next(), 1, 2]),
    timeoutMs: random.pick(CLIENT_TIMEOUTS_MS),
  }),
  perform(run, { node, part, timeoutMs }, id) {
    const target = run.target(node);
    if (!run.past.isKeptOn(target)) return;
    const revision = run.past.revisionAt(part);
    const command = { op: "compact", idempotencyKey: null, revision } as const;
    run.clients.write(id, target, command, timeoutMs);
  },
};
