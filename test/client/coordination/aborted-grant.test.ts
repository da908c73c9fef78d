/** Calls that are aborted while they request their lease. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { FakeNetwork } from "../fake-network";

const A = "http://a:1";

function world() {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  return { client, network };
}

const CALLS = {
  "leases.grant": (client, options) => client.leases.grant(60_000, options),
  lease: (client, options) => client.lease(options),
  lock: (client, options) => client.lock("job", () => {}, options),
  elect: (client, options) => client.elect("job", () => {}, options),
  register: (client, options) => client.register("web", "up", options),
  "queue.work": (client, options) => client.queue("mail").work(() => {}, options),
};

describe.each(Object.entries(CALLS))("an aborted %s", (_, call) => {
  test("throws at once, and sends no further request to a frozen node", async () => {
    const { client, network } = world();
    const stop = new AbortController();
    network.script(A, "frozen");
    network.passes(100).then(() => stop.abort());
    const aborted = network.settle(call(client, { signal: stop.signal }));
    await expect(aborted).rejects.toMatchObject({ code: "aborted" });
    expect(network.now).toBe(100);
    await network.settle(network.passes(60_000));
    expect(network.requests.filter((request) => request.includes("/v1/leases"))).toHaveLength(1);
  });

  test("sends nothing if it was aborted before", async () => {
    const { client, network } = world();
    await expect(network.settle(call(client, { signal: AbortSignal.abort() }))).rejects.toThrow();
    expect(network.requests).toEqual([]);
  });
});

test("locks whose shared options have an idempotency key get a lease each", async () => {
  const { client, network } = world();
  const shared = { idempotencyKey: "order-17" };
  const hold = (token) => network.passes(100).then(() => token);
  const locks = [1, 2].map(() => client.lock("job", hold, shared));
  expect(new Set(await network.settle(Promise.all(locks))).size).toBe(2);
});
