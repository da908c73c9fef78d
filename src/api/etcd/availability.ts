/**
 * What a node answers while it starts, stops or has no leader. etcd accepts no connection before it
 * has caught up or once it begins to stop, so its clients expect no errors from a restart. This
 * node keeps serving what needs no quorum, and chooses errors after which they try again.
 */
import type { RequestError } from "../../model/errors";
import { type CallContext, GrpcError, STATUS } from "../grpc/calls";
import type { Service } from "../service/service";
import { sleep } from "../service/sleep";
import { type EtcdErrorName, etcdError } from "./errors";
import type { Message } from "./protocol/messages";
import { METHODS, type MethodPath } from "./protocol/methods";
import { isSerializable } from "./txn";

type Metadata = Pick<CallContext, "metadata">;

/**
 *     session  a watch or a keep-alive. After "no leader", Go's client gives it up.
 *     signIn   Go's client signs in for each watch, which fails if a restart invalidates the token.
 *     quorum   any other unary call that needs a leader
 *     other    the rest
 */
type MethodKind = "session" | "signIn" | "quorum" | "other";

/**
 *     serve     The call runs, and waits for a leader if it needs one.
 *     refuse    A call that requires a leader (`hasleader`) fails at once with the state's error.
 *     redirect  Go's client is sent to its next endpoint. For other clients, this is `refuse`.
 */
type Answer = "serve" | "refuse" | "redirect";

/** `error` also replaces the failure of a call that has waited for a leader without success. */
type Rules = Readonly<Record<MethodKind, Answer> & { error: EtcdErrorName }>;

const rules = (error: EtcdErrorName, ...answers: [Answer, Answer, Answer, Answer]): Rules => {
  const [session, signIn, quorum, other] = answers;
  return { error, session, signIn, quorum, other };
};

/**
 * By the node's phase, and by whether it has a leader. During an `election`, it accepts the clients
 * of a killed leader, as etcd does, which needs an election timeout to miss its leader.
 */
const RULES = {
  //                           session, signIn, quorum, other
  starting: {
    leader: rules("starting", "serve", "serve", "serve", "serve"),
    election: rules("starting", "serve", "serve", "redirect", "refuse"),
    none: rules("starting", "refuse", "refuse", "redirect", "refuse"),
  },
  running: {
    leader: rules("noLeader", "serve", "serve", "serve", "serve"),
    election: rules("noLeader", "serve", "serve", "refuse", "refuse"),
    none: rules("noLeader", "refuse", "refuse", "refuse", "refuse"),
  },
  stopping: {
    leader: rules("stopping", "serve", "refuse", "serve", "serve"),
    election: rules("stopping", "serve", "refuse", "refuse", "refuse"),
    none: rules("stopping", "refuse", "refuse", "refuse", "refuse"),
  },
} as const;

function rulesOf({ node: { status } }: Service): Rules {
  const phase = status.leaving
    ? RULES.stopping
    : status.isStarting
      ? RULES.starting
      : RULES.running;
  if (status.vitals().leaderId !== null) return phase.leader;
  return status.hasRecentLeader ? phase.election : phase.none;
}

const KINDS: Partial<Record<string, MethodKind>> = {
  "/etcdserverpb.Watch/Watch": "session",
  "/etcdserverpb.Lease/LeaseKeepAlive": "session",
  "/etcdserverpb.Auth/Authenticate": "signIn",
} satisfies Partial<Record<MethodPath, MethodKind>>;
/** Operators use these on one particular node. */
const ABOUT_THIS_NODE = /^\/(etcdserverpb\.(Maintenance\/|Auth\/AuthStatus)|grpc\.health)/;

/** Without its `request`, a call that may be serializable counts as one that needs a quorum. */
function kindOf(path: string, request?: unknown): MethodKind {
  const isUnary = METHODS[path as MethodPath]?.kind === "unary";
  const isLocal =
    ABOUT_THIS_NODE.test(path) || (request !== undefined && readsLocally(path, request));
  return KINDS[path] ?? (isUnary && !isLocal ? "quorum" : "other");
}

