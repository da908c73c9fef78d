/** The move operation of a transaction. */
import { expect, test } from "bun:test";
import {
  KEY_BYTES_MAX,
  MOVE_BYTES_MAX,
  MOVE_KEYS_MAX,
  MOVE_SKIPS_MAX,
} from "../../../../src/model/limits";
import { guardedApi } from "../accounts/accounts";
import { testApi, transact } from "../test-api";

function start(options = {}) {
  const api = testApi(options);
  const run = async (...then) => (await transact(api.send, { then })).json();
  const fill = async (keys, value: unknown = 0) => {
    for (let at = 0; at < keys.length; at += 128) {
      await run(...keys.slice(at, at + 128).map((set) => ({ set, value })));
    }
  };
  const move = async (fields = {}) => (await run({ ...MOVE, ...fields })).results[0];
  const keys = async () => (await run({ list: "" })).results[0].items.map(({ key }) => key);
  return { ...api, fill, keys, move, run };
}
const MOVE = { move: "a/", to: "b/", limit: 10 };
const pairs = ({ moved }) => moved.map(({ from, key }) => `${from} ${key}`);

test("moves the first keys at one revision, also through a follower", async () => {
  const { fill, keys, move } = start({ nodes: 3 });
  await fill(["a", "a/3", "a/1", "a/2", "a0"], { n: 1 });
  const created = { value: { n: 1 }, create_revision: 2, mod_revision: 2, version: 1 };
  expect(await move({ limit: 2 })).toEqual({
    moved: [
      { key: "b/1", from: "a/1", ...created },
      { key: "b/2", from: "a/2", ...created },
    ],
    next: "a/3",
  });
  expect(await keys()).toEqual(["a", "a/3", "a0", "b/1", "b/2"]);
  expect((await move()).next).toBeNull();
});

test("creates no revision if it moves nothing", async () => {
  const { run } = start();
  expect(await run(MOVE)).toMatchObject({ results: [{ moved: [], next: null }], revision: 0 });
});

test("stays within its prefix and its bounds", async () => {
  const { fill, move } = start();
  await fill(["a", "a/1", "a/2", "a/3", "c"]);
  expect(pairs(await move({ start: "c" }))).toEqual([]);
  expect(pairs(await move({ start: "a/2", end: "a/3" }))).toEqual(["a/2 b/2"]);
  expect(pairs(await move({ start: "0", end: "z" }))).toEqual(["a/1 b/1", "a/3 b/3"]);
});

test("strips segments, selects and replaces values, and returns the lookup key", async () => {
  const { fill, keys, move } = start();
  await fill(["a/1/x/y", "a/2/unknown", "a/3", "a/5/x/y"], { tries: 0 });
  await fill(["a/4/z"], { tries: 1 });
  await fill(["jobs/x/y", "jobs/z", "jobs/3"], "payload");
  const fields = { strip: 1, lookup: "jobs/", where: { value: { tries: 0 } }, value: { tries: 1 } };
  const lookup = { key: "jobs/x/y", value: "payload" };
  expect(await move(fields)).toMatchObject({
    moved: [{ from: "a/1/x/y", key: "b/x/y", value: { tries: 1 }, lookup }],
    next: null,
  });
  expect((await keys()).slice(0, 5)).toEqual(["a/2/unknown", "a/3", "a/4/z", "a/5/x/y", "b/x/y"]);
});

test("skips a key whose destination exists or is too long, or that has a lease", async () => {
  const { fill, move, node, run } = start();
  await fill(["a/1", "a/3", "b/1", `a/4${"x".repeat(KEY_BYTES_MAX - 3)}`]);
  await run({ set: "a/2", value: 0, lease: `${await node.grant(60_000)}` });
  expect(pairs(await move({ end: "a/4" }))).toEqual(["a/3 b/3"]);
  expect(pairs(await move({ start: "a/4", to: "bb/" }))).toEqual([]);
});

test("keeps the deadline of a key", async () => {
  const { keys, move, node, run } = start();
  await run({ set: "a/1", value: 0, ttl: "1s" });
  node.run(600);
  expect((await move()).moved[0].expires_in_ms).toBeLessThanOrEqual(400);
  node.run(600);
  expect(await keys()).toEqual([]);
});

