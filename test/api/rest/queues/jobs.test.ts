/** Adding, changing and reading jobs and queues over HTTP. */
import { describe, expect, test } from "bun:test";
import { LEVEL_MIN } from "../../../../src/model/levels";
import { queueApi } from "./queue-api";

const times = (length) => Array.from({ length }, (_, at) => at);
const addJob = (value, fields = {}) => ({ add_job: { queue: "q", value, ...fields } });
const cancel = (id, fields = {}) => ({ cancel_job: { queue: "q", id, ...fields } });
const reschedule = (id, delay, fields = {}) => ({
  reschedule_job: { queue: "q", id, delay, ...fields },
});

describe("an add", () => {
  test("skips an ID that is in the queue, and repeats with its generated one", async () => {
    const { add, status } = queueApi();
    expect([await add(1, { id: "a" }), await add(2, { id: "a" })]).toEqual([
      { id: "a", added: true },
      { id: "a", added: false },
    ]);
    const first = await add(1, {}, "k");
    expect(await add(1, {}, "k")).toEqual({ id: first.id, added: true });
    expect(await add(2, {}, "k")).toMatchObject({ code: "idempotency_mismatch" });
    expect((await add(1)).id).not.toBe((await add(1)).id);
    expect((await status()).counts.ready).toBe(4);
  });

  test("with once skips an ID after its job, until the marker expires or a cancel", async () => {
    const { add, claim, end, node, txn } = queueApi();
    const isAdded = async () => (await add(1, { id: "a", once: "10s" })).added;
    await isAdded();
    await end("complete", await claim(), { keep: "1s" });
    node.run(5_000);
    expect(await isAdded()).toBe(false);
    node.run(6_000);
    expect(await isAdded()).toBe(true);
    await txn(cancel("a"));
    expect(await isAdded()).toBe(true);
  });

  test("with the default once is blocked only as long as a kept job is kept", async () => {
    const { add, claim, end, node } = queueApi();
    const isAdded = async () => (await add(1, { id: "a", once: true })).added;
    await isAdded();
    await end("complete", await claim(), { keep: "2s" });
    expect(await isAdded()).toBe(false);
    node.run(3_000);
    expect(await isAdded()).toBe(true);
  });

  test("discards the result of an earlier job with its ID", async () => {
    const { add, claim, end, find, txn } = queueApi();
    await add(1, { id: "a" });
    await end("complete", await claim(), { result: 1, keep: "1h" });
    await add(2, { id: "a" });
    await txn(cancel("a"));
    expect(await find("a")).toBeUndefined();
  });

  test.each([
    [{ queue: "" }, "queue must have 1 to 512 bytes"],
    [{ queue: "é".repeat(257) }, "queue must have 1 to 512 bytes"],
    [{ id: "i".repeat(257) }, "id must have 1 to 256 bytes"],
    [{ priority: 10 }, "priority must be"],
    [{ delay: 5 }, "delay must be a duration"],
    [{ delay: "36600d" }, "delay must be a duration"],
    [{ once: "1h" }, "once needs an id"],
    [{ value: undefined }, "value"],
    [{ encoding: "base64" }, "not base64"],
    [{ name: "mail" }, "name"],
  ])("is refused with %j", async (fields, detail) => {
    const { add, node } = queueApi();
    expect(await add(1, fields)).toMatchObject({
      status: 400,
      detail: expect.stringContaining(detail),
    });
    expect(node.entries).toEqual([]);
  });

  test("has the size limit of a value", async () => {
    const { add } = queueApi();
    expect(await add("x".repeat(2 ** 20))).toMatchObject({ added: true });
    expect(await add("x".repeat(2 ** 20 + 1))).toMatchObject({ status: 413, limit: 2 ** 20 });
  });

  test("needs level 7, like a claim, but reads do not", async () => {
    const { add, node, post, status } = queueApi({ limits: { upgradesManually: true } });
    Object.assign(node.projection.state, { level: LEVEL_MIN });
    const refusal = { code: "not_enabled", outcome: "not_applied" };
    expect(await add(1)).toMatchObject(refusal);
    expect(await post("jobs/claim", { queue: "q", ttl: "1s" })).toMatchObject(refusal);
    expect((await status()).counts.ready).toBe(0);
  });
});

