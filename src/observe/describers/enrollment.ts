/** Describes the transitions of the machine that makes a named node a member. */
import type {
  EnrollmentContext,
  EnrollmentEvent,
} from "../../machines/enrollment/enrollment.machine";
import type { TransitionCause } from "../../model/causes";
import type { MachineDescriber } from "../machine-tracker";

const REASONS: Readonly<Record<string, string>> = {
  "outside.asking": "this node is not a member, so it asks its peers",
  "outside.agreeing": "all peers are empty, and must agree on the initial members",
  "outside.joining": "a cluster exists, and this node's name is new",
  "outside.replacing": "a member has this node's name, but another disk",
  "member.forming":
    "this node is an initial member of a new cluster, and waits for its first entry",
  "member.checking": "this node checks that enough initial members remain to start the cluster",
  "member.active": "this node is a member",
};

const TIMERS: Readonly<Record<string, string>> = {
  "outside.agreeing": "after agreementDelay",
  "member.forming": "after formingDelay",
};

/** The context forgets the damage and the former cluster with the admission. */
function admittedWith({ damage, formerCluster }: EnrollmentContext): TransitionCause {
  if (damage) return { kind: "admitted", code: damage.isOutdated ? "outdated" : "damaged" };
  return { kind: "admitted", code: formerCluster === null ? "empty" : "removed" };
}

export const enrollmentDescriber: MachineDescriber<EnrollmentContext, EnrollmentEvent> = {
  event: ({ cause, from }) => {
    if (cause === "start") return "started";
    return cause === "timer" ? (TIMERS[from ?? ""] ?? "after retryDelay") : cause.type;
  },
  reason: ({ after, before, from, to }) => {
    const isAdmitted = from?.startsWith("outside") && to === "member.loading" && after.admission;
    const cause = isAdmitted && before !== null ? admittedWith(before) : null;
    return { cause, reason: REASONS[to] ?? after.reason };
  },
  index: () => null,
  facts: ({ naming }) => ({
    name: naming.name,
    peers: naming.peers.map(({ address, name }) => `${name}=${address}`).join(),
  }),
};
