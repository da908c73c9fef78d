import { describe, expect, test } from "bun:test";
import { defaultReadLimits } from "../../../src/actors/requests/reads";
import { type ClientOptions, createClient, JsonText } from "../../../src/client";
import { BATCH_OPERATIONS_MAX, BATCH_RECHECK_MS } from "../../../src/client/model/limits";
import { noLeader } from "../../../src/model/errors";
import { JSON_DEPTH_MAX } from "../../../src/model/limits";
import { FakeNetwork, failure, fakeResponse, problem } from "../fake-network";

const [A, B] = ["http://a:1", "http://b:1"];

function setUp(options: Partial<ClientOptions> = {}) {
  const network = new FakeNetwork();
  const { surroundings } = network;
  const client = createClient({ endpoints: [A, B], surroundings, ...options });
  /** Returns the requests on keys since the last call, without their queries. */
  const routes = () =>
    network.requests
      .splice(0)
      .map((request) => request.replace(/^http:\/\/(.):1|\?.*/g, "$1"))
      .filter((request) => !request.includes("/v1/sessions"));
  const all = (calls: readonly Promise<unknown>[]) =>
    network.settle(Promise.all(calls.map((call) => call.catch((error) => error))));
  const forward = (request: Request) => network.backend.api.handle(request);
  return { all, client, forward, network, routes };
}

const JSON_LINES = { "content-type": "application/x-ndjson" };

