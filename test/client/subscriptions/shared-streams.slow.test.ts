/** Watches and lock waits of one client share a few connections, and stay independent. */
import { afterEach, describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { testApi } from "../../api/rest/test-api";
import { shareAllStreams } from "../../support/client-tuning";
import { randomFrom } from "../../support/seeded-random";
import { until } from "../../support/until";
import { failure } from "../fake-network";

const ENDPOINT = "http://localhost";
let stop = new AbortController();
afterEach(() => {
  stop.abort();
  stop = new AbortController();
});

/** A client whose `fetch` counts open requests. `intercept` may answer in place of the node. */
function setUp({
  intercept = (_url, _init) => undefined,
  pageOrigin = null,
  random = () => 0,
  rewrite = (url) => url,
} = {}) {
  const { api, node } = testApi();
  const seen = { open: new Set(), openMax: 0, streams: [], paths: [] };
  const fetch = async (url, init) => {
    const { pathname } = new URL(url);
    seen.paths.push(pathname);
    const request = () => new Request(rewrite(url), init);
    const response = (await intercept(url, init)) ?? (await api.handle(request()));
    if (response.headers.get("content-type") !== "text/event-stream; charset=utf-8")
      return response;
    if (pathname === "/v1/streams") seen.streams.push(JSON.parse(init.body).subscriptions);
    const reader = response.body.getReader();
    const close = () => {
      seen.open.delete(close);
      void reader.cancel();
    };
    seen.openMax = Math.max(seen.openMax, seen.open.add(close).size);
    if (init.signal.aborted) close();
    init.signal.addEventListener("abort", close);
    const pull = async (controller) => {
      const { done, value } = await reader.read();
      if (!done) return controller.enqueue(value);
      seen.open.delete(close);
      controller.close();
    };
    return new Response(new ReadableStream({ pull }), response);
  };
  const surroundings = { fetch, pageOrigin, random };
  const create = (token) => createClient({ endpoints: [ENDPOINT], surroundings, token });
  const connect = (token) => shareAllStreams(create(token));
  const breakAll = () => {
    for (const close of [...seen.open]) close();
  };
  return { breakAll, client: connect(undefined), connect, create, node, seen };
}

/** Starts a watch, and collects its values, its losses and its error. */
function collect(client, options) {
  const got = { values: [], lost: [], error: null, hasStarted: false };
  const onLost = (reason) => got.lost.push(reason);
  const read = async () => {
    const all = { progress: true, onLost, signal: stop.signal, ...options };
    for await (const { events } of client.watch(all)) {
      got.hasStarted = true;
      got.values.push(...events.map(({ value }) => value));
    }
  };
  read().catch((error) => {
    got.error = error;
  });
  return got;
}
async function started(client, options) {
  const got = collect(client, options);
  await until(() => got.hasStarted || got.error);
  return got;
}
const numbers = (length) => Array.from({ length }, (_, n) => n);

describe("watches", () => {
  test("that start together share requests, and each gets only its own changes", async () => {
    const { client, node, seen } = setUp();
    const watches = numbers(600).map((n) => collect(client, { key: [`k/${n}`, "all"] }));
    await until(() => watches.every(({ hasStarted }) => hasStarted));
    await client.set("k/7", "seven");
    await client.set("all", "everyone");
    await until(() => watches.every(({ values }) => values.at(-1) === "everyone"));
    expect(watches.flatMap(({ values }, n) => (values.length > 1 ? [n] : []))).toEqual([7]);
    // At most 512 start at a time.
    expect(seen.streams[0]).toHaveLength(512);
    expect(seen.openMax).toBeLessThanOrEqual(5);
    stop.abort();
    await until(() => node.watchCount === 0 && seen.open.size === 0);
  });

  test("move between a browser's few connections without gaps or duplicates", async () => {
    const { client, seen } = setUp({ pageOrigin: ENDPOINT });
    const watches = [];
    for (const n of numbers(40)) {
      watches.push(await started(client, { key: "k" }));
      void client.set("k", n).catch(() => {});
      await until(() => watches[n].values.includes(n));
    }
    await until(() => watches.every(({ values }) => values.at(-1) === 39));
    expect(watches.map(({ values }) => values)).toEqual(
      numbers(40).map((n) => numbers(40).slice(n)),
    );
    expect(watches.flatMap(({ lost }) => lost)).toEqual([]);
    expect(seen.openMax).toBeLessThanOrEqual(3);
    // Moving all of them each time would send 820.
    expect(seen.streams.flat().length).toBeLessThan(300);
  });

  test("that are idle survive a move after a compaction", async () => {
    const { client } = setUp({ pageOrigin: ENDPOINT });
    const watches = [await started(client, { key: "k" }), await started(client, { key: "k" })];
    for (const n of numbers(3)) await client.set("other", n);
    await client.compact(3);
    watches.push(await started(client, { key: "k" }));
    await client.set("k", "new");
    await until(() => watches.every(({ error, values }) => error || values.length > 0));
    for (const got of watches)
      expect(got).toMatchObject({ values: ["new"], lost: [], error: null });
  });

  test("resume after their connection breaks", async () => {
    const { breakAll, client } = setUp();
    const watches = numbers(3).map(() => collect(client, { key: "k" }));
    await until(() => watches.every(({ hasStarted }) => hasStarted));
    breakAll();
    await client.set("k", "missed");
    await until(() => watches.every(({ values }) => values.length > 0));
    for (const got of watches) {
      expect(got).toMatchObject({ values: ["missed"], lost: ["the stream ended"] });
    }
  });

  test("reopen in one request with an observer, also after failed attempts", async () => {
    let refusals = 0;
    const intercept = (url) => {
      if (/watch|streams|elections/.test(url) && refusals-- > 0) throw failure("ECONNREFUSED");
    };
    const { breakAll, create, seen } = setUp({ intercept, random: randomFrom(1).random });
    const client = create();
    const watches = [await started(client, { key: "k" }), await started(client, { key: "k" })];
    const observer = client.leaders("e", { signal: stop.signal });
    await observer.next();
    void observer.next();
    seen.paths.length = 0;
    refusals = 3;
    breakAll();
    await until(() => seen.open.size > 0);
    expect(seen.paths.filter((path) => path !== "/livez")).toEqual(Array(4).fill("/v1/streams"));
    expect(seen.streams.at(-1)).toHaveLength(3);
    await client.set("k", "new");
    await until(() => watches.every(({ values }) => values.length > 0));
  });

  test("have their own rights and errors", async () => {
    const { client, connect, seen } = setUp();
    const { token } = await client.accounts.add({ name: "app", read: ["a/", "b/"], write: [] });
    const { administrator } = await client.accounts.enable();
    const [admin, app] = [connect(administrator.token), connect(token)];
    const [a, b, denied, future] = [
      { key: "a/1" },
      { key: "b/1" },
      { key: "c/1" },
      { key: "a/1", from: 99 },
    ].map((options) => collect(app, options));
    await until(() => a.hasStarted && b.hasStarted && denied.error && future.error);
    expect([denied.error.code, future.error.code]).toEqual(["forbidden", "invalid_request"]);
    expect(seen.streams).toHaveLength(1);
    await admin.accounts.grant("app", { read: ["a/"], write: [], cluster: "none" });
    await admin.txn({ then: ["a/1", "b/1"].map((key) => ({ set: key, value: key })) });
    await until(() => b.error && a.values.length > 0);
    expect(a).toMatchObject({ values: ["a/1"], lost: [] });
    expect(b).toMatchObject({ values: [], error: { code: "forbidden" } });
  });

  test("are not held up by a slow consumer, which later gets every change", async () => {
    const { client, seen } = setUp();
    const slow = client.watch({ key: "k", progress: true, signal: stop.signal });
    const [, fast] = await Promise.all([slow.next(), started(client, { key: "k" })]);
    const values = numbers(12).map((n) => `${n}`.padEnd(100_000));
    for (const [n, value] of values.entries()) {
      await client.set("k", value);
      await until(() => fast.values.length > n);
    }
    const received = [];
    for await (const { events } of slow) {
      received.push(...events.map(({ value }) => value));
      if (received.length === values.length) break;
    }
    expect(received).toEqual(values);
    // The slow watch left the stream instead of buffering, and subscribed again.
    expect(seen.streams.at(-1).at(-1).from).toBeGreaterThan(2);
  });

  test("all get a revision that exceeds the node's buffer", async () => {
    const { client, seen } = setUp();
    const value = "x".repeat(200_000);
    for (const n of numbers(30)) await client.set(`k/${n}`, value);
    const watches = numbers(30).map((n) => collect(client, { key: `k/${n}`, from: 1 }));
    await until(() => watches.every(({ values }) => values.length > 0));
    for (const got of watches) expect(got).toMatchObject({ values: [value], lost: [] });
    expect(seen.streams.length).toBeGreaterThan(1);
  });

  test("that were cancelled are removed from the node", async () => {
    const { client, node } = setUp();
    const cancel = new AbortController();
    const kept = collect(client, { key: "k" });
    for (const n of numbers(50)) collect(client, { key: `k/${n}`, signal: cancel.signal });
    await until(() => node.watchCount === 51 && kept.hasStarted);
    cancel.abort();
    await until(() => node.watchCount === 1);
    await client.set("k", 1);
    await until(() => kept.values.length > 0);
    expect(kept).toMatchObject({ values: [1], lost: [] });
  });

  const html = { status: 403, headers: { "content-type": "text/html" } };
  test.each([
    ["a server without the route", null, () => Response.json({}, { status: 404 })],
    ["a proxy", null, () => new Response("<p>No</p>", html)],
    ["a gateway", null, () => Response.json({ message: "no" }, { status: 403 })],
    ["a failed CORS preflight", "http://page", () => Promise.reject(new TypeError("failed"))],
  ])("use their own route after %s refuses to share", async (_, pageOrigin, refuse) => {
    const intercept = (url) => (url.endsWith("/v1/streams") ? refuse() : undefined);
    const { client, seen } = setUp({ intercept, pageOrigin });
    await client.set("k", 0);
    const watches = [await started(client, { key: "k" }), await started(client, { key: "k" })];
    await client.lock("job", () => client.set("k", 1));
    await until(() => watches.every(({ values }) => values.length > 0));
    expect(seen.paths.filter((path) => path === "/v1/watch")).toHaveLength(2);
    expect(seen.paths).toContain("/v1/locks/job");
  });
});

describe("lock waiters", () => {
  /** Holds the lock `job` until the returned function is called. */
  async function hold(client) {
    const [held, release] = [Promise.withResolvers(), Promise.withResolvers()];
    const done = client.lock("job", () => {
      held.resolve();
      return release.promise;
    });
    await held.promise;
    return () => {
      release.resolve();
      return done;
    };
  }
  const queued = (client, count) =>
    until(async () => (await client.lockQueue("job")).waiting.length === count);

  test("keep their order through moves and a broken connection", async () => {
    const { breakAll, client, seen } = setUp({ pageOrigin: ENDPOINT });
    const release = await hold(client);
    const order = [];
    const waiters = [];
    for (const n of numbers(12)) {
      waiters.push(client.lock("job", () => order.push(n), { value: { n } }));
      await queued(client, n + 1);
    }
    const { waiting } = await client.lockQueue("job");
    expect(waiting.map(({ value }) => value.n)).toEqual(numbers(12));
    breakAll();
    await release();
    await Promise.all(waiters);
    expect(order).toEqual(numbers(12));
    expect(seen.streams.flat().some(({ token }) => token !== undefined)).toBe(true);
  });

  test("time out and are cancelled on their own", async () => {
    const { client } = setUp();
    const release = await hold(client);
    const cancel = new AbortController();
    const [timed, cancelled, patient] = [{ waitMs: 100 }, { signal: cancel.signal }, {}].map(
      (options) => client.lock("job", () => "held", options).catch(({ code }) => code),
    );
    expect(await timed).toBe("lock_held");
    await queued(client, 2);
    cancel.abort();
    expect(await cancelled).toBe("aborted");
    await queued(client, 1);
    await release();
    expect(await patient).toBe("held");
  });

  test("that join together share their reads of the queue", async () => {
    const { client, node } = setUp();
    const release = await hold(client);
    const options = { signal: stop.signal };
    for (const _ of numbers(100)) client.lock("job", () => {}, options).catch(() => {});
    await until(() => node.watchCount >= 100);
    // Each waiter also checks its rights with an empty read, whose range never runs.
    const reads = node
      .seen("txn")
      .filter(({ command }) => command.success.some(({ op }) => op === "range"));
    expect(reads.length).toBeGreaterThan(0);
    expect(reads.length).toBeLessThan(50);
    stop.abort();
    await release();
  });
});

test("an observer sees every leader once while it moves between connections", async () => {
  const { client } = setUp({ pageOrigin: ENDPOINT });
  const leaders = [];
  const observe = async () => {
    for await (const leader of client.leaders("chair", { signal: stop.signal })) {
      leaders.push(leader?.value ?? null);
    }
  };
  void observe();
  await until(() => leaders.length > 0);
  for (const n of numbers(6)) {
    collect(client, { key: "k" });
    await client.elect("chair", () => {}, { value: n });
  }
  await until(() => leaders.length >= 13);
  expect(leaders).toEqual([null, ...numbers(6).flatMap((n) => [n, null])]);
});

describe("behind a proxy that merges slashes", () => {
  const rewrite = (url) => url.replace("/%2F", "/");

  test("a lock with a leading slash has one holder", async () => {
    const client = setUp({ rewrite }).create();
    const tryLock = (name) =>
      client.lock(name, () => "held", { waitMs: 0 }).catch(({ code }) => code);
    const tries = await client.lock("/job", async () => [
      await tryLock("/job"),
      await tryLock("job"),
      await client.lock("/job", () => "held", { waitMs: 20 }).catch(({ code }) => code),
    ]);
    expect(tries).toEqual(["lock_held", "held", "lock_held"]);
    expect(await tryLock("/job")).toBe("held");
  });

  test("an observer sees the leader of its own election", async () => {
    const client = setUp({ rewrite }).create();
    const observe = () => client.leaders("/job", { signal: stop.signal }).next();
    expect(await client.elect("/job", observe, { value: 1 })).toMatchObject({
      value: { value: 1 },
    });
  });

  test("and rejects shared streams, a changed name is an error", async () => {
    const intercept = (url) =>
      url.includes("/v1/streams") ? new Response("no", { status: 404 }) : undefined;
    const client = setUp({ intercept, rewrite }).create();
    const error = {
      code: "unexpected_answer",
      message: expect.stringContaining('"/job" to "job"'),
    };
    await expect(client.lock("/job", () => "held")).rejects.toMatchObject(error);
    await expect(client.lockQueue("/job")).rejects.toMatchObject(error);
    await expect(client.leaders("/job").next()).rejects.toMatchObject(error);
    expect(await client.count()).toBe(0);
  });
});
