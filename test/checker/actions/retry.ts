import { type ActionKind, drawTarget, type Target } from "../scenario";
import { CLIENT_TIMEOUTS_MS } from "./write";

/** How many actions back the retried write can be. */
const LOOKBACK = 60;

interface Params {
  readonly of: number;
  readonly node: Target;
  readonly timeoutMs: number;
}

/** A client retries an earlier write, possibly on another node or after it succeeded. */
export const retry: ActionKind<Params> = {
  name: "retry",
  group: "command",
  draw: (random, plan) => ({
    of: Math.max(0, plan.id - random.whole(1, LOOKBACK)),
    node: drawTarget(random, plan),
    timeoutMs: random.pick(CLIENT_TIMEOUTS_MS),
  }),
  perform(run, { of, node, timeoutMs }) {
    run.clients.retry(of, run.target(node), timeoutMs);
  },
};
