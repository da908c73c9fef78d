/** etcd's health and version endpoints, for load balancers and probes. */

import { GrpcError, STATUS } from "../grpc/calls";
import type { PublicNodeState } from "../service/service";
import { sleep } from "../service/sleep";
import type { Handlers } from "./calls";
import { ETCD_VERSION, isOutOfSpace } from "./maintenance";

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
    case "/livez":
      return new Response("ok\n");
    case "/readyz": {
      const reason = node.status.notReadyReason();
      return reason === null ? new Response("ok\n") : new Response(`${reason}\n`, UNAVAILABLE);
    }
    default:
      return null;
  }
}

const UNAVAILABLE = { status: 503 } as const;

/** `serializable=true` skips the check for a leader, and `exclude=NOSPACE` the check for space. */
function health(node: PublicNodeState, query: URLSearchParams): Response {
  const isFull = isOutOfSpace(node) && !query.getAll("exclude").includes("NOSPACE");
  const notReadyReason = query.get("serializable") === "true" ? null : node.status.notReadyReason();
  const hasNoLeader = notReadyReason !== null && node.status.vitals().leaderId === null;
  const reason = isFull ? "ALARM NOSPACE" : hasNoLeader ? "RAFT NO LEADER" : (notReadyReason ?? "");
  const body = { health: String(reason === ""), reason };
  return Response.json(body, reason === "" ? {} : UNAVAILABLE);
}
