import { describe, expect, test } from "bun:test";
import { HasTransform, Value } from "@sinclair/typebox/value";
import {
  ListQuery,
  ReadQuery,
  SetQuery,
  TimeoutQuery,
} from "../../../../src/api/rest/request-schemas";
import { KeyValueAnswer, ListAnswer } from "../../../../src/api/rest/schemas";
import { textToKey } from "../../../../src/model/key";
import { CHUNK_LENGTH } from "../../../../src/model/limits";
import { invalidRequest, type Send, testApi } from "../test-api";
import type { TestNode } from "../test-node";

describe("a get", () => {
  test("returns the key with its revisions, and an ETag under /v1", async () => {
    const { send } = testApi();
    await send("PUT", "/v1/kv/k", { body: "1", headers: { "Content-Type": "text/plain" } });
    const facts = { create_revision: 1, mod_revision: 1, version: 1 };
    const seed = await send("GET", "/get/k");
    expect(seed.json()).toEqual({ key: "k", value: "1", ...facts });
    expect(Value.Check(KeyValueAnswer, seed.json())).toBe(true);
    expect(seed.headers.get("etag")).toBeNull();
    const full = await send("GET", "/v1/kv/k");
    expect(full.text).toBe(seed.text);
    expect(full.headers.get("etag")).toBe('"1"');
    expect(full.headers.get("cache-control")).toBe("no-store");
  });
  test("with HEAD returns the same headers without a body", async () => {
    const { send } = testApi();
    await send("PUT", "/v1/kv/k", { body: "1" });
    const head = await send("HEAD", "/v1/kv/k");
    expect([head.status, head.headers.get("etag"), head.text]).toEqual([200, '"1"', ""]);
    expect((await send("HEAD", "/v1/kv/none")).status).toBe(404);
  });
  const held = ["*", '"1"', 'W/"1"', '"7", "1"', '"a,b" , W/"1"'];
  const changed = ['"2"', 'W/"2"', '"7", "8"', "1", "", '"11"'];
  for (const tags of [...held, ...changed]) {
    const status = held.includes(tags) ? 304 : 200;
    test(`with If-None-Match: ${tags} responds with ${status}`, async () => {
      const { send } = testApi();
      await send("PUT", "/v1/kv/k", { body: "1" });
      const headers = { "If-None-Match": tags };
      for (const method of ["GET", "HEAD"]) {
        const response = await send(method, "/v1/kv/k", { headers });
        expect([response.status, response.headers.get("etag")]).toEqual([status, '"1"']);
        expect(response.text === "").toBe(status === 304 || method === "HEAD");
      }
      expect((await send("GET", "/v1/kv/none", { headers })).status).toBe(404);
    });
  }
  test("of an absent key responds with 404", async () => {
    const { send } = testApi();
    for (const path of ["/get/a%22b", "/v1/kv/a%22b"]) {
      expect((await send("GET", path)).json()).toEqual({
        type: "urn:balsa:problem:key_not_found",
        title: "No such key",
        status: 404,
        detail: 'there is no key "a\\"b"',
        code: "key_not_found",
        retryable: false,
        outcome: null,
        key: 'a"b',
      });
    }
  });
});

describe("consistency", () => {
  test("defaults to linearizable, which reports no staleness", async () => {
    const { send, node } = testApi();
    await send("PUT", "/v1/kv/k", { body: "1" });
    for (const path of ["/get/k", "/v1/kv/k", "/v1/kv", "/get/k?consistency=linearizable"]) {
      expect((await send("GET", path)).headers.get("x-balsa-staleness-ms")).toBeNull();
    }
    expect(new Set(node.reads.map(({ consistency }) => consistency))).toEqual(
      new Set(["linearizable" as const]),
    );
  });
  test("stale reports the staleness, also for absent keys", async () => {
    const { send, node } = testApi({ nodes: 3 });
    await send("PUT", "/v1/kv/k", { body: "1" });
    node.run(300);
    const paths = ["/get/k", "/v1/kv/k", "/v1/kv", "/get/none"].map(
      (p) => `${p}?consistency=stale`,
    );
    const labelsOf = async (api: Send) => {
      const responses = await Promise.all(paths.map((path) => api("GET", path)));
      return [...new Set(responses.map(({ headers }) => headers.get("x-balsa-staleness-ms")))];
    };
    const [age] = await labelsOf(send);
    expect(age).toMatch(/^\d+$/);
    node.cluster.network.partition([[1], [2, 3]]);
    node.run(70);
    expect(await labelsOf(send)).toEqual([`${Number(age) + 70}`]);
    node.simulated.kill();
    node.simulated.boot();
    expect(await labelsOf(testApi({ node: node.peer(1) }).send)).toEqual(["unknown"]);
    expect(await labelsOf(testApi().send)).toEqual([expect.stringMatching(/^\d+$/)]);
    expect(node.reads.every(({ consistency }) => consistency === "stale")).toBe(true);
  });
  test("with an unknown value is rejected", async () => {
    const { send } = testApi();
    const response = await send("GET", "/get/k?consistency=eventual");
    expect(response.json()).toEqual(
      invalidRequest("consistency must be linearizable or stale", null),
    );
  });
});