describe("gathering", () => {
  test("sends a lone call to its own route, without waiting for a turn", async () => {
    const { client, routes } = setUp();
    const done = client.set("a", 1);
    await Promise.resolve();
    expect(routes()).toEqual(["a POST /set"]);
    await done;
  });

  test("sends concurrent writes, reads and stale reads in a batch each", async () => {
    const { all, client, routes } = setUp();
    const { lease } = await client.leases.grant(60_000);
    await client.set("old", 1);
    routes();
    const bytes = Uint8Array.of(0, 255);
    const written = await all([
      client.set("json", { "é\n": [1] }, { ifRevision: 0 }),
      client.set("bytes", bytes, { lease }),
      client.set("old", 2, { ifRevision: 7 }),
      client.delete("old", { ifRevision: 1 }),
      client.txn({ then: [{ set: "t", value: bytes }, { get: "t" }] }),
    ]);
    expect(written).toMatchObject([
      { key: "json", revision: 2 },
      { key: "bytes", revision: 3 },
      { code: "precondition_failed", facts: { currentRevision: 1, status: 412, endpoint: A } },
      { key: "old", deleted: true },
      { succeeded: true, results: [{}, { item: { value: bytes } }] },
    ]);
    const read = await all([
      ...["json", "bytes", "old"].map((key) => client.get(key)),
      client.get("old", { revision: 1 }),
      client.getStale("json"),
      client.getStale("old"),
    ]);
    expect(read).toMatchObject([
      { value: { "é\n": [1] } },
      { value: bytes, lease },
      null,
      { value: 1 },
      { item: { mod_revision: 2 }, staleness_ms: expect.any(Number) },
      { item: null, staleness_ms: expect.any(Number) },
    ]);
    expect(routes()).toEqual(Array(3).fill("a POST /v1/batch"));
  });

  test("splits many reads in two only if they closely follow others", async () => {
    const { all, client, network, routes } = setUp();
    const requestsOf = async (count: number, call = (key: string) => client.get(key)) => {
      await all(Array.from({ length: count }, (_, at) => call(`key-${at}`)));
      return routes().length;
    };
    const full = defaultReadLimits.fullRoundReads;
    expect(await requestsOf(2 * full)).toBe(1);
    expect(await requestsOf(2 * full)).toBe(2);
    expect(await requestsOf(2 * full - 1)).toBe(1);
    expect(await requestsOf(2 * full, (key) => client.set(key, 1))).toBe(1);
    network.stop(10);
    expect(await requestsOf(2 * full)).toBe(1);
  });

  test("a busy client gathers until the end of the turn", async () => {
    const network = new FakeNetwork();
    const deferred: (() => void)[] = [];
    const surroundings = { ...network.surroundings, defer: (flush) => deferred.push(flush) };
    const client = createClient({ endpoints: [A], surroundings });
    network.script(A, "frozen", "up");
    const aborter = new AbortController();
    const slow = client.get("slow", { signal: aborter.signal }).catch(() => null);
    const calls = [];
    for (const key of ["a", "b"]) {
      await new Promise((resume) => setTimeout(resume, 0));
      calls.push(client.get(key));
    }
    for (const flush of deferred) flush();
    aborter.abort();
    await Promise.all([slow, ...calls]);
    expect(network.requests).toMatchObject([/slow/, /batch/].map(expect.stringMatching));
  });

  test("splits batches by count and by size", async () => {
    const { all, client, routes } = setUp();
    const gets = Array.from({ length: BATCH_OPERATIONS_MAX + 2 }, () => client.get("a"));
    expect(new Set(await all(gets))).toEqual(new Set([null]));
    expect(routes()).toEqual(Array(2).fill("a POST /v1/batch"));
    await all(Array.from({ length: 8 }, () => client.set("a", "x".repeat(15_000))));
    expect(routes()).toEqual(Array(2).fill("a POST /v1/batch"));
  });

  test("sends large values, unchecked JSON and unusual options alone", async () => {
    const { all, client, routes } = setUp();
    const results = await all([
      client.set("large", "x".repeat(20_000)),
      client.set("text", new JsonText('1}\n{"delete":"a"')),
      client.txn({ then: [{ set: "inner", value: new JsonText("1\n") }] }),
      client.set("nan", 1, { ifRevision: Number.NaN }),
      client.set("space", 1, { idempotencyKey: " k " }),
      client.set("a", 1),
      client.set("b", 1),
    ]);
    const invalid = [undefined, "invalid_request", undefined, "invalid_request"];
    expect(results.map(({ code }) => code)).toEqual([...invalid, ...Array(3).fill(undefined)]);
    expect(routes().map((route) => route.includes("batch"))).toEqual([
      ...Array(5).fill(false),
      true,
    ]);
  });

  test("sends unchecked JSON alone, even if the caller then reuses the transaction", async () => {
    const { all, client } = setUp();
    const then = [{ set: "text", value: new JsonText("[\n1\n]") }];
    const calls = [client.txn({ then }), ...["a", "b", "c"].map((key) => client.set(key, 1))];
    then.length = 0;
    const results = [{ succeeded: true }, { key: "a" }, { key: "b" }, { key: "c" }];
    expect(await all(calls)).toMatchObject(results);
  });

  test("accepts values that are as deep as their own routes allow", async () => {
    const { all, client, routes } = setUp();
    const nested = (depth: number) => JSON.parse("[".repeat(depth) + "]".repeat(depth));
    const txn = (depth: number) => client.txn({ then: [{ set: "a", value: nested(depth - 3) }] });
    const results = await all([
      txn(JSON_DEPTH_MAX),
      txn(JSON_DEPTH_MAX + 1),
      client.set("b", nested(JSON_DEPTH_MAX)),
    ]);
    expect(results).toMatchObject([{ succeeded: true }, { code: "invalid_request" }, { key: "b" }]);
    expect(routes()).toEqual(["a POST /v1/batch"]);
  });

  test("can be turned off", async () => {
    const { all, client, routes } = setUp({ batching: false });
    await all([client.get("a"), client.get("b")]);
    expect(routes()).toEqual(["a GET /v1/kv/a", "a GET /v1/kv/b"]);
  });
});

