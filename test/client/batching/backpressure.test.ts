/** The bounds on what a client has in flight, and the calls that wait. Time is virtual. */
import { describe, expect, test } from "bun:test";
import { type ClientOptions, createClient } from "../../../src/client";
import {
  BATCH_OPERATIONS_MAX,
  CALLS_IN_FLIGHT_MAX,
  REQUESTS_MAX,
  REQUESTS_MAX_IN_BROWSER,
} from "../../../src/client/model/limits";
import { FakeNetwork, failure } from "../fake-network";

const [A, B] = ["http://a:1", "http://b:1"];
const LEASE = { lease: "00000000000000a1", ttl_ms: 2_000, revision: 1 };
const item = (key: string) => ({ key, value: 1, create_revision: 1, mod_revision: 1, version: 1 });

/** Scripts nodes that find every key after `node.delayMs`, and serve leases at once. */
function setUp(options: Partial<ClientOptions> = {}) {
  const network = new FakeNetwork();
  const surroundings = { ...network.surroundings, ...options.surroundings };
  const client = createClient({ endpoints: [A], ...options, surroundings });
  const node = { delayMs: 100, requests: 0, requestsMax: 0, keys: [] as string[] };
  const respond = async (request: Request) => {
    const { pathname } = new URL(request.url);
    if (pathname.startsWith("/v1/leases")) return Response.json(LEASE);
    if (pathname === "/livez") return Response.json({});
    const isBatch = pathname === "/v1/batch";
    const lines = (await request.text()).trim().split("\n");
    const keys = isBatch ? lines.map((line) => JSON.parse(line).get) : [pathname.slice(7)];
    node.keys.push(...keys);
    node.requestsMax = Math.max(node.requestsMax, ++node.requests);
    await network.passes(node.delayMs);
    node.requests--;
    if (!isBatch) return Response.json(item(keys[0]));
    const outcomes = keys.map((key, position) => ({ position, status: 200, body: item(key) }));
    const body = outcomes.map((outcome) => `${JSON.stringify(outcome)}\n`).join("");
    return new Response(body, { headers: { "content-type": "application/x-ndjson" } });
  };
  for (const endpoint of [A, B]) network.script(endpoint, respond);
  let keys = 0;
  /** Each call resolves to "ok" or the code of its error. */
  const gets = (count: number, bounds = {}) =>
    Array.from({ length: count }, () =>
      client.get(`${keys++}`, bounds).then(
        () => "ok",
        ({ code }) => code,
      ),
    );
  const all = async (calls: readonly Promise<string>[]) => [
    ...new Set(await network.settle(Promise.all(calls))),
  ];
  const sent = (part: string) => network.requests.filter((line) => line.includes(part)).length;
  return { all, client, gets, network, node, respond, sent };
}

describe("in flight", () => {
  test("are at most REQUESTS_MAX requests, in the order of their calls", async () => {
    const { all, gets, node } = setUp({ batching: false });
    expect(await all(gets(2 * REQUESTS_MAX + 1))).toEqual(["ok"]);
    expect(node.requestsMax).toBe(REQUESTS_MAX);
    expect(node.keys).toEqual(node.keys.map((_, at) => `${at}`));
  });

  test("are fewer requests in a browser", async () => {
    const { all, gets, node } = setUp({ batching: false, surroundings: { pageOrigin: A } });
    expect(await all(gets(10))).toEqual(["ok"]);
    expect(node.requestsMax).toBe(REQUESTS_MAX_IN_BROWSER);
  });

  test("are at most CALLS_IN_FLIGHT_MAX calls, and those that wait share requests", async () => {
    const { all, gets, network, node, sent } = setUp();
    const batches = CALLS_IN_FLIGHT_MAX / BATCH_OPERATIONS_MAX;
    const calls = gets(CALLS_IN_FLIGHT_MAX);
    for (let turn = 0; turn < 10; turn++) {
      await network.settle(network.passes(1));
      calls.push(...gets(1));
    }
    expect(await all(calls)).toEqual(["ok"]);
    expect([node.requestsMax, sent("")]).toEqual([batches, batches + 1]);
  });
});