describe("a transaction", () => {
  test("cancels and reschedules jobs in every state", async () => {
    const { claim, end, find, keys, txn } = queueApi({ nodes: 3 });
    const ids = ["dead", "active", "ready"];
    await txn(
      ...ids.map((id) => addJob(1, { id, priority: 2 })),
      addJob(1, { id: "delayed", delay: "1h" }),
    );
    await end("fail", await claim(), { error: "no", dead: true });
    await claim();
    const changed = async (...operations) =>
      (await txn(...operations)).results.map((one) => one.changed);
    const all = [...ids, "delayed", "none"];
    expect(
      await changed(...all.map((id) => reschedule(id, "1m", { if_state: "waiting" }))),
    ).toEqual([false, false, true, true, false]);
    expect(await changed(...all.map((id) => reschedule(id, "0s")))).toEqual([
      true,
      false,
      true,
      true,
      false,
    ]);
    expect(await find("dead")).toMatchObject({ state: "ready", attempts: 0, priority: 2 });
    const ready = await find("ready");
    expect(await changed(reschedule("ready", "0s"))).toEqual([true]);
    expect(await find("ready")).toEqual(ready);
    expect(
      await changed(
        cancel("ready", { if_revision: ready.revision + 1 }),
        cancel("dead", { if_state: "dead" }),
      ),
    ).toEqual([false, false]);
    expect(await changed(...all.map((id) => cancel(id)))).toEqual([true, true, true, true, false]);
    expect(keys()).toEqual([]);
  });

  test("keeps the attempts and the error of a job that it reschedules", async () => {
    const { add, claim, end, find, txn } = queueApi();
    await add(1, { id: "a" });
    await end("fail", await claim(), { error: "refused" });
    await txn(reschedule("a", "0s"));
    expect(await find("a")).toMatchObject({ state: "ready", attempts: 1, error: "refused" });
  });

  test("finds a job that has moved since its node last applied an entry", async () => {
    const { node, post } = queueApi({ nodes: 3 });
    const leader = queueApi({ node: node.peer(2) });
    await leader.add(1, { id: "a" });
    node.run(200);
    node.fallBehind();
    await leader.claim();
    const canceled = await post("txn", { then: [cancel("a")] }, "k");
    expect(canceled.results).toEqual([{ changed: true }]);
    expect(await post("txn", { then: [cancel("a")] }, "k")).toEqual(canceled);
    expect(leader.keys()).toEqual([]);
  });

  test("replaces a running job with a new one", async () => {
    const { add, claim, end, find, keys, txn } = queueApi();
    await add("old", { id: "a" });
    const [job, { revision }] = [await claim(), await find("a")];
    await txn(addJob("new", { id: "a", replace: true }));
    expect(await find("a")).toMatchObject({ state: "ready", value: "new", attempts: 0 });
    expect((await find("a")).revision).toBeGreaterThan(revision);
    expect(await end("complete", job)).toMatchObject({ code: "claim_lost" });
    expect(keys()).toHaveLength(2);
  });

  test.each([
    [addJob(1, { id: "a" }), addJob(2, { id: "a" })],
    [cancel("a"), addJob(2, { id: "a" })],
    [addJob(1), { set: "q/jobs/x", value: 1 }],
    [{ delete_prefix: "q" }, addJob(1)],
    [addJob(1), addJob(1, { queue: "q/dead" })],
  ])("is refused with %j and %j", async (one, other) => {
    const { keys, txn } = queueApi();
    expect(await txn(one, other)).toMatchObject({ status: 400, outcome: "not_applied" });
    expect(keys()).toEqual([]);
  });

  test("counts the keys that its deletes remove beside job operations", async () => {
    const { txn } = queueApi();
    await txn({ set: "q/config", value: 1 }, { set: "d/1", value: 1 }, { set: "d/2", value: 1 });
    const { results } = await txn(
      addJob(1),
      { delete_prefix: "d/" },
      { set: "q/config", value: 2 },
      { list: "q/ready/" },
    );
    expect(results).toMatchObject([
      { added: true },
      { deleted: 2 },
      { version: 2 },
      { items: [{}] },
    ]);
  });
});

