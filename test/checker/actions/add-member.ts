import { type ActionKind, drawTarget, type Target } from "../scenario";
import { OPERATOR_TIMEOUTS_MS } from "../workloads/operators";

interface Params {
  /** The node that receives the request. */
  readonly node: Target;
  /** Whether to create a new node instead of reusing a non-member. */
  readonly isNew: boolean;
  readonly stays: boolean;
  /** When the new node starts, relative to the request. */
  readonly starts: "before" | "after" | "never";
  readonly startMs: number;
  readonly timeoutMs: number;
}

/** An operator adds a node with an empty disk, which may start early, late or never. */
export const addMember: ActionKind<Params> = {
  name: "addMember",
  group: "churn",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    isNew: random.chance(0.5),
    stays: random.chance(0.15),
    starts: random.pick(["before", "before", "after", "after", "never"] as const),
    startMs: Math.round(random.exponential(300)),
    timeoutMs: random.pick(OPERATOR_TIMEOUTS_MS),
  }),
  perform(run, { node, isNew, stays, starts, startMs, timeoutMs }) {
    const [waiting] = run.outsiders();
    const newNode = (isNew ? null : waiting) ?? run.recruit() ?? waiting;
    if (!newNode) return;
    if (starts === "before") newNode.boot();
    if (starts === "after") run.later(startMs, () => newNode.boot());
    const { id } = newNode;
    const peerAddress = run.cluster.network.addressOf(id);
    run.operators.change(run.target(node), { kind: "add", id, peerAddress, stays }, timeoutMs);
  },
};
