import { expect, test } from "bun:test";
import { generateResponses, responsesPath } from "../../scripts/client-responses";
import { fakeResponse } from "./fake-network";
import { A, createClientFor } from "./three-endpoints";

test("responses.ts matches the schemas; run `npm run generate` if this fails", async () => {
  expect(await Bun.file(responsesPath).text()).toBe(generateResponses());
});

function respondingWith(body) {
  const { client, network } = createClientFor(A);
  network.script(A, () => fakeResponse(200, body, { "content-type": "application/json" }));
  return client;
}

const entry = {
  index: 1,
  term: 1,
  command: "SET a",
  key: "a",
  value: 1,
  took_effect: true,
  reason: null,
};
const logOf = (item) => ({ items: [item], next_from: 2, commit_index: 1, first_index: 1 });

test("accepts fields and enum values that a later release adds", async () => {
  const item = { ...entry, took_effect: false, reason: "over_quota", account: "worker" };
  const page = { ...logOf(item), extra: [1] };
  expect(await respondingWith(page).log()).toEqual(page);
});

test.each([
  ["a missing field", { ...entry, term: undefined }],
  ["a missing value", { ...entry, value: undefined }],
  ["a field of another type", { ...entry, index: "1" }],
  ["an optional field of another type", { ...entry, took_effect: "yes" }],
  ["bytes that are not base64", { ...entry, value: "?", encoding: "base64" }],
  ["an unknown encoding", { ...entry, value: "00", encoding: "hex" }],
])("rejects a response with %s", async (_, item) => {
  const read = respondingWith(logOf(item)).log();
  await expect(read).rejects.toMatchObject({ code: "unexpected_answer" });
});

test("checks and decodes the results of nested transactions", async () => {
  const item = { key: "a", create_revision: 1, mod_revision: 1, version: 1 };
  const txnOf = (inner) => {
    const results = [{ succeeded: true, results: [{ item: inner }] }];
    return respondingWith({ succeeded: true, results, revision: 1, term: 1, index: 1 }).txn({});
  };
  const { results } = await txnOf({ ...item, value: "AQ==", encoding: "base64" });
  expect(results[0].results).toEqual([{ item: { ...item, value: new Uint8Array([1]) } }]);
  await expect(txnOf(item)).rejects.toMatchObject({ code: "unexpected_answer" });
});
