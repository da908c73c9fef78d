import { describe, expect, test } from "bun:test";
import { type ClientOptions, createClient, JsonText } from "../../../src/client";
import { URL_KEY_LENGTH_MAX } from "../../../src/client/model/limits";
import { BATCH_BYTES_MAX, BODY_BYTES_MAX } from "../../../src/model/limits";
import { FakeNetwork, fakeResponse, problem } from "../fake-network";

const A = "http://a:1";

/** Normalizes a path as proxies do, and limits its length. */
function normalized(path: string): string {
  const decoded = decodeURIComponent(path).replace(/[;?#].*/, "");
  return new URL(A + decoded.replace(/[/\\]+/g, "/").replace(/\/$/, "")).pathname;
}

function behindProxy(options: ClientOptions = {}, { passesBatches = true } = {}) {
  const network = new FakeNetwork();
  network.script(A, async (request) => {
    const { origin, pathname, search } = new URL(request.url);
    if (request.url.length > 4_096) return new Response("too long", { status: 414 });
    if (pathname === "/v1/batch" && !passesBatches) {
      return fakeResponse(404, problem(404, "not_found", { outcome: null }));
    }
    const { headers, method } = request;
    const body = method === "GET" ? undefined : await request.arrayBuffer();
    const url = origin + normalized(pathname) + search;
    return network.backend.api.handle(new Request(url, { method, headers, body }));
  });
  const client = createClient({ endpoints: [A], surroundings: network.surroundings, ...options });
  return { client, network };
}

const KEYS = ["a//b", "/a", "a/", "a/../b", "a/./b", "a\\b", "a%2Fb", "a;b", "a?b", "a#b", "a\tb"];

describe.each([true, false])("with batching: %p", (batching) => {
  test("a key that a proxy would alter or refuse works in every call", async () => {
    const { client } = behindProxy({ batching });
    const { lease } = await client.leases.grant(60_000);
    const bytes = new Uint8Array(20_000).fill(7);
    for (const key of [...KEYS, "文".repeat(2_000), "k".repeat(30_000)]) {
      expect(await client.get(key)).toBeNull();
      const { revision } = await client.set(key, bytes, {
        idempotencyKey: `id ${key.length}${KEYS.indexOf(key)}`,
      });
      await client.set(key, new JsonText("[\n1\n]"), { ifRevision: revision, lease });
      expect(await client.get(key)).toMatchObject({ key, value: [1], lease });
      expect((await client.getStale(key, { revision })).item?.value).toEqual(bytes);
      expect(await client.delete(key)).toMatchObject({ key, deleted: true });
    }
    expect(await client.count()).toBe(0);
  });

  test("a lone call uses its own route up to the longest key", async () => {
    const { client, network } = behindProxy({ batching });
    for (const key of ["users/a.b c", "k".repeat(URL_KEY_LENGTH_MAX)]) await client.get(key);
    await client.get("k".repeat(URL_KEY_LENGTH_MAX + 1));
    expect(network.requests.map((line) => line.split(" ")[1])).toEqual(["GET", "GET", "POST"]);
  });
});

test("without batches, a response about another key is an error", async () => {
  const { client } = behindProxy({}, { passesBatches: false });
  await client.set("a//b", 1);
  await expect(client.get("a//b")).rejects.toMatchObject({ code: "unexpected_answer" });
  expect(await client.get("zero\u200bwidth")).toBeNull();
  expect(await client.get('"quoted"')).toBeNull();
});

test("without batches, a write is sent only if its URL reaches its key", async () => {
  const { client } = behindProxy({}, { passesBatches: false });
  const refusal = { code: "invalid_request", facts: { outcome: "not_applied" } };
  await expect(client.set("a//b", Uint8Array.of(1))).rejects.toMatchObject(refusal);
  await client.set("a/b", 1);
  await expect(client.delete("a//b")).rejects.toMatchObject(refusal);
  expect(await client.get("a/b")).toMatchObject({ value: 1, version: 1 });
});

test("a node without batches writes every key if no proxy changes it", async () => {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  network.script(A, (request) =>
    request.url.includes("/v1/batch")
      ? fakeResponse(404, problem(404, "not_found", { outcome: null }))
      : network.backend.api.handle(request),
  );
  await client.set("a//b?", Uint8Array.of(1));
  expect(await client.delete("a//b?")).toMatchObject({ deleted: true });
});

test("invalid JSON cannot add a line to a batch", async () => {
  const { client } = behindProxy();
  await client.set("kept", 1);
  const text = new JsonText('1}\n{"delete":"kept"');
  await expect(client.set("a//b", text)).rejects.toMatchObject({ code: "invalid_request" });
  expect(await client.get("kept")).not.toBeNull();
});

test("one broken connection does not move a key into a URL", async () => {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  network.script(A, "request lost", "up");
  await network.settle(client.delete("a//b"));
  const paths = network.requests.map((line) => line.replace(/.* |\?.*/g, ""));
  expect(paths).toEqual(["/v1/batch", "/livez", "/v1/batch"]);
});

test("a value that exceeds a batch stays out of a URL too", async () => {
  const { client, network } = behindProxy();
  const { lease } = await client.leases.grant(60_000);
  const escaped = "\u0001".repeat(BATCH_BYTES_MAX / 5);
  for (const key of ["a//b", "k".repeat(30_000)]) {
    expect(await client.set(key, escaped, { lease })).toMatchObject({ key });
  }
  const refused = client.set("k".repeat(3_000), "x".repeat(BODY_BYTES_MAX), { lease });
  await expect(refused).rejects.toMatchObject({ code: "too_large" });
  network.requests.length = 0;
  await Promise.all([client.get("a"), client.get("b")]);
  expect(network.requests).toHaveLength(1);
});

test("a proxy's limit on bodies does not move a key into a URL", async () => {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  network.script(A, async (request) =>
    (await request.clone().text()).length > 1_000
      ? new Response("too large", { status: 413, headers: { "content-type": "text/html" } })
      : network.backend.api.handle(request),
  );
  const sets = () => ["a", "b"].map((key) => client.set(key, "x".repeat(600)));
  for (let round = 0; round < 2; round++) await Promise.all([client.delete("a//b"), ...sets()]);
  const paths = network.requests.map((line) => line.replace(/.* |\?.*/g, ""));
  expect(paths.sort()).toEqual([...Array(4).fill("/set"), ...Array(4).fill("/v1/batch")]);
});