describe("a call that waits", () => {
  /** Occupies all requests for 5 s. */
  function saturated(options: Partial<ClientOptions> = {}) {
    const kit = setUp({ batching: false, tryTimeoutMs: 60_000, ...options });
    kit.node.delayMs = 5_000;
    return { ...kit, busy: kit.gets(REQUESTS_MAX) };
  }

  test("fails at its own timeout, and is never sent", async () => {
    const { all, busy, client, network, node } = saturated();
    const failures = [3_500, 200].map((timeoutMs) =>
      client.get(`${timeoutMs}ms`, { timeoutMs }).catch(({ code }) => [code, network.now]),
    );
    expect(await network.settle(Promise.all(failures))).toEqual([
      ["timeout", 3_500],
      ["timeout", 200],
    ]);
    expect(await all(busy)).toEqual(["ok"]);
    expect(node.keys).toHaveLength(REQUESTS_MAX);
  });

  test("ends at once when it is aborted, and is not applied", async () => {
    const { client, network, sent } = saturated();
    const aborter = new AbortController();
    const { signal } = aborter;
    // The first write gets a request, because every lane does.
    client.set("first", 1).catch(() => {});
    const errors = [
      client.set("a", 1, { signal }).catch((error) => error),
      client.set("b", 1, { timeoutMs: 50 }).catch((error) => error),
    ];
    network.script(A, "frozen");
    network.surroundings.after(100, () => aborter.abort());
    expect(await network.settle(Promise.all(errors))).toMatchObject([
      { code: "aborted", facts: { outcome: "not_applied" } },
      { code: "timeout", facts: { outcome: "not_applied", retryable: true } },
    ]);
    expect([network.now, sent("POST /set")]).toEqual([100, 1]);
  });

  test("is not sent with too little time left", async () => {
    const { all, gets, node } = saturated();
    expect(await all(gets(5, { timeoutMs: 5_100 }))).toEqual(["timeout"]);
    expect(node.keys).toHaveLength(REQUESTS_MAX);
  });

  test("does not count the time for which the process is suspended", async () => {
    const { all, gets, network, node } = saturated();
    const calls = gets(1, { timeoutMs: 4_000 });
    await network.settle(network.passes(1));
    node.delayMs = 1;
    network.stop(30_000);
    expect(await all(calls)).toEqual(["ok"]);
  });

  test("gets a whole attempt, and does not cause a failover", async () => {
    const { all, gets, node, sent } = setUp({ batching: false, endpoints: [A, B] });
    node.delayMs = 1_500;
    expect(await all(gets(3 * REQUESTS_MAX, { timeoutMs: 5_000 }))).toEqual(["ok"]);
    expect([sent(A), sent(B)]).toEqual([3 * REQUESTS_MAX, 0]);
  });

  test("goes to the next endpoint if the calls before it have failed", async () => {
    const { all, gets, network, sent } = setUp({ batching: false, endpoints: [A, B] });
    network.script(A, "frozen");
    expect(await all(gets(3 * REQUESTS_MAX))).toEqual(["ok"]);
    expect(sent(A)).toBe(REQUESTS_MAX);
  });

  test("does not hold up other kinds of calls, or a lease", async () => {
    const { all, busy, client, gets, network, node } = saturated();
    const waiting = gets(REQUESTS_MAX, { timeoutMs: 20_000 });
    await network.settle(network.passes(1));
    node.delayMs = 1;
    await network.settle(client.getStale("a"));
    const lease = await network.settle(client.lease());
    expect(network.now).toBe(2);
    expect(await all([...busy, ...waiting])).toEqual(["ok"]);
    expect(lease.signal.aborted).toBe(false);
  });
});

test("renewals have a bound of their own", async () => {
  const { client, gets, network, sent } = setUp({ batching: false });
  network.script(A, "frozen");
  gets(REQUESTS_MAX);
  for (let count = 0; count < 2 * REQUESTS_MAX; count++) {
    client.leases.renew(LEASE.lease).catch(() => {});
  }
  await network.settle(network.passes(1));
  expect(sent("PUT /v1/leases")).toBe(REQUESTS_MAX);
});

describe("batching", () => {
  const calls = 2 * BATCH_OPERATIONS_MAX;

  test.each([0, 2])("survives a stall, after %d batched calls", async (before) => {
    const { all, gets, network, respond, sent } = setUp();
    await all(gets(before));
    network.script(A, async (request) => {
      await network.passes(Math.max(0, 7_000 - network.now));
      return respond(request);
    });
    expect(await all(gets(calls))).toEqual(["ok"]);
    expect(await all(gets(calls))).toEqual(["ok"]);
    expect(sent("GET /v1/kv")).toBe(0);
  });

  test("keeps the retries of a batch together, despite their jitter", async () => {
    let draws = 0;
    const random = () => (++draws % 97) / 97;
    const { all, gets, network, respond, sent } = setUp({ surroundings: { random } });
    network.script(A, ...Array(6).fill("refused"), respond);
    expect(await all(gets(calls))).toEqual(["ok"]);
    expect([sent("/v1/batch"), sent("GET /v1/kv")]).toEqual([8, 0]);
  });

  test("survives a restart", async () => {
    const { all, gets, network, respond, sent } = setUp();
    await all(gets(2));
    const reset = () => Promise.reject(failure("ECONNRESET"));
    network.script(A, reset, reset, "refused", respond);
    expect(await all(gets(calls))).toEqual(["ok"]);
    expect(sent("GET /v1/kv")).toBe(0);
  });

  test("is turned off for a proxy that responds to everything but batches", async () => {
    const { all, gets, network, respond, sent } = setUp();
    network.script(A, (request) =>
      request.url.includes("/v1/batch") ? new Promise(() => {}) : respond(request),
    );
    expect(await all(gets(2))).toEqual(["ok"]);
    expect([sent("/v1/batch"), sent("GET /v1/kv")]).toEqual([2, 2]);
  });
});
