/** What the quick and the slow tests of `stalls` share. */
import { createClient } from "../../../src/client";
import { FakeNetwork } from "../fake-network";

export const A = "http://a:1";
export const ttlMs = 2_000;

/** The cluster's clock stands still, so its leases outlast every stall of the client. */
export function world() {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  /** A request that the node serves while the client stalls for this fraction of the TTL. */
  const stalled = (fraction) => async (request) => {
    const response = await network.backend.api.handle(request);
    const copy = new Response(await response.text(), response);
    network.stop(fraction * ttlMs);
    return copy;
  };
  const count = (pattern) => network.requests.filter((line) => pattern.test(line)).length;
  return { client, count, network, stalled };
}
