/** Calls that are aborted while they request their lease. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { FakeNetwork } from "../fake-network";

const A = "http://a:1";
const ABORTED = { code: "aborted" };

function world() {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  const controller = new AbortController();
  const serve = (request) => network.backend.api.handle(request);
  /** Handles a request, and aborts the call instead of responding. */
  const abortAfter = (handle) => async (request) => {
    const { headers, method, url } = request;
    await handle(new Request(url, { body: await request.text(), headers, method }));
    controller.abort();
    return new Promise(() => {});
  };
  const leases = async () => (await network.settle(client.leases.list())).items;
  return { abortAfter, client, leases, network, serve, signal: controller.signal };
}

const CALLS = {
  "leases.grant": (client, options) => client.leases.grant(60_000, options),
  lease: (client, options) => client.lease(options),
  lock: (client, options) => client.lock("job", () => {}, options),
  elect: (client, options) => client.elect("job", () => {}, options),
  register: (client, options) => client.register("web", "up", options),
  "queue.work": (client, options) => client.queue("mail").work(() => {}, options),
};

describe.each(Object.entries(CALLS))("an aborted %s", (name, call) => {
  test("revokes the lease that it was granted", async () => {
    const { abortAfter, client, leases, network, serve, signal } = world();
    const earlier = name === "queue.work" ? ["up"] : [];
    network.script(A, ...earlier, abortAfter(serve), "up");
    await expect(network.settle(call(client, { signal }))).rejects.toMatchObject(ABORTED);
    expect(network.requests[earlier.length]).toContain("POST /v1/leases?");
    expect(await leases()).toEqual([]);
  });

  test("sends nothing if it was aborted before", async () => {
    const { client, network } = world();
    await expect(network.settle(call(client, { signal: AbortSignal.abort() }))).rejects.toThrow();
    expect(network.requests).toEqual([]);
  });
});

test.each([
  ["a random key", 0],
  ["a session's key", 20],
])("a grant with %s that arrives after the revocation creates no lease", async (_, writes) => {
  const { abortAfter, client, leases, network, serve, signal } = world();
  for (let count = 0; count < writes; count++) await network.settle(client.set("key", count));
  const delayed = [];
  const delay = (request) => delayed.push(request);
  network.script(A, abortAfter(delay), "up");
  await expect(network.settle(client.lease({ signal }))).rejects.toMatchObject(ABORTED);
  expect(delayed[0].headers.get("idempotency-key").startsWith("key-")).toBe(writes === 0);
  expect((await serve(delayed[0])).ok).toBe(true);
  expect(await leases()).toEqual([]);
});

test.each(["mine", 17])(
  "an aborted grant with the caller's key %p can be repeated",
  async (key) => {
    const { abortAfter, client, leases, network, serve, signal } = world();
    const grant = (options) => client.leases.grant(60_000, { ...options, idempotencyKey: key });
    network.script(A, abortAfter(serve), "up");
    await expect(network.settle(grant({ signal }))).rejects.toMatchObject(ABORTED);
    const [{ lease }] = await leases();
    expect(await network.settle(grant({}))).toMatchObject({ lease });
  },
);

test("locks whose shared options have an idempotency key get a lease each", async () => {
  const { client, network } = world();
  const shared = { idempotencyKey: "order-17" };
  const hold = (token) => network.passes(100).then(() => token);
  const locks = [1, 2].map(() => client.lock("job", hold, shared));
  expect(new Set(await network.settle(Promise.all(locks))).size).toBe(2);
});

test("an outage delays the abort by half a second, and the requests stop after 3 s", async () => {
  const { abortAfter, client, network, serve, signal } = world();
  network.script(A, abortAfter(serve), "frozen");
  await expect(network.settle(client.lease({ signal }))).rejects.toMatchObject(ABORTED);
  expect(network.now).toBe(500);
  await network.settle(network.passes(2_500));
  const sent = network.requests.length;
  await network.settle(network.passes(60_000));
  expect(network.requests).toHaveLength(sent);
});