test("skips what other operations write, and later operations see its effect", async () => {
  const { fill, run } = start();
  await fill(["a/1", "a/2", "a/3", "a/4", "a/5", "b/old"]);
  const { results } = await run(
    { list: "b/" },
    { ...MOVE, limit: 1 },
    { list: "b/" },
    { move: "b/", to: "c/", limit: 10 },
    { then: [{ move: "a/", to: "c/", limit: 10 }] },
    { set: "a/1", value: 1 },
    { set: "b/2", value: 1 },
    { delete: "a/3" },
    { delete_prefix: "b/o" },
  );
  expect(results[0].items.map(({ key }) => key)).toEqual(["b/old"]);
  expect(pairs(results[1])).toEqual(["a/4 b/4"]);
  expect(results[2].items.map(({ key }) => key)).toEqual(["b/4", "b/old"]);
  expect(pairs(results[3])).toEqual([]);
  expect(pairs(results[4].results[0])).toEqual(["a/2 c/2", "a/5 c/5"]);
  expect(results.slice(7)).toEqual([{ deleted: 1 }, { deleted: 1 }]);
});

test("stops at the limit of skipped keys, and continues from next", async () => {
  const { fill, move } = start();
  await fill([...Array.from({ length: MOVE_SKIPS_MAX }, (_, at) => `a/${at}`), "a/z/job"]);
  expect(await move({ strip: 1 })).toEqual({ moved: [], next: "a/z/job" });
  expect(pairs(await move({ strip: 1, start: "a/z/job" }))).toEqual(["a/z/job b/job"]);
});

test("stops at the size limit, which counts the lookup keys", async () => {
  const { fill, move } = start();
  await fill(["a/1", "a/2", "a/3"]);
  for (const id of [1, 2, 3]) await fill([`jobs/${id}`], "x".repeat(MOVE_BYTES_MAX * 0.375));
  const result = await move({ lookup: "jobs/" });
  expect([pairs(result), result.next]).toEqual([["a/1 b/1", "a/2 b/2"], "a/3"]);
});

test("moves binary keys and values", async () => {
  const { move, run } = start();
  const [key_encoding, encoding] = ["base64", "base64"];
  const set = (key) => ({ set: btoa(key), key_encoding, value: "/w==", encoding });
  await run(set("\xff1"), set("\xff2"));
  const fields = { move: btoa("\xff"), to: btoa("b"), key_encoding, limit: 1 };
  expect(await move({ ...fields, where: { value: "/w==", encoding } })).toMatchObject({
    moved: [{ key: "b1", value: "/w==", encoding, from: btoa("\xff1"), from_encoding: "base64" }],
    next: btoa("\xff2"),
    next_encoding: "base64",
  });
});

test("a retry returns the first results, or after a compaction their revision", async () => {
  const { fill, keys, run, send } = start();
  await fill(["a/1", "a/2", "a/3", "jobs/2", "jobs/3"]);
  const body = { then: [{ ...MOVE, limit: 1, lookup: "jobs/" }] };
  const attempt = async () => (await transact(send, body, { "Idempotency-Key": "k" })).json();
  const first = await attempt();
  expect(pairs(first.results[0])).toEqual(["a/2 b/2"]);
  const { revision } = await run({ set: "jobs/1", value: 0 }, { delete: "jobs/2" });
  expect(await attempt()).toEqual(first);
  await send("POST", "/v1/compact", { body: JSON.stringify({ revision }) });
  expect(await attempt()).toEqual({ ...first, results: null });
  expect(await keys()).toEqual(["a/1", "a/3", "b/2", "jobs/1", "jobs/3"]);
});

test.each([
  [[{ ...MOVE, to: "a/done/" }], "overlaps its destination"],
  [[{ ...MOVE, to: "" }], "overlaps its destination"],
  [[{ ...MOVE, limit: 0 }], "limit"],
  [[{ ...MOVE, limit: undefined }], "limit"],
  [[{ ...MOVE, strip: -1 }], "strip"],
  [[{ ...MOVE, where: {} }], "where"],
  [[{ ...MOVE, encoding: "base64" }], "encoding requires a value"],
  [[{ ...MOVE, limit: MOVE_KEYS_MAX }, { then: [MOVE] }], "1010 keys to move"],
])("rejects %j", async (then, detail) => {
  const response = await start().run(...then);
  expect(response).toMatchObject({ status: 400, detail: expect.stringContaining(detail) });
});

test("needs to read and write the source and the destination, and to read the lookup", async () => {
  const { add, send } = await guardedApi();
  const { headers } = await add({
    name: "worker",
    read: ["a/", "b/", "r/"],
    write: ["a/", "b/", "w/"],
  });
  const statusOf = async (fields) =>
    (await transact(send, { then: [{ ...MOVE, ...fields }] }, headers)).status;
  expect(await statusOf({ lookup: "r/" })).toBe(200);
  const denied = [{ move: "r/" }, { move: "w/" }, { to: "r/" }, { to: "w/" }, { lookup: "w/" }];
  for (const fields of denied) expect([fields, await statusOf(fields)]).toEqual([fields, 403]);
});
