/** One failing node must not affect a client that has healthy endpoints. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { FakeNetwork } from "../fake-network";
import { A, B, C, createClientFor, respondWith } from "../three-endpoints";

const timedOut = respondWith(504, "timeout", { outcome: "unknown" });
const timeoutOf = (request) =>
  Number.parseInt(new URL(request.url).searchParams.get("timeout") ?? "0", 10);
/** Responds when the timeout of the request is over, as a node without a leader does. */
const slowly = (network, respond) => async (request) => {
  await network.passes(timeoutOf(request));
  return respond();
};
const FAILURES = {
  hangs: () => "frozen",
  "drops the connection": () => "request lost",
  "responds 500": () => respondWith(500, "internal", { outcome: "unknown" }),
  "responds 504": () => timedOut,
  "responds 504 slowly": (network) => slowly(network, timedOut),
  "responds 503 slowly": (network) =>
    slowly(network, respondWith(503, "no_leader", { retryable: true })),
};

const first = async (loop) => {
  for await (const item of loop) return item;
};

describe.each(Object.keys(FAILURES))("when a node %s", (failure) => {
  const breakA = (network) => network.script(A, FAILURES[failure](network));

  test("every repeatable call succeeds at another node", async () => {
    const calls = [
      (client) => client.get("k"),
      (client) => client.set("k", 1),
      (client) => client.page(),
      (client) => client.status(),
      (client) => client.members.list(),
      (client) => client.accounts.own(),
      (client) => client.leases.list(),
      (client) => client.inspection.why(),
      (client) => client.backup().then(({ stream }) => stream.cancel()),
      (client) => first(client.watch({ key: "k", progress: true })),
      (client) => first(client.leaders("job")),
    ];
    for (const call of calls) {
      const { contactedNodes, client, network } = createClientFor(A, B);
      breakA(network);
      await network.settle(call(client));
      expect(contactedNodes()).toEqual([A, B]);
    }
  });

  test.each([2_000, 10_000])("a lease of %d ms is renewed at another node", async (ttlMs) => {
    const { client, network } = createClientFor(A, B);
    const lease = await network.settle(client.lease({ ttlMs }));
    breakA(network);
    await network.settle(network.passes(2 * ttlMs));
    expect(lease.signal.aborted).toBe(false);
    await network.settle(lease.end());
  });

  test("a long call is sent once, to another node", async () => {
    const calls = [
      (client) => client.transferLeadership(),
      (client) => client.members.remove(3),
      (client) => client.snapshot(),
    ];
    for (const call of calls) {
      const { client, network } = createClientFor(A, B);
      breakA(network);
      network.script(B, () => Response.json({}), respondWith(400, "invalid_request"));
      await expect(network.settle(call(client))).rejects.toMatchObject({
        facts: { endpoint: B, outcome: "not_applied" },
      });
      expect(network.requests.filter((line) => !line.includes(" GET "))).toHaveLength(1);
    }
  });

  test("the call after one that cannot be repeated starts at another node", async () => {
    const { contactedNodes, client, network } = createClientFor(A, B);
    network.backendOptions = { nodes: 3 };
    network.script(A, () => Response.json({ ready: true }), FAILURES[failure](network));
    await network.settle(client.transferLeadership().catch(() => {}));
    await network.settle(client.status());
    expect(contactedNodes().filter((endpoint) => endpoint === A)).toHaveLength(2);
  });
});

test("when no node is ready, a long call goes to one that responds", async () => {
  const { client, network } = createClientFor(A, B);
  network.script(A, "frozen");
  network.script(B, respondWith(503, "no_leader"));
  await expect(network.settle(client.members.remove(3))).rejects.toMatchObject({
    code: "no_leader",
    facts: { endpoint: B, outcome: "not_applied" },
  });
});

test("a read that fails permanently everywhere tries each node once", async () => {
  const { contactedNodes, client, network } = createClientFor(A, B);
  for (const endpoint of [A, B]) network.script(endpoint, respondWith(500, "internal"));
  await expect(network.settle(client.get("k"))).rejects.toMatchObject({ code: "internal" });
  expect(contactedNodes()).toEqual([A, B]);
});