function readsLocally(path: string, request: unknown): boolean {
  if (path === "/etcdserverpb.KV/Range") return (request as Message<"RangeRequest">).serializable;
  if (path === "/etcdserverpb.KV/Txn") return isSerializable(request as Message<"TxnRequest">);
  if (path !== "/etcdserverpb.Cluster/MemberList") return false;
  return !(request as Message<"MemberListRequest">).linearizable;
}

const requiresLeader = ({ metadata }: Metadata): boolean => metadata.get("hasleader") === "true";
const isGoClient = ({ metadata }: Metadata): boolean => metadata.has("client-api-version");

/** Only after this text does Go's client repeat a write. It must mean that nothing has run. */
const notSent = (): GrpcError =>
  new GrpcError(STATUS.UNAVAILABLE, "there is no connection available");
/** Go's client makes 100 attempts, so with one endpoint it waits longer than any call's timeout. */
const REDIRECT_DELAY_MS = 100;

/** Whether Go's client should take this call to its next endpoint. */
const redirects = (
  service: Service,
  path: string,
  headers: Metadata,
  request?: unknown,
): boolean => {
  const current = rulesOf(service);
  return (
    current.quorum === "redirect" &&
    isGoClient(headers) &&
    current[kindOf(path, request)] === "redirect"
  );
};

/** Returns the error for a call that requires a leader, or null if it may run. */
export function refusal(service: Service, path: string, headers: Metadata): GrpcError | null {
  if (!requiresLeader(headers)) return null;
  const current = rulesOf(service);
  if (current[kindOf(path)] === "serve") return null;
  return redirects(service, path, headers) ? notSent() : etcdError(current.error);
}

/** Returns null if the call may run at once. The promise rejects unless a leader is found soon. */
export function redirection(
  service: Service,
  path: string,
  context: CallContext,
  request: unknown,
): Promise<void> | null {
  if (!redirects(service, path, context, request)) return null;
  return sleep(service.clock, REDIRECT_DELAY_MS, context.signal).then(() => {
    if (redirects(service, path, context, request)) throw notSent();
  });
}

/**
 * Returns the status for a failure that had no effect, because this node has no leader or has never
 * caught up, and otherwise null. `unstarted` is the call, if its handler has not run.
 */
export function leaderFailure(
  service: Service,
  { code, facts }: RequestError,
  unstarted?: { readonly path: string; readonly headers: Metadata },
): GrpcError | null {
  const isLeaderless =
    code === "no_leader" || (code === "timeout" && service.node.status.isStarting);
  if (!isLeaderless || facts.outcome === "unknown") return null;
  if (unstarted && redirects(service, unstarted.path, unstarted.headers)) return notSent();
  return etcdError(rulesOf(service).error);
}

/** A stream that requires a leader fails after this many checks in a row have found none. */
const LEADERLESS_CHECKS_MAX = 3;
const LEADER_CHECK_MS = 500;

/**
 * Aborts a stream that requires a leader if this node has none for three election timeouts, so that
 * the client moves to another node before its leases expire. Returns a cleanup function.
 */
export function abortWithoutLeader(service: Service, context: CallContext): () => void {
  if (!requiresLeader(context)) return () => {};
  const { clock, node } = service;
  const intervalMs = Math.max(LEADER_CHECK_MS, node.status.electionTimeoutMs);
  const lacksLeader = () => node.status.vitals().leaderId === null;
  let checks = 0;
  // A stream that was accepted during an election lasts only as long as that may still succeed.
  let awaitsElection = lacksLeader();
  const check = () => {
    checks = lacksLeader() ? checks + 1 : 0;
    awaitsElection &&= checks > 0;
    const hasFailed = awaitsElection && !node.status.hasRecentLeader;
    if (checks > LEADERLESS_CHECKS_MAX || hasFailed)
      context.abort(etcdError(rulesOf(service).error));
    else timer = clock.setTimeout(check, intervalMs);
  };
  let timer = clock.setTimeout(check, intervalMs);
  return () => clock.clearTimeout(timer);
}
