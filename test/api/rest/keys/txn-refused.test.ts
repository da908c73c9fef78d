/** The validation and limits of transactions. */
import { describe, expect, test } from "bun:test";
import { logIndex, revision, term } from "../../../../src/model/types";
import { invalidRequest, testApi, transact } from "../test-api";

/** An integer too large for a JavaScript number to represent exactly. */
const TOO_GREAT = "18446744073709551616";

describe("a transaction is refused before it reaches the node", () => {
  const set = (key: string) => ({ set: key, value: 1 });
  const many = (count: number) => Array.from({ length: count }, (_, at) => set(`k${at}`));
  const nested = (depth: number): object => (depth === 0 ? {} : { then: [nested(depth - 1)] });
  const twice = (key: string) => `two operations of the transaction write the key "${key}"`;
  const known =
    "set, touch, increment, delete, delete_prefix, get, list, move, " +
    "add_job, cancel_job, reschedule_job, or if, then and else";
  const one = `an operation has one of ${known}`;
  const cases: readonly (readonly [why: string, body: object, detail: unknown])[] = [
    ["for a member that it does not know", { when: [] }, "body when: unexpected property"],
    [
      "for an operation without a value",
      { then: [set("a"), { set: "b" }] },
      expect.stringContaining('then 1: the required field "value" is missing; an example'),
    ],
    ["for an unknown operation", { else: [{ append: "a" }] }, `else 0: ${one}`],
    ["for an operation that is none", { then: ["a"] }, `then 0: ${one}`],
    [
      "for two operations in one",
      { then: [{ get: "a", delete: "b" }] },
      "then 0 get: unexpected property",
    ],
    [
      "for an empty key",
      { then: [{ get: "" }] },
      "then 0: the key is empty; a key has at least one byte",
    ],
    [
      "for a key that is no base64",
      { then: [{ get: "?", key_encoding: "base64" }] },
      "then 0: the key is not base64 with padding",
    ],
    [
      "for a value that is no base64",
      { then: [{ ...set("a"), encoding: "base64" }] },
      "then 0 value is not base64: it must be a string",
    ],
    [
      "for a condition without a key",
      { if: [{ exists: true }] },
      "if 0: a condition has either key or prefix",
    ],
    [
      "for a condition that says nothing",
      { if: [{ key: "a" }] },
      "if 0: a condition compares one of exists, value, version, create_revision, " +
        "mod_revision, count, lease",
    ],
    [
      "for a prefix that is to exist",
      { if: [{ prefix: "a", exists: true }] },
      "if 0: with a prefix, exists can only be false",
    ],
    [
      "for a revision that is no integer",
      { if: [{ key: "a", version: 1.5 }] },
      "if 0 version: expected integer",
    ],
    [
      "for a lease with a number that no log entry can hold",
      { then: [{ ...set("a"), lease: TOO_GREAT }] },
      "then 0: lease must be a lease ID",
    ],
    [
      "for a condition with such a lease",
      { if: [{ key: "a", lease: TOO_GREAT }], then: [set("a")] },
      "if 0: lease must be a lease ID",
    ],
    ["for two sets of a key", { then: [set("a"), set("a")] }, twice("a")],
    ["for a set and a delete of a key", { else: [{ delete_prefix: "a" }, set("ab")] }, twice("ab")],
    [
      "for a key that a transaction within writes, too",
      { then: [set("a"), { else: [set("a")] }] },
      twice("a"),
    ],
    [
      "for 129 operations in parts",
      { then: [{ then: many(64), else: many(64) }] },
      expect.stringContaining("129 operations in one branch"),
    ],
    [
      "for 129 comparisons",
      { if: Array(65).fill({ key: "a", version: 1, exists: true }) },
      expect.stringContaining("130 conditions"),
    ],
    ["for transactions nested five deep", nested(5), "transactions are nested more than 4 deep"],
  ];
  for (const [why, body, detail] of cases) {
    test(why, async () => {
      const { send, node } = testApi();
      expect((await transact(send, body)).json()).toEqual(invalidRequest(detail));
      expect(node.entries).toEqual([]);
    });
  }

  test.each([
    ["then", many(129), "too_many_operations"],
    ["if", Array(129).fill({ key: "a", exists: true }), "too_many_conditions"],
  ])("for 129 items in %s", async (part, items, cause) => {
    const { send, node } = testApi();
    const detail = `body ${part}: has 129 items; at most 128 are allowed by --max-txn-ops`;
    const problem = { ...invalidRequest(detail), cause, actual: 129, limit: 128 };
    expect((await transact(send, { [part]: items })).json()).toEqual(problem);
    expect(node.entries).toEqual([]);
  });

  test("for a condition in a header", async () => {
    const { send } = testApi();
    const response = await transact(send, {}, { "If-Match": '"7"' });
    const detail = "put the conditions of a transaction in the body, not in a header";
    expect(response.json()).toEqual(invalidRequest(detail));
  });

  test("for a value above 1 MiB, or more than 1.5 MiB in total", async () => {
    const { send, node } = testApi();
    const value = (bytes: number) => "x".repeat(bytes);
    const large = await transact(send, { then: [{ set: "a", value: value(2 ** 20 + 1) }] });
    expect(large.json()).toMatchObject({ status: 413, code: "too_large", limit: 2 ** 20 });
    const half = (key: string, bytes = 2 ** 19 * 1.5) => ({ set: key, value: value(bytes - 1) });
    const all = await transact(send, { then: [half("a"), half("b"), { get: "c" }] });
    const facts = { limit: 1.5 * 2 ** 20, actual: 1.5 * 2 ** 20 + 1 };
    expect(all.json()).toMatchObject({ status: 413, code: "too_large", ...facts });
    expect(node.entries).toEqual([]);
    expect((await transact(send, { then: [half("a"), half("b")] })).status).toBe(200);
  });
});

test("a transaction that covers too many keys is refused as too large", async () => {
  const { send, node } = testApi();
  const decision = { revision: revision(0), term: term(3), index: logIndex(1) };
  const result = { kind: "refused", reason: "tooManyKeys", ...decision } as const;
  node.on("txn", async () => result);
  const refused = { status: 413, code: "too_large", outcome: "not_applied", retryable: false };
  const response = await transact(send, { then: [{ delete_prefix: "" }] });
  expect(response.json()).toMatchObject(refused);
});

test("results above 4 MiB fail a read, and are omitted after a write", async () => {
  const { send } = testApi();
  const body = "x".repeat(2 ** 20);
  for (const key of ["a", "b", "c", "d"]) await send("PUT", `/v1/kv/${key}`, { body });
  const refused = await transact(send, { then: [{ list: "" }] });
  expect(refused.json()).toMatchObject({ code: "too_large", outcome: "not_applied" });
  const written = await transact(send, { then: [{ list: "" }, { delete: "a" }] });
  expect(written.json()).toMatchObject({ succeeded: true, results: null, revision: 5 });
});
