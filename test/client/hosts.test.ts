/** The client in frameworks and edge runtimes, whose relevant behavior is imitated here. */
import { afterEach, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { createClient } from "../../src/client";
import { FakeNetwork } from "./fake-network";
import { A } from "./three-endpoints";

/** Returns a client that uses the global `fetch`, with the rest of the fake network. */
function onGlobalFetch(network: FakeNetwork) {
  const { fetch: _, ...surroundings } = network.surroundings;
  return createClient({ endpoints: [A], surroundings });
}

describe("caches", () => {
  const { fetch: plainFetch, Request: PlainRequest } = globalThis;
  afterEach(() => {
    globalThis.fetch = plainFetch;
    globalThis.Request = PlainRequest;
  });

  test("a polyfill gets no option that it would turn into a query parameter", async () => {
    const network = new FakeNetwork();
    const client = onGlobalFetch(network);
    globalThis.fetch = (url, init) => {
      globalThis.Request = PlainRequest;
      const separator = url.includes("?") ? "&" : "?";
      return network.surroundings.fetch(init.cache ? `${url}${separator}_=1` : url, init);
    };
    globalThis.Request = class {};
    expect(await client.get("a")).toBeNull();
  });

  test("every request opts out, and no response may be stored", async () => {
    const network = new FakeNetwork();
    const seen = new Set<string>();
    globalThis.fetch = async (url, init) => {
      const response = await network.surroundings.fetch(url, init);
      const [sent, received] = [init, response].map(({ headers }) => headers.get("cache-control"));
      seen.add(`${init.method} ${init.cache} ${sent} ${received}`);
      return response;
    };
    const client = onGlobalFetch(network);
    await client.get("absent");
    await client.set("a", 1);
    await Promise.all([client.get("a"), client.get("b")]);
    await Promise.all([client.get("a"), client.count(), client.history("a"), client.status()]);
    expect([...seen]).toEqual(["GET no-store no-cache no-store", "POST no-store null no-store"]);
  });

  test("a call stops the prerendering of its own page in Next.js, and of no other", async () => {
    const network = new FakeNetwork();
    const dynamicUsage = Object.assign(new Error("dynamic"), { digest: "DYNAMIC_SERVER_USAGE" });
    let store = { isPrerendering: false };
    const fetch = async (url, init) => {
      if (init.next?.internal) return network.surroundings.fetch(url, init);
      if (store.isPrerendering && init.cache === "no-store") throw dynamicUsage;
      return Response.json("from the cache");
    };
    const __nextGetStaticStore = () => ({ getStore: () => store });
    globalThis.fetch = Object.assign(fetch, { __nextGetStaticStore });
    globalThis[Symbol.for("next-patch")] = true;
    using _ = { [Symbol.dispose]: () => delete globalThis[Symbol.for("next-patch")] };
    const client = onGlobalFetch(network);
    await client.set("a", 1);
    const dynamic = client.get("a");
    store = { isPrerendering: true };
    expect(await client.get("a").catch((error) => error)).toBe(dynamicUsage);
    expect((await dynamic)?.value).toBe(1);
    expect(network.requests).toHaveLength(2);
  });
});

describe("a request-scoped runtime", () => {
  function start() {
    const network = new FakeNetwork();
    const surroundings = { ...network.surroundings, isRequestScoped: true };
    const client = createClient({ endpoints: [A], surroundings });
    return { client, network };
  }
  const nextRequest = () => new Promise((resolve) => setTimeout(resolve, 0));

  test("requests that never finish hold up no other", async () => {
    const { client, network } = start();
    network.script(A, "frozen");
    for (let request = 0; request < 70; request++) {
      void client.set("a", 0);
      void client.update("a", () => 0);
      await nextRequest();
    }
    network.script(A, "up");
    // Virtual time stands still, so none of those calls can time out.
    expect(await client.increment("a")).toBe(1);
    expect(await client.update("a", (value) => value + 1)).toBe(2);
  });

  test("calls that are made together keep their order and share a batch", async () => {
    const { client, network } = start();
    const sets = [1, 2, 3].map((value) => client.set("a", value));
    expect((await client.get("a"))?.value).toBe(3);
    await Promise.all(sets);
    expect(network.requests.map((line) => line.split(/[ ?]/)[2])).toEqual([
      "/v1/batch",
      "/v1/kv/a",
    ]);
  });

  test("opens no session", async () => {
    const { client, network } = start();
    for (let write = 0; write < 20; write++) await client.set("a", write);
    expect(network.requests).toHaveLength(20);
  });

  test("refuses background work at once, but holds a lock", async () => {
    const { client, network } = start();
    const calls = [
      client.lease(),
      client.register("a", 1),
      client.mirror("a/"),
      client.queue("q").work(() => {}),
    ];
    const reason = { code: "invalid_request", message: expect.stringContaining("background") };
    expect(await Promise.allSettled(calls)).toMatchObject(calls.map(() => ({ reason })));
    expect(network.requests).toEqual([]);
    const work = () => network.passes(30_000).then(() => "done");
    expect(await network.settle(client.lock("a", work))).toBe("done");
  });
});

describe("a runtime with other globals", () => {
  const built = Bun.build({
    entrypoints: [join(import.meta.dir, "../../src/client/index.ts")],
    format: "cjs",
    target: "browser",
  }).then(({ outputs }) => outputs[0].text());
  const stub = () => {
    throw new Error("not supported in this runtime");
  };
  const web = { AbortController, crypto, Headers, performance, URL, URLSearchParams };
  /** No timer fires, so a call that waits for one hangs. */
  const timers = { setTimeout: () => 0, clearTimeout: () => {} };
  const hiddenByJsdom = { ReadableStream, structuredClone, TextDecoder, TextEncoder };
  const stubs = { ...hiddenByJsdom, process: { getBuiltinModule: stub }, setImmediate: stub };
  const outerRealm = { runInThisContext: () => hiddenByJsdom };

  test.each([
    ["stubs of Node's functions", stubs, false],
    ["Next.js's edge runtime", { ...stubs, EdgeRuntime: "edge-runtime" }, true],
    ["workerd", { ...hiddenByJsdom, navigator: { userAgent: "Cloudflare-Workers" } }, true],
    ["a polyfill of fetch without the cache option", { ...stubs, Request: class {} }, false],
    [
      "jsdom",
      { location: { origin: "http://localhost" }, process: { getBuiltinModule: () => outerRealm } },
      false,
    ],
  ])("%s", async (_, globals, isRequestScoped) => {
    const { surroundings } = new FakeNetwork();
    const fetch = (url, init) =>
      "Request" in globals && "cache" in init ? stub() : surroundings.fetch(url, init);
    const module = { exports: {} };
    const context = { ...web, ...timers, ...globals, fetch, module, exports: module.exports };
    runInNewContext(await built, context);
    const client = module.exports.createClient({ endpoints: [A] });
    const increments = [];
    for (let call = 0; call < 3; call++) {
      increments.push(client.increment("a"), client.increment(`b${call}`));
      for (let tick = 0; tick < 10; tick++) await null;
    }
    await Promise.all(increments);
    expect(await client.transact(async (tx) => (await tx.get("a")).value)).toBe(3);
    for await (const { revision } of client.watch({ key: "a", from: 1 })) {
      expect(revision).toBeLessThanOrEqual(2);
      break;
    }
    await client.queue("q").add("é");
    const mirror = await client.mirror("a").catch(() => null);
    mirror?.close();
    expect(mirror === null).toBe(isRequestScoped);
  });
});

test("the client and the drivers use no global that jsdom hides", async () => {
  const cwd = join(import.meta.dir, "../../src");
  const files = [...new Bun.Glob("client/**/*.ts").scanSync({ cwd })];
  const bare = /new (TextEncoder|TextDecoder|ReadableStream)\b|[^.]structuredClone\(/;
  const texts = await Promise.all(files.map((file) => Bun.file(join(cwd, file)).text()));
  expect(files).toContain("client/drivers/unstorage.ts");
  expect(files.filter((_, index) => bare.test(texts[index]))).toEqual([]);
});
