/** Transactions and history through the client, against the real routes on a simulated node. */
import { expect, test } from "bun:test";
import { createClient, isClientError, JsonText } from "../../src/client";
import { FakeNetwork } from "./fake-network";

function clientOnMap() {
  const network = new FakeNetwork();
  const endpoints = ["127.0.0.1:8081", "127.0.0.1:8082"];
  return { network, client: createClient({ endpoints, surroundings: network.surroundings }) };
}

interface Place {
  at: readonly (number | null)[];
}

test("a transaction encodes and decodes values", async () => {
  const { client } = clientOnMap();
  const bytes = new Uint8Array([0xff, 0]);
  const place: Place = { at: [1, null] };
  const first = await client.txn({
    if: [{ key: "a", exists: false }],
    then: [
      { set: "a", value: bytes },
      { set: "b", value: place },
      { set: "c", value: new JsonText("1.0") },
    ],
  });
  expect(first).toMatchObject({ succeeded: true, revision: 1, index: expect.any(Number) });
  const second = await client.txn({
    if: [
      { key: "a", value: bytes, gt: { value: "" } },
      { prefix: "b", ne: { value: "b" } },
    ],
    then: [{ get: "a" }, { list: "b" }, { get: "none" }, { then: [{ get: "a" }] }],
  });
  const a = { key: "a", value: bytes, create_revision: 1, mod_revision: 1, version: 1 };
  expect(second.results).toEqual([
    { item: a },
    { items: [{ ...a, key: "b", value: { at: [1, null] } }], more: false },
    { item: null },
    { succeeded: true, results: [{ item: a }] },
  ]);
});

test("a transaction is applied once even if its response is lost", async () => {
  const { client, network } = clientOnMap();
  network.script("http://127.0.0.1:8081", "answer lost", "up");
  const answer = await network.settle(client.txn({ then: [{ set: "k", value: 1 }] }));
  expect(answer).toMatchObject({ revision: 1, results: [{ key: "k", version: 1 }] });
  expect(network.keysSent).toEqual(["key-1", "key-1"]);
  expect(network.backend.node.items.get("k")?.version).toBe(1);
});

test("a value that JSON would change is refused before anything is sent", async () => {
  const { client, network } = clientOnMap();
  const failing = client.txn({ then: [{ set: "k", value: Number.NaN }] });
  await expect(failing).rejects.toMatchObject({ code: "invalid_request" });
  expect(network.requests).toEqual([]);
});

test("old revisions can be read until they are compacted", async () => {
  const { client } = clientOnMap();
  await client.set("k", "one");
  await client.delete("k");
  await client.set("k", new Uint8Array([7]));
  expect((await client.get("k", { revision: 1 }))?.value).toBe("one");
  expect(await client.get("k", { revision: 2 })).toBeNull();
  expect((await client.page({ revision: 1 })).items).toMatchObject([{ key: "k", value: "one" }]);
  expect(await client.history("k", { limit: 2 })).toMatchObject({
    items: [
      { type: "set", value: new Uint8Array([7]), mod_revision: 3 },
      { type: "delete", mod_revision: 2 },
    ],
    next_before: 2,
  });
  expect(await client.compact(3)).toMatchObject({ compacted_revision: 3 });
  const error = await client.get("k", { revision: 1 }).catch((thrown: unknown) => thrown);
  expect(isClientError(error, "compacted") && error.facts.compactedRevision).toBe(3);
});
