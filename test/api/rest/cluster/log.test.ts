/** What the log says about each entry, its filters, and who may read it. */
import { describe, expect, test } from "bun:test";
import { Value } from "@sinclair/typebox/value";
import { LogAnswer } from "../../../../src/api/rest/cluster/log-schemas";
import { describeEntry } from "../../../../src/client/overview/log-entries";
import { LOG_SEARCH_ITEMS_MAX, LOG_SUMMARY_ITEMS_MAX } from "../../../../src/model/limits";
import { testEtcd } from "../../etcd/test-calls";
import { bearer, guardedApi } from "../accounts/accounts";
import { testApi } from "../test-api";

function logApi({ node, send } = testApi(), reader = {}) {
  const page = async (query: string) => {
    const json = (await send("GET", `/v1/log?${query}`, reader)).json();
    expect([...Value.Errors(LogAnswer, json)]).toEqual([]);
    return json;
  };
  const txn = async (body: object, caller = reader) =>
    (await send("POST", "/v1/txn", { ...caller, body: JSON.stringify(body) })).json();
  return {
    ...{ node, send, page, txn },
    run: (operations: readonly object[], caller = reader) => txn({ then: operations }, caller),
    last: async (query = "") => (await page(`reverse=true&limit=1&${query}`)).items[0],
    indexes: async (query: string) => (await page(query)).items.map(({ index }) => index),
  };
}

