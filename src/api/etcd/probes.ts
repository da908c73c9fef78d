/** etcd's health and version endpoints, for load balancers and probes. */

import { GrpcError, STATUS } from "../grpc/calls";
import type { PublicNodeState } from "../service/service";
import { sleep } from "../service/sleep";
import { ALARM_NAMES, activeAlarms } from "./alarms";
import type { Handlers } from "./calls";
import { ETCD_VERSION } from "./maintenance";

/** How often a health watch checks for a change. */
const HEALTH_POLL_MS = 250;

/**
 * gRPC health checks. The default service is `SERVING` once the node has caught up. It stays so
 * without a leader, because restarting the node would not restore the quorum. The service
 * `liveness` is always `SERVING`.
 */
export const healthHandlers = {
  "/grpc.health.v1.Health/Check": async (request, { service }) => {
    const status = servingStatus(service.node, request.service);
    if (status === "SERVICE_UNKNOWN") throw new GrpcError(STATUS.NOT_FOUND, "unknown service");
    return { status };
  },
  "/grpc.health.v1.Health/Watch": async function* (requests, { context: { signal }, service }) {
    for await (const request of requests) {
      let sent: string | null = null;
      while (!signal.aborted) {
        const status = servingStatus(service.node, request.service);
        if (status !== sent) yield { status };
        sent = status;
        await sleep(service.clock, HEALTH_POLL_MS, signal);
      }
      return;
    }
  },
} satisfies Handlers;

function servingStatus(
  node: PublicNodeState,
  name: string,
): "SERVING" | "NOT_SERVING" | "SERVICE_UNKNOWN" {
  if (name === "") return node.status.isCaughtUp ? "SERVING" : "NOT_SERVING";
  return name === "liveness" ? "SERVING" : "SERVICE_UNKNOWN";
}

/** Responds to a probe. Returns null if the path is not a probe. */
export function handleProbe(
  node: PublicNodeState,
  { pathname, searchParams }: Pick<URL, "pathname" | "searchParams">,
): Response | null {
  switch (pathname) {
    case "/version":
      return Response.json({
        etcdserver: ETCD_VERSION.server,
        etcdcluster: ETCD_VERSION.cluster,
      });
    case "/health":
      return health(node, searchParams);
    default:
      return runChecks(node, pathname, searchParams);
  }
}

const UNAVAILABLE = { status: 503 } as const;

/** Each check returns why it fails, or null. */
const CHECKS = {
  data_corruption: ({ status }: PublicNodeState) =>
    status.alarms.some(({ kind }) => kind === "corrupt") ? "alarm activated: CORRUPT" : null,
  // The state is in memory, so a node that responds can read it.
  serializable_read: () => null,
  linearizable_read: ({ status }: PublicNodeState) => status.notReadyReason(),
  non_learner: ({ status }: PublicNodeState) =>
    status.isVoter ? null : "this member is a learner",
};
type CheckName = keyof typeof CHECKS;

/** Unlike in etcd, `/readyz` omits `non_learner`, because a learner serves every request. */
const CHECKS_BY_PATH = new Map<string, readonly CheckName[]>([
  ["/livez", ["serializable_read"]],
  ["/livez/serializable_read", ["serializable_read"]],
  ["/readyz", ["data_corruption", "serializable_read", "linearizable_read"]],
  ...(Object.keys(CHECKS) as CheckName[]).map((name) => [`/readyz/${name}`, [name]] as const),
]);

/** `exclude` skips a check, and `verbose` lists the checks even if all pass. */
function runChecks(node: PublicNodeState, path: string, query: URLSearchParams): Response | null {
  const names = CHECKS_BY_PATH.get(path)?.filter((name) => !query.getAll("exclude").includes(name));
  if (names === undefined) return null;
  const results = names.map((name) => ({ name, failure: CHECKS[name](node) }));
  const report = results
    .map(({ failure, name }) =>
      failure === null ? `[+]${name} ok\n` : `[-]${name} failed: ${failure}\n`,
    )
    .join("");
  if (results.some(({ failure }) => failure !== null)) return new Response(report, UNAVAILABLE);
  return new Response(`${query.has("verbose") ? report : ""}ok\n`);
}

/** `serializable=true` skips the check for a leader, and `exclude=NOSPACE` ignores that alarm. */
function health(node: PublicNodeState, query: URLSearchParams): Response {
  const alarm = activeAlarms(node)
    .map(({ kind }) => ALARM_NAMES[kind])
    .find((name) => !query.getAll("exclude").includes(name));
  const notReadyReason = query.get("serializable") === "true" ? null : node.status.notReadyReason();
  const hasNoLeader = notReadyReason !== null && node.status.vitals().leaderId === null;
  const reason = alarm ? `ALARM ${alarm}` : hasNoLeader ? "RAFT NO LEADER" : (notReadyReason ?? "");
  const body = { health: String(reason === ""), reason };
  return Response.json(body, reason === "" ? {} : UNAVAILABLE);
}
