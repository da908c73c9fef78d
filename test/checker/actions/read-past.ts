import { textToKey } from "../../../src/model/key";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import { CLIENT_TIMEOUTS_MS } from "./write";

interface Params {
  readonly node: Target;
  readonly key: string;
  readonly prefix: string;
  readonly limit: number;
  /** Which of the revisions that are kept: 0 for the oldest, 1 for the present. */
  readonly part: number;
  readonly timeoutMs: number;
}

/** A client reads and lists keys as they were at some revision. */
export const readPast: ActionKind<Params> = {
  name: "readPast",
  group: "command",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    key: random.pick(plan.setup.keys),
    prefix: random.pick(["", "key-", "own"]),
    limit: random.pick([1, 3, 1000]),
    part: random.pick([0, 1, random.next(), random.next(), random.next()]),
    timeoutMs: random.pick(CLIENT_TIMEOUTS_MS),
  }),
  perform(run, { key, limit, node, part, prefix, timeoutMs }) {
    const range = { prefix: textToKey(prefix), after: null, limit, bytesMax: 1_000_000 };
    const revision = run.past.revisionAt(part);
    run.past.read(run.target(node), { key: textToKey(key), range, revision }, timeoutMs);
  },
};