const set = (key: string) => ({ set: key, value: 1 });
const numbered = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${prefix}${`${at}`.padStart(4, "0")}`);

describe("an entry of the log", () => {
  test("has its operations, changes, revision and time", async () => {
    const { last, node, run } = logApi();
    await run([set("old")]);
    const startMs = Date.parse((await last()).time);
    node.run(5_000);
    const { revision } = await run([{ increment: "n", by: 2 }, { delete: "old" }, { get: "x" }]);
    const item = await last();
    expect(item).toMatchObject({ command: "TXN", revision, change_count: 2, operation_count: 3 });
    expect(item.changes).toEqual([
      { type: "set", key: "n" },
      { type: "delete", key: "old" },
    ]);
    expect(describeEntry(item)).toBe("increment n by 2, delete old, get x");
    expect(Date.parse(item.time) - startMs).toBeWithin(5_000, 6_001);
  });

  test("names the branches that ran, also nested ones", async () => {
    const { indexes, last, txn } = logApi();
    const nested = (exists: boolean, key: string) => ({
      if: [{ key: "b", exists }],
      then: [set(`${key}1`)],
      else: [set(`${key}0`)],
    });
    const { index } = await txn({
      if: [{ key: "a", exists: true }],
      then: [nested(false, "x")],
      else: [nested(false, "y"), nested(true, "z")],
    });
    const item = await last();
    expect(item.branches).toEqual(["else", "else.then", "else.else"]);
    const ran = item.operations.filter(({ op, ran }) => op === "set" && ran);
    expect(ran.map(({ key }) => key)).toEqual(["y1", "z0"]);
    expect(describeEntry(item)).toContain("else.then (not run): set z1; else.else: set z0");
    expect([await indexes("key=z0"), await indexes("key=z1")]).toEqual([[index], []]);
  });

  test("lists the keys of a move, a range delete, a revocation and an expiry", async () => {
    const { last, node, run, send } = logApi();
    await run([set("q/1"), set("q/2")]);
    await run([{ move: "q/", to: "r/", limit: 1 }]);
    expect(describeEntry(await last("key=r/1"))).toBe(
      "move prefix q/ to r/; deleted q/1; wrote r/1",
    );
    await run([{ delete_prefix: "q/" }]);
    expect(describeEntry(await last("key=q/2"))).toBe("delete prefix q/; deleted q/2");
    expect(await last("key=q/3")).toBeUndefined();

    await node.grant(1_000, 7);
    await node.grant(60_000, 8);
    await run([
      { ...set("a"), lease: "7" },
      { ...set("b"), lease: "8" },
      { ...set("c"), ttl: "1s" },
    ]);
    await send("DELETE", "/v1/leases/8");
    node.run(3_000);
    expect(describeEntry(await last("key=a"))).toBe("expire lease 7; deleted a");
    expect(describeEntry(await last("key=b"))).toBe("revoke lease 8; deleted b");
    expect(describeEntry(await last("key=c"))).toBe("expire c");
  });

  test("describes the writes of etcd's API", async () => {
    const { last, node } = logApi();
    const { call } = testEtcd({ node });
    const [a, b, c] = ["a", "b", "c"].map((text) => new TextEncoder().encode(text));
    await call("/etcdserverpb.KV/Put", { key: b, value: a, prev_kv: true });
    expect((await last("key=b")).changes).toEqual([{ type: "set", key: "b" }]);
    await call("/etcdserverpb.KV/DeleteRange", { key: a, range_end: c });
    expect(describeEntry(await last("key=b"))).toBe("delete a up to c; deleted b");
  });

  test("gives the reason for a refusal, and no revision", async () => {
    const { last, run } = logApi();
    await run([{ set: "text", value: "x" }]);
    await run([{ increment: "text" }]);
    const item = await last();
    expect(item).toMatchObject({ reason: "refused", detail: "not an integer", changes: [] });
    expect([item.revision, item.operations[0].ran]).toEqual([undefined, false]);
  });

  test("is summarized if it is large, and the summary includes the key of a search", async () => {
    const { last, run } = logApi();
    await run(numbered("k/", 100).map(set));
    const written = await last("key=k/0077");
    expect(written.operations).toHaveLength(LOG_SUMMARY_ITEMS_MAX);
    expect(describeEntry(written)).toEndWith("set k/0077; 80 more operations");
    await run([{ delete_prefix: "k/" }]);
    const deleted = await last("key=k/0077");
    expect(deleted.changes).toHaveLength(LOG_SUMMARY_ITEMS_MAX);
    expect(describeEntry(deleted)).toMatch(/deleted k\/0077, .*; 100 keys in all$/);
  });

  test("lists fewer changes if the keys are long", async () => {
    const { last, run } = logApi();
    await run(numbered("k".repeat(4_092), 6).map(set));
    expect((await last()).changes).toHaveLength(4);
  });

  test("keeps its count of changes when the history is compacted", async () => {
    const { last, node, page, run, send } = logApi();
    await node.grant(60_000, 7);
    await run([set("d/1"), { ...set("leased"), lease: "7" }]);
    await run([{ delete_prefix: "d/" }]);
    await node.revoke(7);
    await run([set("other")]);
    const { revision } = await run([set("other")]);
    await send("POST", "/v1/compact", { body: JSON.stringify({ revision }) });
    expect(describeEntry(await last("key=d/1"))).toBe(
      "delete prefix d/; changed 1 key, no longer in the history",
    );
    expect(await page("key=leased")).toMatchObject({ items: [{ command: "TXN" }], unchecked: 1 });
  });

  test("has no result after a restart from a snapshot, but keeps its keys and time", async () => {
    const before = logApi();
    before.node.run(5_000);
    const { revision } = await before.txn({ if: [{ key: "a", exists: false }], then: [set("a")] });
    const { time } = await before.last();
    await before.send("POST", "/v1/snapshot");
    const { last, page } = logApi(testApi({ node: before.node.restart() }));
    const item = await last("key=a");
    expect(item).toMatchObject({ took_effect: null, time });
    expect([item.revision, item.branches, item.changes]).toEqual([undefined, undefined, undefined]);
    expect(describeEntry(item)).toBe("check a; then: set a");
    expect(await page(`revision=${revision}`)).toMatchObject({ items: [], unchecked: item.index });
  });
});

describe("a search of the log", () => {
  test("finds the entry of a revision among entries that created none", async () => {
    const { indexes, run } = logApi();
    for (const key of ["a", "b", "c"]) {
      const { index, revision } = await run([set(key)]);
      await run([{ delete: "absent" }]);
      expect(await indexes(`revision=${revision}`)).toEqual([index]);
      expect(await indexes(`revision=${revision}&reverse=true`)).toEqual([index]);
      expect(await indexes(`revision=${revision + 1}`)).toEqual([]);
    }
  });

  test("returns the same entries in both directions, also on small pages", async () => {
    const { page, run } = logApi(testApi({ limits: { readPageBytes: 600 } }));
    const wanted: number[] = [];
    for (let at = 0; at < 24; at++) {
      const value = "x".repeat(at % 5 === 0 ? 700 : 10);
      const { index } = await run([{ set: `${at % 3 ? "in" : "out"}/${at}`, value }]);
      if (at % 3) wanted.push(index);
    }
    for (const reverse of [false, true]) {
      const found: number[] = [];
      for (let from = reverse ? wanted.at(-1) : 1; from >= 1 && from <= wanted.at(-1);) {
        const next = await page(`prefix=in/&limit=3&reverse=${reverse}&from=${from}`);
        found.push(...next.items.map(({ index }) => index));
        from = next.next_from;
      }
      expect(found).toEqual(reverse ? wanted.toReversed() : wanted);
    }
  });

  test("examines a bounded number of operations per request", async () => {
    const { page, run } = logApi();
    const { index } = await run([set("wanted")]);
    for (let at = 0; at < LOG_SEARCH_ITEMS_MAX / 128; at++) await run(numbered("k", 128).map(set));
    expect(await page("key=wanted&reverse=true")).toMatchObject({ items: [], next_from: index });
    expect((await page(`key=wanted&reverse=true&from=${index}`)).items).toHaveLength(1);
  });
});

describe("with authentication, the log", () => {
  const everything = { read: [""], write: [""] };

  test("names the account, also a removed one, and finds its entries", async () => {
    const { add, admin, ...api } = await guardedApi();
    const { indexes, last, node, page, run, send } = logApi(api, admin);
    const name = "ann & <b>\n";
    const first = await run([set("a")], await add({ name, ...everything }));
    await run([set("b")]);
    await send("DELETE", `/v1/auth/accounts/${encodeURIComponent(name)}`, admin);
    const filter = `account=${encodeURIComponent(name)}`;
    expect((await last("key=a")).account).toBe(name);
    expect([await indexes(filter), await indexes(`${filter}&key=b`)]).toEqual([[first.index], []]);
    expect(JSON.stringify(await page(""))).not.toMatch(/[\w+/-]{32}/);

    await send("POST", "/v1/snapshot", admin);
    const restarted = logApi(testApi({ node: node.restart() }), admin);
    const { account, account_id } = await restarted.last("key=a");
    expect([account, account_id]).toEqual([undefined, 2]);
    expect(await restarted.page(filter)).toMatchObject({ items: [], unchecked: 1 });
  });

  test("refuses callers that may not read every key, whatever a filter would find", async () => {
    const { add, admin, send } = await guardedApi();
    await send("PUT", "/v1/kv/secret/a", { ...admin, body: "1" });
    const callers = [
      [await add({ name: "operator", read: ["own/"], cluster: "operate" }), 403],
      [await add({ name: "reader", read: [""] }), 403],
      [bearer("wrong"), 401],
    ] as const;
    const queries = ["", "prefix=own/", "key=secret/a", "key=secret/b", "account=x", "revision=1"];
    for (const [caller, status] of callers) {
      const responses = await Promise.all(queries.map((q) => send("GET", `/v1/log?${q}`, caller)));
      expect(responses[0].status).toBe(status);
      expect(new Set(responses.map(({ text }) => text)).size).toBe(1);
    }
  });
});
