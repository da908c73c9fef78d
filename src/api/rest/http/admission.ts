/** The checks of every request that a batch stream repeats for each group of its lines. */
import { shuttingDown } from "../../../model/errors";
import type { Credentials, Service } from "../../service/service";
import { isPublicRequest } from "./credentials";
import { urlPath } from "./origins";
import { assertCluster } from "./requests";

/** Throws if the node is stopping, or if the request is meant for another cluster. */
export function assertServing({ node }: Service, request: Request): void {
  if (node.status.stopping && urlPath(request.url) !== "/livez") throw shuttingDown();
  assertCluster(request.headers, node);
}

/** Returns a promise only if it has to wait, which rejects if the credentials are not valid. */
export function authenticate(
  service: Service,
  request: Request,
  sent: Credentials,
): Credentials | Promise<Credentials> {
  const wasAccessConfigured = service.node.access.index > 0;
  return wasAccessConfigured && !isPublicRequest(request) ? service.authenticate(sent) : sent;
}
