/** REST responses whose items are copied from the store while they are sent. */
import { expect, test } from "bun:test";
import { CHUNK_LENGTH } from "../../../../src/model/limits";
import { testApi } from "../test-api";

const TXN = { then: [{ list: "k" }, { get: "k1" }, { list: "k", keys_only: true }] };

async function filled(limits = {}) {
  const api = testApi({ limits });
  const body = JSON.stringify("v".repeat(CHUNK_LENGTH / 4));
  for (let at = 0; at < 12; at++) await api.send("PUT", `/v1/kv/k${at}`, { body });
  return api;
}

test("lists and transactions return the same text in slices as at once", async () => {
  const whole = await filled({ smallBytesMax: 2 ** 30 });
  const sliced = await filled({ readSliceUnits: 3, readCopyItemsMax: 2 });
  const requests = [
    ["GET", "/v1/kv?limit=9", {}],
    ["POST", "/v1/txn", { body: JSON.stringify(TXN) }],
  ];
  for (const request of requests) {
    const expected = await whole.send(...request);
    expect(expected.status).toBe(200);
    expect((await sliced.send(...request)).text === expected.text).toBe(true);
  }
});

test("a batch sends a large transaction in chunks, and keeps its line whole", async () => {
  const { api, send } = await filled({ readCopyItemsMax: 2 });
  const expected = JSON.parse((await send("POST", "/v1/txn", { body: JSON.stringify(TXN) })).text);
  const body = [{ txn: TXN }, { get: "absent" }].map((one) => JSON.stringify(one)).join("\n");
  const response = await api.handle(
    new Request("http://localhost/v1/batch", { method: "POST", body }),
  );
  const chunks = await Array.fromAsync(response.body);
  expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(2 * CHUNK_LENGTH);
  const lines = Buffer.concat(chunks).toString().trimEnd().split("\n");
  const outcomes = lines.map((line) => JSON.parse(line)).sort((a, b) => a.position - b.position);
  expect(outcomes).toMatchObject([{ status: 200, body: expected }, { status: 404 }]);
});
