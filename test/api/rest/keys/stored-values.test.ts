/** The limits of the transactions that `balsa import` and `balsa rollback` send. */
import { expect, test } from "bun:test";
import { ENVELOPE_BYTES } from "../../../../src/api/rest/keys/stored-values";
import { JSON_DEPTH_MAX, TXN_BYTES_MAX, VALUE_BYTES_MAX } from "../../../../src/model/limits";
import {
  DEFAULT_REQUEST_LIMITS,
  httpBodyBytesMax,
  REQUEST_LIMIT_CEILINGS,
  STORED_VALUES_HEADER,
} from "../../../../src/model/request-limits";
import { testApi } from "../test-api";

const STORED = { [STORED_VALUES_HEADER]: "true" };
const text = (bytes) => `"${"v".repeat(bytes)}"`;
const nested = (depth) => "[".repeat(depth) + "]".repeat(depth);
const set = (value, key = "k") => `{"set":"${key}","value":${value}}`;
const txn = (...operations) => `{"then":[${operations.join()}]}`;
const LARGEST = set(text(TXN_BYTES_MAX));

async function statusOf(body, headers, options = {}) {
  return (await testApi(options).send("POST", "/v1/txn", { body, headers })).status;
}

test.each([
  ["a value above the limit of HTTP", txn(set(text(VALUE_BYTES_MAX + 1))), 413],
  ["an envelope beside the largest value", txn(LARGEST, set(text(ENVELOPE_BYTES - 2), "l")), 413],
  ["the deepest value", txn(txn(set(nested(JSON_DEPTH_MAX)))), 400],
])("%s needs the header", async (_, body, refusal) => {
  expect([await statusOf(body, STORED), await statusOf(body, {})]).toEqual([200, refusal]);
});

test.each([
  ["a value above the request limit", txn(set(text(TXN_BYTES_MAX + 1))), 413],
  ["more than an envelope beside it", txn(LARGEST, set(text(ENVELOPE_BYTES - 1), "l")), 413],
  ["a value that is too deep", txn(set(nested(JSON_DEPTH_MAX + 1))), 400],
  ["such a value in else", `{"else":[${set(nested(JSON_DEPTH_MAX + 1))}]}`, 400],
  [
    "such a value in a move",
    txn(`{"move":"a/","to":"b/","limit":1,"value":${nested(JSON_DEPTH_MAX + 1)}}`),
    400,
  ],
])("the header does not admit %s", async (_, body, refusal) => {
  expect(await statusOf(body, STORED)).toBe(refusal);
});

test("the header respects a lowered request limit", async () => {
  const requestLimits = { txnOperationsMax: 128, requestBytesMax: 100_000 };
  expect(await statusOf(txn(set(text(100_001))), STORED, { requestLimits })).toBe(413);
});

test.each([DEFAULT_REQUEST_LIMITS, REQUEST_LIMIT_CEILINGS])(
  "a body can hold the largest text with every byte escaped, case %#",
  (limits) => {
    const escapedBytes = "\\u0000".length * limits.requestBytesMax;
    expect(httpBodyBytesMax(limits)).toBeGreaterThan(escapedBytes + 100_000);
  },
);