interface Page {
  readonly items: readonly { readonly key: string }[];
  readonly next_cursor: string | null;
  readonly revision: number;
}
async function page(send: Send, query: string): Promise<Page> {
  const listed = (await send("GET", `/v1/kv?${query}`)).json();
  expect([...Value.Errors(ListAnswer, listed)]).toEqual([]);
  return Value.Decode(ListAnswer, listed);
}
/** Lists all keys page by page, and returns them with the page sizes. */
async function walk(send: Send, query: string) {
  const keys: string[] = [];
  const lengths: number[] = [];
  let cursor: string | null = "";
  while (cursor !== null) {
    const next: Page = await page(send, cursor === "" ? query : `${query}&cursor=${cursor}`);
    keys.push(...next.items.map(({ key }) => key));
    lengths.push(next.items.length);
    cursor = next.next_cursor;
  }
  return { keys, lengths };
}
const fill = (node: TestNode, keys: readonly string[], size = 1) =>
  node.put(keys.map((key) => [textToKey(key), "v".repeat(size)]));
const numbered = (count: number) => Array.from({ length: count }, (_, at) => `k${1e6 + at}`);

describe("a list", () => {
  test("is empty for an empty store", async () => {
    const { send } = testApi();
    expect(await page(send, "")).toEqual({ items: [], next_cursor: null, revision: 0 });
  });
  test("is sorted by UTF-8 bytes, not by UTF-16 code units", async () => {
    const { send, node } = testApi();
    const ordered = ["a", "a/b", "é", "\uffee", "🌲"];
    await fill(node, ordered.toReversed());
    expect((await walk(send, "limit=2")).keys).toEqual(ordered);
  });
  test("contains only keys with the prefix, on every page", async () => {
    const { send, node } = testApi();
    await fill(node, ["a", "a%/1", "a%/2", "a%/3", "b"]);
    expect(await walk(send, "prefix=a%25%2F&limit=2")).toEqual({
      keys: ["a%/1", "a%/2", "a%/3"],
      lengths: [2, 1],
    });
  });
  test("has 1,000 items per page by default and at most", async () => {
    const { send, node } = testApi();
    await fill(node, numbered(2_001));
    const { keys, lengths } = await walk(send, "");
    expect(keys).toEqual(numbered(2_001));
    expect(lengths).toEqual([1_000, 1_000, 1]);
  });
  test("has no next cursor if the last page is exactly full", async () => {
    const { send, node } = testApi();
    await fill(node, numbered(4));
    expect((await walk(send, "limit=2")).lengths).toEqual([2, 2]);
  });
  test("has at most 4 MiB per page", async () => {
    const { send, node } = testApi();
    await fill(node, numbered(6), 1024 * 1024 - 100);
    expect((await walk(send, "")).lengths).toEqual([4, 2]);
  });
  test("with keys_only omits the values", async () => {
    const { send, node } = testApi();
    await fill(node, ["k"]);
    const facts = { create_revision: 1, mod_revision: 1, version: 1 };
    const keysOnly = await page(send, "keys_only=true");
    expect(keysOnly.items).toEqual([{ key: "k", ...facts }]);
    const whole: unknown = (await page(send, "keys_only=false")).items;
    expect(whole).toEqual([{ key: "k", value: "v", ...facts }]);
  });

  const CURSOR = "the cursor is not a next_cursor for this prefix";
  const LIMIT = "limit must be an integer from 1 to 1000";
  const cursorOf = (text: string | number[]) => Buffer.from(text as string).toString("base64url");
  const refused: readonly (readonly [query: string, detail: string])[] = [
    ...["0", "1001", "-1", "1.5", "x", "", "1e2", "0x1", "%2B1", "+1", "%201", "1.0", "01"].map(
      (n) => [`limit=${n}`, LIMIT] as const,
    ),
    ["keys_only=1", "keys_only must be true or false"],
    ["keys_only=", "keys_only must be true or false"],
    ["cursor=", CURSOR],
    ["cursor=!!", CURSOR],
    [`cursor=${cursorOf("1")}`, CURSOR],
    [`cursor=${cursorOf("2key")}`, CURSOR],
    [`cursor=${cursorOf("1key")}=`, CURSOR],
    [`prefix=other&cursor=${cursorOf("1key")}`, CURSOR],
    ["prefix=%ff", "the query has an escape that is not UTF-8: %ff"],
    ["order=desc", "query order: unexpected property"],
    ["__proto__=1", "query __proto__: unexpected property"],
    ["limit=1&limit=1", "the query has limit twice"],
    ["limit=1&%6cimit=1", "the query has limit twice"],
    ["=1", "a query parameter has no name"],
  ];
  for (const [query, detail] of refused) {
    test(`?${query.slice(0, 30)} is refused`, async () => {
      const { send, node } = testApi();
      const response = await send("GET", `/v1/kv?${query}`);
      expect(response.json()).toEqual(invalidRequest(detail, null));
      expect(node.reads).toEqual([]);
    });
  }
});