describe("retries", () => {
  test("repeat only the operations that failed", async () => {
    const { all, client, network, routes } = setUp();
    let count = 0;
    network.backend.node.on("txn", (_, proceed) =>
      ++count === 2 ? Promise.reject(noLeader("none")) : proceed(),
    );
    const results = await all(["a", "b", "c"].map((key) => client.set(key, 1)));
    expect(results).toMatchObject([{ revision: 1 }, { revision: 3 }, { revision: 2 }]);
    expect(routes()).toEqual(["a POST /v1/batch", "b POST /set"]);
  });

  test("apply each write once after a lost response", async () => {
    const { all, client, network, routes } = setUp();
    network.script(A, "answer lost");
    const results = await all([client.set("a", 1), client.set("a", 2)]);
    expect(results).toMatchObject([{ revision: 1 }, { revision: 2 }]);
    expect(routes()).toEqual(["a POST /v1/batch", "b POST /v1/batch"]);
    expect(await client.get("a")).toMatchObject({ version: 2 });
  });

  test("keep the outcomes that arrived before a response was cut off", async () => {
    const { all, client, forward, network } = setUp();
    network.script(A, async (request) => {
      const text = await (await forward(request)).text();
      return new Response(text.slice(0, -10), { headers: JSON_LINES });
    });
    network.script(B, "refused");
    const options = { timeoutMs: 300 };
    expect(await all([client.set("a", 1, options), client.set("b", 1, options)])).toMatchObject([
      { revision: 1 },
      { code: "no_answer", facts: { outcome: "unknown" } },
    ]);
  });

  test("give each call the error of a refused batch", async () => {
    const { all, client, network } = setUp();
    network.script(A, () => fakeResponse(401, problem(401, "unauthenticated")));
    const [set, , get] = await all(
      [1, 2].flatMap(() => client.set("a", 1)).concat(client.get("a"), client.get("b")),
    );
    expect(set).toMatchObject({ code: "unauthenticated", facts: { outcome: "not_applied" } });
    expect(get).toMatchObject({ code: "unauthenticated", facts: { outcome: null } });
  });

  test.each(["[]", "{", '{"position":0,"status":200,"body":{"key":"other"}}'])(
    "do not trust the outcome %s",
    async (line) => {
      const { all, client, network } = setUp({ endpoints: [A] });
      network.script(A, () => new Response(`${line}\n`, { headers: JSON_LINES }));
      const [error] = await all([client.set("a", 1), client.set("b", 1)]);
      expect(error).toMatchObject({ code: "unexpected_answer", facts: { outcome: "unknown" } });
    },
  );

  test("stop at a node of another cluster, which applies nothing", async () => {
    const { all, client, network } = setUp();
    await client.get("a");
    const other = new FakeNetwork();
    other.backendOptions = { clusterId: "0ddba11" };
    network.script(A, "refused");
    network.script(B, (request) => other.backend.api.handle(request));
    const refusal = { code: "wrong_cluster", facts: { outcome: "not_applied" } };
    expect(await all([client.set("a", 1), client.set("b", 1)])).toMatchObject([refusal, refusal]);
    const reads = await all([client.get("a"), client.get("b")]);
    expect(reads).toMatchObject([{ code: "wrong_cluster" }, { code: "wrong_cluster" }]);
    expect(other.backend.node.items.size).toBe(0);
  });
});

