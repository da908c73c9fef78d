/** etcd's KV service. The expected revisions and messages are those of etcd itself. */
import { describe, expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { bytes, kvText, kvTexts, testEtcd } from "./test-calls";

/** Sets `a` at revisions 2 and 5, `b` at 3, and `c` at 4. */
async function filled() {
  const world = testEtcd();
  await world.put("a", "1");
  await world.put("b", "3");
  await world.put("c", "2");
  await world.put("a", "4");
  return world;
}

describe("a range", () => {
  test("of an empty store is at revision 1, and the first write is at 2", async () => {
    const { put, range } = testEtcd();
    expect((await range("a")).header).toMatchObject({ revision: 1, member_id: 1n, raft_term: 1 });
    expect((await put("a")).header?.revision).toBe(2);
    expect(kvTexts((await range("a")).kvs)).toEqual(["a= c2 m2 v1"]);
  });

  test("reads one key, a bounded range, an open-ended range or all keys", async () => {
    const { range } = await filled();
    const keys = async (key: string, end: string) =>
      (await range(key, end)).kvs?.map((kv) => kvText(kv)[0]).join("");
    expect(await keys("b", "")).toBe("b");
    expect(await keys("a", "c")).toBe("ab");
    expect(await keys("b", "\0")).toBe("bc");
    expect(await keys("\0", "\0")).toBe("abc");
    expect(await keys("c", "a")).toBe("");
    expect(await keys("b", "b")).toBe("");
  });

  test("counts all keys regardless of the limit and filters", async () => {
    const { range } = await filled();
    expect(await range("a", "\0", { limit: 2 })).toMatchObject({ count: 3, more: true });
    expect(await range("a", "\0", { limit: 3 })).toMatchObject({ count: 3, more: false });
    const counted = await range("a", "\0", { count_only: true });
    expect([counted.count, counted.kvs]).toEqual([3, undefined]);
    const late = await range("a", "\0", { min_mod_revision: 4, limit: 1 });
    expect([late.count, late.more, kvTexts(late.kvs)]).toEqual([3, true, ["a=4 c2 m5 v2"]]);
    const early = await range("a", "\0", { max_create_revision: 3, min_create_revision: 3 });
    expect(kvTexts(early.kvs)).toEqual(["b=3 c3 m3 v1"]);
  });

  test("is sorted by any field, with ties in key order, before the limit applies", async () => {
    const { put, range } = await filled();
    await put("d", "2");
    const order = async (
      ...[sort_target, sort_order]: ["MOD" | "VALUE" | "KEY" | "VERSION", "NONE" | "DESCEND"]
    ) =>
      (await range("a", "\0", { sort_target, sort_order, limit: 3 })).kvs
        ?.map((kv) => kvText(kv)[0])
        .join("");
    expect(await order("MOD", "NONE")).toBe("bca");
    expect(await order("MOD", "DESCEND")).toBe("dac");
    expect(await order("VALUE", "NONE")).toBe("cdb");
    expect(await order("KEY", "DESCEND")).toBe("dcb");
    expect(await order("VERSION", "NONE")).toBe("bcd");
  });

  test("at an old revision has the current revision in its header", async () => {
    const { call, range, refusal } = await filled();
    const past = await range("a", "\0", { revision: 3 });
    expect([past.header?.revision, kvTexts(past.kvs)]).toEqual([
      5,
      ["a=1 c2 m2 v1", "b=3 c3 m3 v1"],
    ]);
    expect((await range("a", "\0", { revision: 1 })).count).toBe(0);
    const at = (revision: number) =>
      refusal("/etcdserverpb.KV/Range", { key: bytes("a"), revision });
    expect(await at(6)).toBe("11 etcdserver: mvcc: required revision is a future revision");
    await call("/etcdserverpb.KV/Compact", { revision: 4 });
    expect(await at(3)).toBe("11 etcdserver: mvcc: required revision has been compacted");
    expect(await at(4)).toBe("none");
  });

  test("with keys_only omits only the values", async () => {
    const { range } = await filled();
    expect(kvTexts((await range("a", "b", { keys_only: true })).kvs)).toEqual(["a= c2 m5 v2"]);
  });

  test("needs a key, and a leader unless it is serializable", async () => {
    const { node, range, refusal } = await filled();
    expect(await refusal("/etcdserverpb.KV/Range", {})).toBe("3 etcdserver: key is not provided");
    await range("a", "", { serializable: true });
    await range("a");
    expect(node.reads.slice(-2)).toMatchObject([
      { consistency: "stale" },
      { consistency: "linearizable" },
    ]);
  });
});

describe("a put", () => {
  test("stores bytes unchanged, and UTF-8 as text", async () => {
    const { node, put, range } = testEtcd();
    for (const value of ["plain", "\xff\0", "\xc3\xa4", "\xef\xbb\xbfmark", ""]) {
      await put("k", value);
      expect(kvText((await range("k")).kvs?.[0])).toStartWith(`k=${value} `);
    }
    await put("k", "\xc3\xa4");
    expect(node.items.get(textToKey("k"))?.value).toEqual({ kind: "text", text: "ä" });
  });

  test("supports prev_kv, ignore_value and ignore_lease", async () => {
    const { call, put, range, refusal } = testEtcd();
    const { ID } = await call("/etcdserverpb.Lease/LeaseGrant", { TTL: 60 });
    expect((await put("k", "1", { lease: ID, prev_kv: true })).prev_kv).toBeNull();
    expect(kvText((await put("k", "2", { ignore_lease: true, prev_kv: true })).prev_kv)).toBe(
      "k=1 c2 m2 v1",
    );
    await put("k", "", { ignore_value: true, lease: ID });
    expect((await range("k")).kvs?.[0]).toMatchObject({ value: bytes("2"), lease: ID, version: 3 });
    await put("k", "3");
    expect((await range("k")).kvs?.[0]?.lease).toBe(0n);
    const refused = (more: object) =>
      refusal("/etcdserverpb.KV/Put", { key: bytes("absent"), ...more });
    expect(await refused({ ignore_value: true })).toBe("3 etcdserver: key not found");
    expect(await refused({ ignore_value: true, value: bytes("v") })).toBe(
      "3 etcdserver: value is provided",
    );
    expect(await refused({ ignore_lease: true, lease: 1n })).toBe(
      "3 etcdserver: lease is provided",
    );
    expect(await refused({ lease: 77n })).toBe("5 etcdserver: requested lease not found");
    expect(await refused({ lease: 2n ** 62n })).toBe("5 etcdserver: requested lease not found");
  });

  test("accepts at most 1.5 MiB", async () => {
    const { put, range, refusal } = testEtcd();
    const large = new Uint8Array(1.5 * 1024 * 1024 - 1).fill(255);
    await put("k", "", { value: large });
    expect((await range("k")).kvs?.[0]?.value?.length).toBe(large.length);
    const request = { key: bytes("k"), value: new Uint8Array(large.length + 2) };
    expect(await refusal("/etcdserverpb.KV/Put", request)).toBe(
      "3 etcdserver: request is too large",
    );
  });
});

describe("a delete", () => {
  test("creates one revision, or none if no key matched", async () => {
    const { call, put, range } = await filled();
    const remove = (key: string, range_end: string) =>
      call("/etcdserverpb.KV/DeleteRange", {
        key: bytes(key),
        range_end: bytes(range_end),
        prev_kv: true,
      });
    const response = await remove("a", "c");
    expect([response.header?.revision, response.deleted]).toEqual([6, 2]);
    expect(kvTexts(response.prev_kvs)).toEqual(["a=4 c2 m5 v2", "b=3 c3 m3 v1"]);
    expect(await remove("a", "c")).toMatchObject({ deleted: 0, header: { revision: 6 } });
    await put("a", "new");
    expect(kvTexts((await range("a")).kvs)).toEqual(["a=new c7 m7 v1"]);
  });
});

test("a put that keeps the value reports a missing lease before a missing key", async () => {
  const { call, refusal } = testEtcd();
  const put = { key: bytes("a"), ignore_value: true, lease: 7n };
  expect(await refusal("/etcdserverpb.KV/Put", put)).toEndWith("requested lease not found");
  await call("/etcdserverpb.Lease/LeaseGrant", { ID: 7n, TTL: 60 });
  expect(await refusal("/etcdserverpb.KV/Put", put)).toEndWith("key not found");
});

test("a negative revision counts as compacted", async () => {
  const error = await testEtcd().refusal("/etcdserverpb.KV/Compact", { revision: -1 });
  expect(error).toEndWith("required revision has been compacted");
});