describe("a large response", () => {
  const text = "text/plain";
  const reads = ["/get/k1", "/v1/kv/k1", "/v1/kv", "/v1/kv?keys_only=true", "/v1/kv?limit=1"]
    .concat("/v1/history?key=k1")
    .map((path) => ["GET", path, undefined] as const);
  const txn = ["POST", "/v1/txn", '{"then":[{"list":""},{"get":"k1"}]}'] as const;

  /** Every response counts as large, and a single one exhausts the memory budget. */
  const tight = { limits: { smallBytesMax: 0, largeBytesMax: 1 } };

  test("has the same format as a small one, and frees its memory when sent", async () => {
    const roomy = testApi({ limits: { smallBytesMax: 2 ** 30 } });
    const { send } = testApi(tight);
    for (let at = 0; at < 5; at++) {
      const requestInit = { body: `"é${at}`.repeat(50_000), headers: { "Content-Type": text } };
      for (const api of [send, roomy.send]) await api("PUT", `/v1/kv/k${at}`, requestInit);
    }
    for (const [method, path, body] of [...reads, txn]) {
      const small = await roomy.send(method, path, { ...(body && { body }) });
      const large = await send(method, path, { ...(body && { body }) });
      expect(large.text).toBe(small.text);
      expect([...large.headers]).toEqual([...small.headers]);
      expect([path, (await send("GET", "/get/k1")).status]).toEqual([path, 200]);
    }
  });

  test("frees its memory for a raw value, and when the client disconnects", async () => {
    const { api, send } = testApi(tight);
    await send("PUT", "/v1/kv/k", { body: "v", headers: { "Content-Type": text } });
    const raw = await send("GET", "/v1/kv/k", { headers: { accept: "application/octet-stream" } });
    expect(raw.text).toBe("v");
    const unread = await api.handle(new Request("http://localhost/v1/kv"));
    expect(unread.status).toBe(200);
    expect((await send("GET", "/get/k?timeout=50ms")).status).toBe(429);
    await unread.body?.cancel();
    expect((await send("GET", "/get/k")).status).toBe(200);
  });

  test("yields to the event loop between chunks", async () => {
    const { send } = testApi();
    const body = "x".repeat(CHUNK_LENGTH);
    for (let at = 0; at < 10; at++) await send("PUT", `/v1/kv/k${at}`, { body });
    let turns = 0;
    let isOver = false;
    const turn = () => {
      turns++;
      if (!isOver) setImmediate(turn);
    };
    setImmediate(turn);
    // Two concurrent responses alternate turns.
    await Promise.all([send("GET", "/v1/kv"), send("GET", "/v1/kv")]);
    isOver = true;
    expect(turns).toBeGreaterThanOrEqual(2 * 10);
  });
});

test("the query schemas of single-key routes avoid Elysia's slow decoding", () => {
  for (const query of [ReadQuery, SetQuery, TimeoutQuery]) {
    expect(HasTransform(query, [])).toBe(false);
  }
  expect(HasTransform(ListQuery, [])).toBe(true);
});