describe("each call of a batch", () => {
  test("keeps its own timeout", async () => {
    const { all, client, network } = setUp({ endpoints: [A] });
    const bodies: string[] = [];
    network.script(A, async (request) => {
      bodies.push(await request.text());
      return new Promise(() => {});
    });
    const failedAt = (timeoutMs: number) => client.get("a", { timeoutMs }).catch(() => network.now);
    expect(await all([failedAt(1_000), failedAt(400)])).toEqual([1_000, 400]);
    expect(bodies).toEqual(['{"get":"a"}\n{"get":"a","timeout":"300ms"}\n']);
  });

  test("is not limited by the short timeout of an earlier call", async () => {
    const { all, client, network } = setUp({ endpoints: [A] });
    await all([client.get("a", { timeoutMs: 2 }), client.get("b", { timeoutMs: 1_000 })]);
    expect(network.requests).toEqual([`${A} POST /v1/batch?timeout=900ms`]);
  });

  test("keeps its own signal, and the last abort closes the request", async () => {
    const { all, client, network } = setUp();
    const aborters = [1, 2, 3].map(() => new AbortController());
    const sent = Promise.withResolvers<Request>();
    network.script(A, (request) => {
      sent.resolve(request);
      return new Promise(() => {});
    });
    const calls = aborters.map(({ signal }) => client.set("a", 1, { signal }).catch((e) => e));
    aborters[0].abort();
    expect(await calls[0]).toMatchObject({ code: "aborted", facts: { outcome: "not_applied" } });
    const request = await sent.promise;
    aborters[1].abort();
    expect(await calls[1]).toMatchObject({ code: "aborted", facts: { outcome: "unknown" } });
    expect(request.signal.aborted).toBe(false);
    aborters[2].abort();
    await all(calls);
    expect(request.signal.aborted).toBe(true);
  });

  test("returns without waiting for a slow one", async () => {
    const { client, network } = setUp();
    const gate = Promise.withResolvers<void>();
    let count = 0;
    network.backend.node.on("txn", (_, proceed) =>
      ++count === 1 ? gate.promise.then(proceed) : proceed(),
    );
    const [slow, fast] = [client.set("slow", 1), client.set("fast", 1)];
    expect(await fast).toMatchObject({ revision: 1 });
    gate.resolve();
    expect(await slow).toMatchObject({ revision: 2 });
  });

  test("can return a large value", async () => {
    const { client } = setUp();
    const value = "é".repeat(200_000);
    await client.set("large", value);
    const items = await Promise.all(["large", "none", "large"].map((key) => client.get(key)));
    expect(items).toMatchObject([{ value }, null, { value }]);
  });
});

describe("an endpoint without the route", () => {
  const page = (status: number) => new Response("<title>No</title>", { status });
  const refusals = {
    "an older node": () => fakeResponse(404, problem(404, "not_found", { outcome: null })),
    "a proxy that allows only known paths": () => page(403),
    "a proxy that limits bodies": () => page(413),
    "a gateway that responds in JSON": () => fakeResponse(405, { message: "no" }),
  };

  for (const [name, refuse] of Object.entries(refusals)) {
    test(`gets single calls, and a batch again later: ${name}`, async () => {
      const { all, client, forward, network, routes } = setUp({ endpoints: [A] });
      network.script(A, refuse, "up");
      const setTwo = async () => {
        const results = await all([client.set("a", 1), client.set("b", 1)]);
        expect(results).toMatchObject([{ key: "a" }, { key: "b" }]);
        return routes();
      };
      expect(await setTwo()).toEqual(["a POST /v1/batch", "a POST /set", "a POST /set"]);
      expect(await setTwo()).toEqual(["a POST /set", "a POST /set"]);
      network.stop(BATCH_RECHECK_MS);
      network.script(A, forward);
      expect(await setTwo()).toEqual(["a POST /v1/batch"]);
    });
  }

  test("gets single calls after two failed preflights in a browser", async () => {
    const { all, client, forward, network, routes } = setUp({ endpoints: [A] });
    network.script(A, (request) =>
      request.url.includes("/v1/batch")
        ? Promise.reject(new TypeError("Failed to fetch"))
        : forward(request),
    );
    const setTwo = () => all([client.set("a", 1), client.set("b", 1)]);
    const [batch, probe, set] = ["a POST /v1/batch", "a GET /livez", "a POST /set"];
    expect(await setTwo()).toMatchObject([{ key: "a" }, { key: "b" }]);
    await setTwo();
    expect(routes()).toEqual([batch, probe, batch, set, set, set, set]);
    network.stop(BATCH_RECHECK_MS);
    network.script(A, forward);
    await setTwo();
    await setTwo();
    expect(routes()).toEqual([probe, batch, batch]);
  });

  test("is not assumed after a refused connection, or one lost response", async () => {
    const { all, client, network, routes } = setUp({ endpoints: [A] });
    network.script(A, "refused", "up", () => Promise.reject(failure("ECONNRESET")), "up");
    for (let round = 0; round < 3; round++) await all([client.get("a"), client.get("b")]);
    expect(routes().at(-1)).toBe("a POST /v1/batch");
  });
});