test("a caller with its own deadline fails over from a hanging node", async () => {
  const { contactedNodes, client, network } = createClientFor(A, B);
  network.script(A, "frozen");
  const deadline = new AbortController();
  network.surroundings.after(1_000, () => deadline.abort());
  const aborted = network.settle(client.get("k", { signal: deadline.signal }));
  await expect(aborted).rejects.toMatchObject({ code: "aborted" });
  await network.settle(client.get("k"));
  expect(contactedNodes()).toEqual([A, B]);
});

test("the call after a broken backup starts at another node", async () => {
  const { contactedNodes, client, network } = createClientFor(A, B);
  const headers = { "content-type": "application/octet-stream", "x-balsa-revision": "1" };
  network.script(A, () => new Response("the start of a file", { headers }));
  const { stream } = await client.backup();
  await expect(new Response(stream).bytes()).rejects.toThrow("was interrupted");
  await client.status();
  expect(contactedNodes()).toEqual([A, B]);
});

test.each([
  ["grows by default", undefined, [1800, 3600, 7200]],
  ["stays at an explicit tryTimeoutMs", 2000, [1800, 1800, 1800]],
])("the limit of a slow node %s, and a frozen node gets 2 s", async (_, tryTimeoutMs, expected) => {
  const network = new FakeNetwork();
  const { surroundings } = network;
  const client = createClient({ endpoints: [A, B], surroundings, timeoutMs: 60_000, tryTimeoutMs });
  const limitsMs: number[] = [];
  const record = (request) => {
    limitsMs.push(timeoutOf(request));
    return timedOut();
  };
  network.script(A, record, record, record);
  network.script(B, "frozen", "frozen", respondWith(400, "invalid_request"));
  const startMs = surroundings.nowMs();
  await network.settle(client.set("k", 1).catch(() => null));
  expect(limitsMs).toEqual(expected);
  expect(surroundings.nowMs() - startMs).toBeLessThan(2 * 2000 + 1000);
});

test("after one slow node, a watch gives the next one more time", async () => {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A, B], surroundings: network.surroundings });
  const limitsMs: number[] = [];
  const record = (respond) => (request) => {
    limitsMs.push(timeoutOf(request));
    return respond();
  };
  network.script(A, record(timedOut));
  network.script(B, record(respondWith(400, "invalid_request")));
  await network.settle(first(client.watch({ key: "k" })).catch(() => null));
  expect(limitsMs).toEqual([1800, expect.any(Number)]);
  expect(limitsMs[1]).toBeGreaterThan(4000);
});

test.each(["hangs", "responds 503 slowly"])(
  "calls that run out of time start at each endpoint in turn if every node %s",
  async (failure) => {
    for (const timeoutMs of [700, 1000, 1500, 2500]) {
      const endpoints = [A, B, C, "http://d:4"];
      const { client, contactedNodes, network } = createClientFor(...endpoints);
      for (const endpoint of endpoints) {
        network.script(endpoint, ...Array(10).fill(FAILURES[failure](network)));
      }
      for (const endpoint of endpoints) {
        const { length } = contactedNodes();
        await expect(network.settle(client.page({ timeoutMs }))).rejects.toThrow();
        expect(contactedNodes()[length]).toBe(endpoint);
      }
    }
  },
);

test.each(["SH", "SHS", "SHSHH", "SSHHH"])(
  "overlapping short calls settle on a healthy, distant node (H) among silent ones (S): %s",
  async (layout) => {
    const endpoints = [...layout].map((_, position) => `http://node-${position}:1`);
    const { client, network } = createClientFor(...endpoints);
    const page = await network.backend.api.handle(new Request("http://localhost/v1/kv"));
    const body = await page.text();
    const distant = () => network.passes(450).then(() => new Response(body, page));
    for (const [position, endpoint] of endpoints.entries()) {
      network.script(endpoint, layout[position] === "S" ? "frozen" : distant);
    }
    const calls = Array.from({ length: 10 }, (_, call) =>
      network.passes(call * 700).then(() => client.page({ timeoutMs: 1500 })),
    );
    const results = await network.settle(Promise.allSettled(calls));
    expect(results.slice(4).map(({ status }) => status)).toEqual(Array(6).fill("fulfilled"));
  },
);

test("the next call starts where a shortened retry has succeeded", async () => {
  const { client, contactedNodes, network } = createClientFor(A, B, C);
  for (const endpoint of [A, B]) network.script(endpoint, "frozen");
  await network.settle(client.page({ timeoutMs: 1500 }));
  await network.settle(client.page({ timeoutMs: 1500 }));
  expect(contactedNodes()).toEqual([A, B, C, C]);
});
