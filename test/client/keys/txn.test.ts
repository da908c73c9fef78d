/** Transactions and history through the client, against the real routes on a simulated node. */
import { expect, test } from "bun:test";
import { createClient, isClientError, JsonText } from "../../../src/client";
import { txnAccesses } from "../../../src/client/keys/txn";
import { FakeNetwork } from "../fake-network";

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

test("a move in a namespace uses relative keys, and decodes values", async () => {
  const { client } = clientOnMap();
  const space = client.namespace("é/");
  const bytes = new Uint8Array([0xff]);
  const keys = ["a/0", "a/1", "a/2", "a/3", "jobs/0", "jobs/1"];
  await space.txn({ then: keys.map((set) => ({ set, value: bytes })) });
  const bounds = { start: "a/1", end: "a/3", limit: 1 };
  const move = { move: "a/", to: "b/", lookup: "jobs/", where: { value: bytes }, ...bounds };
  const lookup = { key: "jobs/1", value: bytes };
  expect((await space.txn({ then: [move] })).results).toMatchObject([
    { moved: [{ from: "a/1", key: "b/1", value: bytes, lookup }], next: "a/2" },
  ]);
  expect(await client.get("é/b/1")).not.toBeNull();
});

test("a move validates the values that it stores and returns", async () => {
  const { client } = clientOnMap();
  const validate = (value) => (value === 1 ? { value: "one" } : { issues: [{ message: "not 1" }] });
  const space = client.namespace("n/", { schema: { "~standard": { validate } } });
  await client.txn({ then: ["n/a/x", "n/jobs/x"].map((set) => ({ set, value: 1 })) });
  const move = { move: "a/", to: "b/", lookup: "jobs/", limit: 1 };
  await expect(space.txn({ then: [{ ...move, value: 2 }] })).rejects.toMatchObject({
    code: "invalid_value",
    facts: { outcome: "not_applied" },
  });
  expect((await space.txn({ then: [move] })).results).toMatchObject([
    { moved: [{ value: "one", lookup: { value: "one" } }] },
  ]);
});

test("a move takes its turn among the calls on its source, destination and lookup", () => {
  const accesses = txnAccesses({ then: [{ move: "a/", to: "b/", lookup: "c/", start: "a/1" }] });
  expect(accesses).toEqual([
    { key: "a/", isPrefix: true, isWrite: true },
    { key: "b/", isPrefix: true, isWrite: true },
    { key: "c/", isPrefix: true, isWrite: false },
  ]);
});
