/** The increment operation of a transaction. */
import { expect, test } from "bun:test";
import { guardedApi } from "../accounts/accounts";
import { testApi, transact } from "../test-api";

const MAX = Number.MAX_SAFE_INTEGER;

function start(options = {}) {
  const api = testApi(options);
  const run = async (...then) => (await transact(api.send, { then })).json();
  const add = async (key, fields) => (await run({ increment: key, ...fields })).results[0].value;
  const get = async (key) => (await api.send("GET", `/v1/kv/${key}`)).json();
  return { ...api, add, get, run };
}

test("returns the new value through a follower, and counts an absent key as 0", async () => {
  const { add, get } = start({ nodes: 3 });
  const values = [];
  for (const by of [undefined, 41, -50, 0, 8, -MAX]) values.push(await add("n", { by }));
  expect(values).toEqual([1, 42, -8, -8, 0, -MAX]);
  expect(await get("n")).toMatchObject({ value: -MAX, version: 6 });
});

test("starts the TTL only when it creates the key, and keeps the lease", async () => {
  const { add, get, node, run } = start();
  const lease = `${await node.grant(60_000)}`;
  await run({ set: "old", value: 1, lease });
  await add("old", { ttl: "1s" });
  await add("new", { ttl: "1s" });
  node.run(600);
  expect(await add("new", { ttl: "1s" })).toBe(2);
  node.run(600);
  expect(await add("new", { ttl: "1s" })).toBe(1);
  expect(await get("old")).toEqual(expect.objectContaining({ value: 2, lease }));
  expect(await get("old")).not.toHaveProperty("expires_in_ms");
});

test("accepts an integer that is stored as text or as 5.0, and text stays text", async () => {
  const { add, get, send } = start();
  await send("POST", "/set", { body: '{"key":"text","value":"-5"}' });
  await send("POST", "/set", { body: '{"key":"float","value":5.0}' });
  expect([await add("text"), await add("float")]).toEqual([-4, 6]);
  expect([(await get("text")).value, (await get("float")).value]).toEqual(["-4", 6]);
});

test("refuses the whole transaction if the value is no integer or would overflow", async () => {
  const { node, run } = start();
  const others = ["five", "", " 5", "05", 1.5, null, true, [1], "1".repeat(1000)];
  const cases = [
    ...others.map((value) => [{ value }, 1, "not_an_integer"]),
    [{ value: "NQ==", encoding: "base64" }, 1, "not_an_integer"],
    [{ value: MAX }, 1, "integer_overflow"],
    [{ value: -MAX }, -1, "integer_overflow"],
    [{ value: "9007199254740993" }, -5, "integer_overflow"],
  ];
  for (const [stored, by, code] of cases) {
    const { revision } = await run({ set: "n", ...stored });
    const refused = await run({ set: "other", value: 1 }, { increment: "n", by });
    expect([stored, refused]).toMatchObject([
      stored,
      { status: 409, code, outcome: "not_applied" },
    ]);
    expect([node.projection.revision, node.items.size]).toEqual([revision, 1]);
  }
});

test("rejects an invalid amount, and a second write of the key", async () => {
  const { node, run } = start();
  for (const by of [1.5, "1", null, 2 ** 53]) {
    expect((await run({ increment: "n", by })).detail).toStartWith("then 0 by");
  }
  for (const other of [{ increment: "n" }, { touch: "n", ttl: "1s" }, { delete_prefix: "" }]) {
    expect((await run({ increment: "n" }, other)).detail).toContain('write the key "n"');
  }
  expect(node.entries).toEqual([]);
});

test("mixes with the other operations, which see its effect", async () => {
  const { run } = start();
  await run(...["a", "tmp/1", "tmp/2"].map((set) => ({ set, value: 1 })));
  const { results } = await run(
    { get: "n" },
    { touch: "missing", ttl: "1m" },
    {
      then: [
        { increment: "n", by: 5 },
        { touch: "a", ttl: "1m" },
      ],
    },
    { delete_prefix: "tmp/" },
    { get: "n" },
  );
  expect(results).toMatchObject([
    { item: null },
    { touched: false },
    { results: [{ key: "n", value: 5 }, { touched: true }] },
    { deleted: 2 },
    { item: { value: 5 } },
  ]);
});

test("a retry gets the same number after compaction and a restart from a snapshot", async () => {
  const { add, node, send } = start({ nodes: 3 });
  const once = (via) => transact(via, { then: [{ increment: "n" }] }, { "idempotency-key": "k" });
  const first = await once(send);
  await add("n");
  await send("POST", "/v1/compact", { body: '{"revision":2}' });
  await send("POST", "/v1/snapshot");
  const restarted = testApi({ node: node.restart() });
  expect((await once(restarted.send)).text).toBe(first.text);
  await restarted.send("POST", "/v1/cluster/transfer-leadership", { body: '{"to":1}' });
  expect(node.cluster.leader().id).toBe(1);
  expect((await once(restarted.send)).text).toBe(first.text);
  expect([first.json().results, node.projection.revision]).toEqual([[{ key: "n", value: 1 }], 2]);
});

test("needs the rights to read and to write", async () => {
  const { add, send } = await guardedApi();
  const statuses = [];
  for (const [at, rights] of [
    { read: ["n"] },
    { write: ["n"] },
    { read: ["n"], write: ["n"] },
  ].entries()) {
    const { headers } = await add({ name: `account${at}`, read: [], write: [], ...rights });
    statuses.push((await transact(send, { then: [{ increment: "n" }] }, headers)).status);
  }
  expect(statuses).toEqual([403, 403, 200]);
});
