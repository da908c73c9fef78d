import { type ActionKind, drawTarget, type Target } from "../scenario";
import { ACCOUNT_OPERATIONS, type AccountOperation, HOLDERS } from "../workloads/account-holders";

interface Params extends AccountOperation {
  readonly node: Target;
}

const KEYS = ["acl/a1", "acl/a2", "acl/b1"] as const;
/** No end, an end beyond the prefix `acl/`, and the end of that prefix. */
const RANGE_ENDS = ["", "", "acl1", "acl0"] as const;

/** A client with an account does something, whether it may or not. */
export const useAccount: ActionKind<Params> = {
  name: "use account",
  group: "access",
  draw(random, plan) {
    const kind = random.pick(ACCOUNT_OPERATIONS);
    return {
      node: drawTarget(random, plan),
      via: random.pick(["rest", "etcd"] as const),
      holder: random.whole(0, HOLDERS - 1),
      kind,
      key: random.pick(KEYS),
      other: random.pick(kind.endsWith("Range") ? RANGE_ENDS : KEYS),
    };
  },
  perform(run, { node, ...deed }) {
    run.accountHolders.act(run.target(node), deed);
  },
};
