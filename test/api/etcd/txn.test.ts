/** Transactions of etcd's API. */
import { describe, expect, test } from "bun:test";
import type { Draft } from "../../../src/api/etcd/protocol/messages";
import { setTxn } from "../../../src/model/single-key";
import type { Key } from "../../../src/model/types";
import { bytes, kvTexts, testEtcd } from "./test-calls";

const put = (key: string, value = ""): Draft<"RequestOp"> => ({
  request_put: { key: bytes(key), value: bytes(value) },
});
const range = (key: string, more: Draft<"RangeRequest"> = {}): Draft<"RequestOp"> => ({
  request_range: { key: bytes(key), ...more },
});
const remove = (key: string, end = ""): Draft<"RequestOp"> => ({
  request_delete_range: { key: bytes(key), range_end: bytes(end) },
});

describe("a transaction", () => {
  test("creates one revision, and reads its own writes", async () => {
    const { txn } = testEtcd();
    const response = await txn({ success: [range("q"), put("q", "1"), range("q"), remove("x")] });
    expect([response.succeeded, response.header?.revision]).toEqual([true, 2]);
    const [before, written, after, removed] = response.responses ?? [];
    expect(before?.response_range).toMatchObject({ header: { revision: 1 }, count: 0 });
    expect(written?.response_put?.header).toEqual({ revision: 2 });
    expect(kvTexts(after?.response_range?.kvs)).toEqual(["q=1 c2 m2 v1"]);
    expect(removed?.response_delete_range?.deleted).toBe(0);
    expect((await txn({ success: [remove("x")] })).header?.revision).toBe(2);
  });

  test("returns the stored bytes of text, JSON and binary values", async () => {
    const { service, txn } = testEtcd();
    await txn({ success: [put("binary", "\xff\0"), put("text", "\xc3\xa9")] });
    const json = setTxn("json" as Key, { kind: "json", json: "[1.0]" });
    const command = { op: "txn", idempotencyKey: null, ...json } as const;
    await service.call({}, { kind: "txn", command }, { timeoutMs: 1000 });
    const all = range("a", { range_end: bytes("z") });
    const { responses = [] } = await txn({
      success: [range("binary"), range("json"), range("text"), all],
    });
    const items = ["binary=\xff\0 c2 m2 v1", "json=[1.0] c3 m3 v1", "text=\xc3\xa9 c2 m2 v1"];
    const found = responses.flatMap(({ response_range }) => kvTexts(response_range?.kvs));
    expect(found).toEqual([...items, ...items]);
  });

  test("reads a key that a later operation writes as it was before", async () => {
    const { txn } = testEtcd();
    await txn({ success: [put("a", "1"), put("b", "1")] });
    const { responses = [] } = await txn({
      success: [put("a", "2"), range("a"), range("a", { revision: 2 }), range("b"), put("b", "2")],
    });
    const found = responses.flatMap(({ response_range }) => kvTexts(response_range?.kvs));
    expect(found).toEqual(["a=2 c2 m3 v2", "a=1 c2 m2 v1", "b=1 c2 m2 v1"]);
  });

  test("compares like etcd: an absent key has zero revisions and matches no value", async () => {
    const { put: write, txn } = testEtcd();
    await write("k", "b");
    await write("k", "b");
    const holds = async (compare: Draft<"Compare">) =>
      (await txn({ compare: [{ key: bytes("k"), ...compare }] })).succeeded;
    const of = (key: string, compare: Draft<"Compare">) => holds({ key: bytes(key), ...compare });
    expect(await holds({ target: "MOD", mod_revision: 3 })).toBeTrue();
    expect(await holds({ target: "CREATE", create_revision: 2 })).toBeTrue();
    expect(await holds({ target: "VERSION", result: "GREATER", version: 1 })).toBeTrue();
    expect(await holds({ target: "VALUE", result: "LESS", value: bytes("c") })).toBeTrue();
    expect(await holds({ target: "LEASE" })).toBeTrue();
    expect(await holds({ target: "LEASE", result: "LESS", lease: 2n ** 62n })).toBeTrue();
    expect(await of("absent", { target: "MOD" })).toBeTrue();
    expect(
      await of("absent", { target: "VALUE", result: "NOT_EQUAL", value: bytes("c") }),
    ).toBeFalse();
    // No key has revision 1 or less, so these comparisons only distinguish absent from present.
    for (const [key, mod_revision, expected] of [
      ["k", 1, "GREATER NOT_EQUAL"],
      ["absent", 1, "LESS NOT_EQUAL"],
      ["k", -1, "GREATER NOT_EQUAL"],
      ["absent", -1, "GREATER NOT_EQUAL"],
    ] as const) {
      const held = [];
      for (const result of ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"] as const) {
        if (await of(key, { target: "MOD", result, mod_revision })) held.push(result);
      }
      expect(held.join(" ")).toBe(expected);
    }
  });

  test("is rejected as a whole with etcd's error messages", async () => {
    const { put: write, range: read, refusal } = testEtcd();
    await write("k", "before");
    const refused = (request: Draft<"TxnRequest">) => refusal("/etcdserverpb.KV/Txn", request);
    const duplicate = "3 etcdserver: duplicate key given in txn request";
    expect(await refused({ success: [put("k"), put("k")] })).toBe(duplicate);
    expect(await refused({ success: [remove("a", "z"), put("k")] })).toBe(duplicate);
    expect(await refused({ success: [put("k")], failure: [put("k")] })).toBe("none");
    expect(await refused({ success: [remove("a", "z"), remove("k")] })).toBe("none");
    const many = Array.from({ length: 129 }, (_, at) => put(`k${at}`));
    expect(await refused({ success: many })).toBe(
      "3 etcdserver: too many operations in txn request",
    );
    expect(await refused({ success: [put("")] })).toBe("3 etcdserver: key is not provided");
    expect(await refused({ success: [{}] })).toBe("3 etcdserver: key not found");
    await write("k", "before");
    const future = "11 etcdserver: mvcc: required revision is a future revision";
    expect(await refused({ success: [put("k", "after"), range("k", { revision: 99 })] })).toBe(
      future,
    );
    expect(await refused({ success: [range("k", { revision: 99 })] })).toBe(future);
    // The log cannot store integers above 2^53.
    const distant = [put("k", "after"), range("k", { revision: 2 ** 62 })];
    expect(await refused({ success: distant })).toBe(future);
    expect(await refused({ success: [put("j"), range("j", { limit: 2 ** 62 })] })).toBe("none");
    const lost = { request_put: { key: bytes("l"), lease: 9n } };
    expect(await refused({ success: [put("k", "after"), lost] })).toBe(
      "5 etcdserver: requested lease not found",
    );
    expect(kvTexts((await read("k")).kvs)).toEqual(["k=before c5 m5 v1"]);
  });

  test("can return more than the page size limit", async () => {
    const { call, put: write, txn } = testEtcd();
    const value = "v".repeat(1_000_000);
    for (const key of ["k1", "k2", "k3", "k4", "k5"]) await write(key, value);
    const all = range("k", { range_end: bytes("l") });
    const read = await txn({ success: [all] });
    expect(read.responses?.[0]?.response_range?.kvs).toHaveLength(5);
    const written = await txn({ success: [put("k6"), all] });
    expect(written.responses?.[1]?.response_range?.kvs).toHaveLength(6);
    const span = { key: bytes("k"), range_end: bytes("l"), prev_kv: true };
    const removed = await call("/etcdserverpb.KV/DeleteRange", span);
    expect([removed.deleted, removed.prev_kvs?.length]).toEqual([6, 6]);
  });

  test("runs nested transactions", async () => {
    const { txn } = testEtcd();
    const absent = { key: bytes("a"), target: "VERSION" } as const;
    const within = { compare: [absent], success: [put("a")], failure: [range("a")] };
    const request = { success: [{ request_txn: within }, range("a")] };
    const first = await txn(request);
    expect(first.responses?.[0]?.response_txn).toMatchObject({
      succeeded: true,
      responses: [{ response_put: { header: { revision: 2 } } }],
    });
    const second = await txn(request);
    expect(second.responses?.[0]?.response_txn?.succeeded).toBeFalse();
    expect(second.responses?.[0]?.response_txn?.responses?.[0]?.response_range?.count).toBe(1);
  });
});
