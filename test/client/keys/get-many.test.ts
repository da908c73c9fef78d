import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { BATCH_LENGTH_MAX } from "../../../src/client/model/limits";
import { fakeResponse } from "../fake-network";
import { A, B, createClientFor } from "../three-endpoints";

const KEYS = Array.from({ length: 2_100 }, (_, at) => `k${at}`);
const VALUES = [1, ...Array(KEYS.length - 2).fill(null), 1];
const valuesOf = (items) => items.map((item) => item?.value ?? null);

/** Stores the first and the last key. `serve` changes the last one after each read. */
async function start() {
  const { client, network } = createClientFor(A, B);
  await client.txn({ then: [KEYS[0], KEYS.at(-1)].map((set) => ({ set, value: 1 })) });
  const { api, send } = network.backend;
  const bodies: string[] = [];
  const serve =
    (rewrite = (body: string) => body) =>
    async (request: Request) => {
      const body = await request.text();
      bodies.push(body);
      const { headers, method, url } = request;
      const init = { headers, method, ...(body && { body: rewrite(body) }) };
      const response = await api.handle(new Request(url, init));
      const text = await response.text();
      if (!text.includes("invalid_request"))
        await send("PUT", `/v1/kv/${KEYS.at(-1)}`, { body: "2" });
      return new Response(text, response);
    };
  network.script(A, serve());
  const linesSent = () => bodies.filter((body) => body.includes("get_many")).length;
  return { bodies, client, linesSent, network, serve };
}

/** Makes the node refuse the line. */
const asUnknownLine = (body: string) => body.replace("get_many", "unknown");

describe("getMany", () => {
  test("reads 1,000 keys with each request, all at one revision", async () => {
    const { bodies, client } = await start();
    expect(valuesOf(await client.getMany(KEYS))).toEqual(VALUES);
    expect(bodies).toHaveLength(3);
    expect(valuesOf(await client.getMany(KEYS, { revision: 1 }))).toEqual(VALUES);
    expect(bodies).toHaveLength(6);
  });

  test("keeps duplicates, bytes and the relative keys of a namespace", async () => {
    const { client } = await start();
    const inner = client.namespace("é/");
    await inner.set("a", Uint8Array.of(255));
    const items = await inner.getMany(Array(100).fill(["a", "k0"]).flat());
    const item = await inner.get("a");
    expect(items).toEqual(Array(100).fill([item, null]).flat());
  });

  test("finds no key in an empty store", async () => {
    const { client } = createClientFor(A);
    expect(await client.getMany(KEYS)).toEqual(KEYS.map(() => null));
  });

  test.each([0, 1])("fails over to a node without the line after %d requests", async (count) => {
    const { client, linesSent, network, serve } = await start();
    network.script(A, ...Array(count).fill(serve()), "refused");
    network.script(B, serve(asUnknownLine));
    expect(valuesOf(await client.getMany(KEYS))).toEqual(VALUES);
    expect(linesSent()).toBe(count === 0 ? 1 : 3);
  });

  test("works behind a proxy that refuses batches, and remembers that", async () => {
    const { client, network, serve } = await start();
    let refusals = 0;
    network.script(A, (request) => {
      if (!request.url.includes("/v1/batch")) return serve()(request);
      refusals++;
      return fakeResponse(403, "denied", { "content-type": "text/html" });
    });
    const keys = KEYS.slice(-130);
    expect(valuesOf(await client.getMany(keys))).toEqual(VALUES.slice(-130));
    await client.getMany(keys);
    expect(refusals).toBe(1);
  });

  test("sends no batch with batching: false", async () => {
    const { network } = await start();
    const { surroundings } = network;
    const client = createClient({ endpoints: [A], surroundings, batching: false });
    expect(valuesOf(await client.getMany(KEYS.slice(-130)))).toEqual(VALUES.slice(-130));
    expect(network.requests.join()).not.toContain("/v1/batch");
  });

  test("splits long keys among requests", async () => {
    const { bodies, client } = await start();
    const keys = KEYS.slice(0, 600).map((key) => key.padEnd(250, "x"));
    await client.set(keys[599], 1);
    expect(valuesOf(await client.getMany(keys))).toEqual([...Array(599).fill(null), 1]);
    expect(Math.max(...bodies.map(({ length }) => length))).toBeLessThan(BATCH_LENGTH_MAX + 100);
  });

  test.each([
    [5, 1_000_000, 0],
    [300, 5_000, 3],
    [400, 10_000, 5],
    [300, 20_000, 1],
  ])("reads %d values of %d bytes with %d lines", async (count, length, lines) => {
    const { client, linesSent } = await start();
    await client.set("large", "x".repeat(length));
    const items = await client.getMany(Array(count).fill("large"));
    expect(items.map(({ value }) => value.length)).toEqual(Array(count).fill(length));
    expect(linesSent()).toBe(lines);
  });

  test("rejects a response with other keys", async () => {
    const { client, network, serve } = await start();
    const withOtherKey = serve((body) => body.replace('"k1"', '"k0"'));
    for (const endpoint of [A, B]) network.script(endpoint, withOtherKey);
    const read = network.settle(client.getMany(KEYS));
    await expect(read).rejects.toMatchObject({ code: "unexpected_answer" });
  });
});