describe("reading", () => {
  test("lists jobs in order, and omits those that have moved since the first page", async () => {
    const { list, txn } = queueApi();
    await txn(...times(5).map((at) => addJob(at, { id: `j${at}`, delay: "1m" })));
    const seen = [];
    for (let query = ""; query !== null;) {
      const { items, next_cursor } = await list(`&state=delayed&limit=2${query}`);
      for (const { id, value } of items)
        seen.push(value, (await txn(reschedule(id, "1h"))).succeeded);
      query = next_cursor && `&cursor=${next_cursor}`;
    }
    expect(seen).toEqual(times(5).flatMap((at) => [at, true]));
    expect((await list("&state=delayed&keys_only=true")).items[0]).not.toHaveProperty("value");
    expect((await list("&state=retrying")).items).toEqual([]);
    expect(await list("&cursor=abc")).toMatchObject({ status: 400 });
  });

  test("ends a page at its size", async () => {
    const { add, call, list } = queueApi();
    for (const _ of times(5)) await add("x".repeat(1_000_000));
    const { items, next_cursor } = await list();
    for (const other of ["queue=other", "queue=q&state=dead"])
      expect(await call("GET", `jobs?${other}&cursor=${next_cursor}`)).toMatchObject({
        status: 400,
      });
    expect([items.length, (await list(`&cursor=${next_cursor}`)).items.length]).toEqual([4, 1]);
  });

  test.each([
    ["complete", { result: 3, keep: "1h" }, { state: "completed", result: 3 }],
    ["complete", {}, undefined],
    ["fail", { error: "no", dead: true }, { state: "dead", error: "no" }],
  ])("waits for a job to %s with %j", async (how, fields, expected) => {
    const { add, claim, end, find, node } = queueApi();
    await add(1, { id: "a" });
    expect(await find("a", "&wait=1ms")).toMatchObject({ state: "ready" });
    const waiting = find("a", "&wait=10m");
    await end("fail", await claim(), { error: "again", delay: "0s" });
    await end(how, await claim(), fields);
    await add("the next job", { id: "a" });
    expect(await waiting).toEqual(expected && expect.objectContaining(expected));
    expect(node.watchCount).toBe(0);
  });

  test("counts jobs, but not the keys of a queue in one of its folders", async () => {
    const { add, claim, end, status } = queueApi();
    for (const queue of ["q", "q", "q", "q/dead", "q/active"]) await add(1, { queue });
    await add(1, { delay: "1h" });
    await end("fail", await claim(), { error: "no", dead: true });
    await claim();
    expect(await status()).toMatchObject({
      counts: { ready: 1, delayed: 1, active: 1, dead: 1 },
      orphaned: 0,
      workers: [{ active: 1, alive: true }],
      waiting_since_ms: expect.any(Number),
    });
  });

  test("lists the queues that exist, also those that appear or vanish later", async () => {
    const { add, call, txn } = queueApi();
    const names = async (query = "") =>
      (await call("GET", `queues${query}`)).items.map(({ queue }) => queue);
    await txn({ set: "users/dead/ann", value: 1 }, { set: "org/workers/7", value: null });
    for (const queue of ["b", "a/1"]) await add(1, { queue });
    expect(await names()).toEqual(["a/1", "b"]);
    await add(1, { queue: "a/2", delay: "1h" });
    await call("PUT", "queues", { queue: "c", paused: true });
    await txn({ delete_prefix: "b/" });
    expect([await names(), await names("?prefix=a/")]).toEqual([
      ["a/1", "a/2", "c"],
      ["a/1", "a/2"],
    ]);
    const { next_cursor } = await call("GET", "queues?limit=2");
    expect(await names(`?cursor=${next_cursor}`)).toEqual(["c"]);
  });
});

test("a pause is refused for a name that is only a prefix", async () => {
  const { add, call } = queueApi();
  const pause = (queue) => call("PUT", "queues", { queue, paused: true });
  await add(1, { queue: "q/mail" });
  for (const queue of ["q", "q/mail/", "none/"])
    expect(await pause(queue)).toMatchObject({ status: 400 });
  for (const queue of ["q/mail", "empty"])
    expect(await pause(queue)).toMatchObject({ queue, paused: true });
});

test("an account lists only its queues, and adds without an ID by the right to write", async () => {
  const { add, call, post } = queueApi();
  const headersOf = async (name, rights) => ({
    authorization: `Bearer ${(await post("auth/accounts", { name, ...rights })).token}`,
  });
  const [reader, writer] = [
    await headersOf("reader", { read: ["a/"] }),
    await headersOf("writer", { write: ["a/"] }),
  ];
  for (const queue of ["a", "b"]) await add(1, { queue });
  await post("auth/enable");
  const page = await call("GET", "queues?limit=1", undefined, reader);
  expect(page).toMatchObject({ items: [{ queue: "a" }], next_cursor: null });
  expect(await call("GET", "queues", undefined, writer)).toMatchObject({ status: 403 });
  expect(await call("GET", "queues?prefix=b", undefined, reader)).toMatchObject({ status: 403 });
  expect(await call("POST", "jobs", { queue: "a", value: 1 }, writer)).toMatchObject({
    added: true,
  });
  expect(await call("POST", "jobs", { queue: "a", value: 1, id: "x" }, writer)).toMatchObject({
    status: 403,
  });
});
