import { describe, expect, test } from "bun:test";
import { Value } from "@sinclair/typebox/value";
import { HistoryAnswer } from "../../../../src/api/rest/keys/history-schemas";
import { CompactAnswer } from "../../../../src/api/rest/schemas";
import { invalidRequest, testApi } from "../test-api";

/** `k` is set at revisions 1 and 2, deleted at 3 and set at 5; `other` is set at 4. */
async function filled() {
  const world = testApi();
  const { send } = world;
  const headers = { "Content-Type": "text/plain" };
  await send("PUT", "/v1/kv/k", { body: "one", headers });
  await send("PUT", "/v1/kv/k", { body: "two", headers });
  await send("DELETE", "/v1/kv/k");
  await send("PUT", "/v1/kv/other", { body: "" });
  await send("PUT", "/v1/kv/k", { body: "three", headers });
  return world;
}
const compactedAt = (compacted_revision: number) => ({
  status: 410,
  code: "compacted",
  outcome: null,
  compacted_revision,
});

describe("a read at a revision", () => {
  test("returns the old version of a key, or 404 if it did not exist", async () => {
    const { send } = await filled();
    const second = await send("GET", "/v1/kv/k?revision=2");
    expect(second.json()).toMatchObject({ value: "two", mod_revision: 2, version: 2 });
    expect([second.headers.get("etag"), second.headers.get("x-balsa-revision")]).toEqual([
      '"2"',
      "2",
    ]);
    expect((await send("GET", "/get/k?revision=1")).json()).toMatchObject({ value: "one" });
    expect((await send("GET", "/v1/kv/k?revision=4")).json()).toMatchObject({
      code: "key_not_found",
    });
  });
  test("lists the keys that existed then", async () => {
    const { send } = await filled();
    const { items } = (await send("GET", "/v1/kv?revision=4")).json() as { items: object[] };
    expect(items).toEqual([expect.objectContaining({ key: "other" })]);
  });
  test("is rejected for a compacted or future revision", async () => {
    const { send } = await filled();
    await send("POST", "/v1/compact", { body: '{"revision":4}' });
    for (const path of ["/v1/kv/k", "/v1/kv"]) {
      expect((await send("GET", `${path}?revision=3`)).json()).toMatchObject(compactedAt(4));
      const future = invalidRequest("there is no revision 6 yet; the newest is 5", null);
      expect((await send("GET", `${path}?revision=6`)).json()).toEqual(future);
      expect((await send("GET", `${path}?revision=4`)).status).not.toBe(410);
      const zero = invalidRequest("revision must be an integer, 1 or more", null);
      expect((await send("GET", `${path}?revision=0`)).json()).toEqual(zero);
      expect((await send("GET", `${path}?revision=9007199254740992`)).json()).toEqual(zero);
    }
  });
});

describe("the pages of a list", () => {
  interface Page {
    readonly items: readonly { readonly key: string }[];
    readonly next_cursor: string;
    readonly revision: number;
  }
  const isOf = ({ items, revision }: Page) => [items.map(({ key }) => key).join(), revision];
  async function begun(options = {}) {
    const { send } = testApi(options);
    for (const key of ["a", "b", "c"]) await send("PUT", `/v1/kv/${key}`, { body: "" });
    const list = async (query: string) =>
      (await send("GET", `/v1/kv?limit=1${query}`)).json() as Page;
    return { send, list };
  }

  test("use one revision despite concurrent writes", async () => {
    const { send, list } = await begun();
    const first = await list("");
    await send("DELETE", "/v1/kv/b");
    const second = await list(`&cursor=${first.next_cursor}`);
    await send("PUT", "/v1/kv/bb", { body: "" });
    const third = await list(`&cursor=${second.next_cursor}`);
    expect([first, second, third].map(isOf)).toEqual([
      ["a", 3],
      ["b", 3],
      ["c", 3],
    ]);
    expect(third.next_cursor).toBeNull();
  });
  test("continue at the current revision after a compaction", async () => {
    const { send, list } = await begun();
    const { next_cursor: cursor } = await list("");
    await send("DELETE", "/v1/kv/b");
    await send("POST", "/v1/compact", { body: '{"revision":4}' });
    expect(isOf(await list(`&cursor=${cursor}`))).toEqual(["c", 4]);
    const strict = await send("GET", `/v1/kv?cursor=${cursor}&revision=3`);
    expect(strict.json()).toMatchObject(compactedAt(4));
  });
  test("accept old-format cursors, and use that format without history", async () => {
    const { send, list } = await begun();
    const old = Buffer.from("1a").toString("base64url");
    expect((await (await begun({ held: "all" })).list("")).next_cursor).toBe(old);
    await send("DELETE", "/v1/kv/b");
    expect(isOf(await list(`&cursor=${old}`))).toEqual(["c", 4]);
  });
});

describe("the history of a key", () => {
  test("lists the changes newest first, with pagination", async () => {
    const { send } = await filled();
    const page = async (query: string) => {
      const response = (await send("GET", `/v1/history?key=k&limit=2${query}`)).json();
      expect([...Value.Errors(HistoryAnswer, response)]).toEqual([]);
      for (const item of response.items) {
        expect(item.time).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/);
        delete item.time;
      }
      return response;
    };
    expect(await page("")).toEqual({
      items: [
        { type: "set", key: "k", value: "three", create_revision: 5, mod_revision: 5, version: 1 },
        { type: "delete", key: "k", mod_revision: 3 },
      ],
      next_before: 3,
      revision: 5,
    });
    expect(await page("&before=3")).toMatchObject({
      items: [
        { value: "two", mod_revision: 2 },
        { value: "one", mod_revision: 1 },
      ],
      next_before: null,
    });
  });
  test("is empty for a key that never existed", async () => {
    const { send } = await filled();
    expect((await send("GET", "/v1/history?key=none")).json()).toMatchObject({ items: [] });
  });
  test("starts with the version that was current at the compacted revision", async () => {
    const { send } = await filled();
    await send("POST", "/v1/compact", { body: '{"revision":2}' });
    const { items } = (await send("GET", "/v1/history?key=k")).json() as { items: object[] };
    expect(items).toMatchObject([{ mod_revision: 5 }, { mod_revision: 3 }, { mod_revision: 2 }]);
  });
});

describe("compaction", () => {
  test("returns the oldest remaining revision", async () => {
    const { send, node } = await filled();
    const response = (await send("POST", "/v1/compact", { body: '{"revision":4}' })).json();
    expect([...Value.Errors(CompactAnswer, response)]).toEqual([]);
    expect(response).toEqual({ compacted_revision: 4, revision: 5, ...node.position(6) });
  });
  test("is rejected for a compacted, future or invalid revision", async () => {
    const { send } = await filled();
    const compact = async (body: string) => (await send("POST", "/v1/compact", { body })).json();
    await compact('{"revision":4}');
    expect(await compact('{"revision":3}')).toMatchObject({
      ...compactedAt(4),
      outcome: "not_applied",
    });
    expect(await compact('{"revision":6}')).toMatchObject({ status: 400, code: "invalid_request" });
    expect(await compact('{"revision":0}')).toMatchObject({ status: 400, code: "invalid_request" });
    expect(await compact("{}")).toMatchObject({ status: 400, code: "invalid_request" });
  });
});
