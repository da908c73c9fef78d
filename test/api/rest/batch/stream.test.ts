import { describe, expect, test } from "bun:test";
import {
  BATCH_SMALL_RESULTS_BYTES_MAX,
  BATCH_STREAM_LINE_BYTES_MAX,
  BATCH_STREAM_PENDING_BYTES_MAX,
  BATCH_STREAM_PENDING_MAX,
  BATCH_STREAMS_MAX,
} from "../../../../src/model/limits";
import { until } from "../../../support/until";
import { guardedApi } from "../accounts/accounts";
import { testApi } from "../test-api";
import { openStream } from "./open-stream";

const times = (length: number, operation: object) => Array.from({ length }, () => operation);
const turns = async (count: number) => {
  for (let turn = 0; turn < count; turn++) await new Promise(setImmediate);
};
const budgetOf = async ({ send }, name: string) =>
  (await send("GET", "/v1/usage")).json().budgets.find((budget) => budget.name === name);

describe("POST /v1/batch?stream=true", () => {
  test("answers each line while the request is open, and counts each group", async () => {
    const { api, send } = testApi();
    const stream = await openStream(api);
    expect((await stream.nextLine()).headers).toMatchObject({
      "x-balsa-cluster": stream.response.headers.get("x-balsa-cluster"),
      "x-balsa-leader": "1",
      "x-balsa-supports": expect.stringContaining("max-txn-ops="),
    });
    stream.send({ set: "a", value: 1 });
    expect(await stream.nextLine()).toMatchObject({ position: 0, status: 200 });
    stream.write("\n");
    expect(await stream.nextLine()).toBe("");
    stream.write('{"get":"a"}\nnot JSON\n');
    const outcomes = [await stream.next(), await stream.next()];
    expect(outcomes.sort((a, b) => a.position - b.position)).toMatchObject([
      { position: 1, status: 200, body: { value: 1 } },
      { position: 2, status: 400 },
    ]);
    stream.end();
    expect([await stream.next(), await stream.next()]).toEqual([{ end: null }, null]);
    const series = 'balsa_http_requests_total{method="POST",route="/v1/batch",status="200"} 3';
    expect((await send("GET", "/metrics")).text).toContain(series);
  });

  test("reads a BOM, CRLF and a missing last line break, wherever the chunks end", async () => {
    const { api } = testApi();
    const body = Buffer.from('\uFEFF{"set":"é","value":"😀"}\r\n{"set":"b","value":2}');
    for (const size of [1, 5, body.length]) {
      const stream = await openStream(api);
      for (let at = 0; at < body.length; at += size) stream.write(body.subarray(at, at + size));
      stream.end();
      expect([await stream.next(), await stream.next(), await stream.next()]).toMatchObject([
        { status: 200, body: { key: "é" } },
        { status: 200, body: { key: "b" } },
        { end: null },
      ]);
    }
  });

  test.each([
    ["too_large", Buffer.from("x".repeat(BATCH_STREAM_LINE_BYTES_MAX + 1))],
    ["invalid_request", Buffer.from('{"get":"\xff"}', "latin1")],
  ])("ends with %s after the outcomes of the earlier lines", async (code, bad) => {
    const { api, node } = testApi();
    const stream = await openStream(api);
    const [before, after] = ['{"set":"a","value":1}\n', '\n{"set":"b","value":1}\n'];
    stream.write(Buffer.concat([Buffer.from(before), bad, Buffer.from(after)]));
    expect([await stream.next(), await stream.next(), await stream.next()]).toMatchObject([
      { position: 0, status: 200 },
      { end: { code, outcome: "not_applied" } },
      null,
    ]);
    expect([...node.items.keys()]).toEqual(["a"]);
  });

  test.each([
    [{ "idempotency-key": "a" }, 400],
    [{ "content-encoding": "gzip" }, 415],
    [{ "x-balsa-cluster": "0".repeat(32) }, 400],
    [{ origin: "http://other.example" }, 403],
  ])("refuses a request with %j", async (headers, status) => {
    expect((await openStream(testApi().api, headers)).response.status).toBe(status);
  });

  test("lets a stale read overtake a write, and reports the loss of the leader", async () => {
    const { api, node } = testApi({ nodes: 3 });
    const stream = await openStream(api);
    expect((await stream.nextLine()).headers["x-balsa-leader"]).toBe("2");
    const resume = node.freeze();
    node.isolate();
    stream.send({ set: "a", value: 1 }, { get: "a", consistency: "stale" });
    await turns(2);
    resume();
    const lines = [];
    while (lines.at(-1)?.position !== 0) lines.push(await stream.nextLine());
    expect(lines.flatMap(({ position }) => position ?? [])).toEqual([1, 0]);
    expect(lines.findLast(({ headers }) => headers).headers).not.toHaveProperty("x-balsa-leader");
  });

  test("checks the credentials of each group", async () => {
    const { add, api, node } = await guardedApi();
    const { headers } = await add({ name: "ann", write: [""] });
    const stream = await openStream(api, headers);
    stream.send({ set: "a", value: 1 });
    expect(await stream.next()).toMatchObject({ status: 200 });
    await node.removeAccount("ann");
    stream.send({ set: "b", value: 1 });
    expect(await stream.next()).toMatchObject({ end: { code: "unauthenticated" } });
    expect([...node.items.keys()]).toEqual(["a"]);
  });

  test("ends when authentication is turned on", async () => {
    const { api, send } = testApi();
    const stream = await openStream(api);
    await send("POST", "/v1/auth/enable");
    stream.send({ get: "a" });
    expect(await stream.next()).toMatchObject({ end: { code: "unauthenticated" } });
  });

  test("ends when its node prepares to stop, and no other one opens", async () => {
    const { api, node } = testApi();
    const stream = await openStream(api);
    await node.simulated.running.actor.handOver();
    expect(await stream.next()).toMatchObject({ end: { code: "shutting_down" } });
    expect((await openStream(api)).response.status).toBe(503);
  });

  test.each([
    ["arrives after the end line", 0],
    ["arrives while the last outcomes are awaited", 1],
    ["waits for earlier lines when the stream ends", 5],
  ])("does not run an operation that %s", async (_, runningLines) => {
    const { add, admin, api, node } = await guardedApi();
    const { headers } = await add({ name: "ann", write: [""] });
    for (let count = 1; count < BATCH_STREAMS_MAX; count++) await openStream(api, headers);
    const stream = await openStream(api, headers);
    await stream.nextLine();
    const { promise, resolve } = Promise.withResolvers();
    node.on("txn", (_, proceed) => promise.then(proceed));
    const value = "x".repeat(BATCH_STREAM_PENDING_BYTES_MAX / 5 + 1);
    stream.send(...times(runningLines, { set: "running", value }));
    if (runningLines === 5) stream.send({ set: "late", value });
    await turns(20);
    // Unlike a shutdown, an eviction leaves the node able to run the operation.
    await openStream(api, admin.headers);
    await turns(20);
    stream.send({ set: "late", value });
    await turns(20);
    resolve();
    for (let left = runningLines; left > 0; left--) expect((await stream.next()).status).toBe(200);
    expect(await stream.next()).toMatchObject({ end: { code: "overloaded" } });
    expect(node.seen("txn")).toHaveLength(runningLines);
  });

  test("declines only a get whose value exceeds max_get_bytes, and frees its memory", async () => {
    const made = testApi();
    const values = { fits: "é".repeat(50_000), text: `${"é".repeat(50_000)}x` };
    await made.node.put(Object.entries(values));
    const stream = await openStream(made.api, {}, "&max_get_bytes=100000");
    const run = (operation: object, on = stream) => {
      on.send(operation);
      return on.next();
    };
    const declined = { status: 413, declined: true, body: { code: "too_large" } };
    expect(await run({ get: "text" })).toMatchObject(declined);
    expect(await run({ get: "text", consistency: "stale" })).toMatchObject(declined);
    expect(await budgetOf(made, "large_responses")).toMatchObject({ used: 0 });
    expect((await run({ get: "fits" })).body.value).toBe(values.fits);
    expect(await run({ txn: { then: [{ get: "text" }] } })).toMatchObject({ status: 200 });
    expect((await run({ get: "text" }, await openStream(made.api))).body.value).toBe(values.text);
    expect((await openStream(made.api, {}, "&max_get_bytes=0")).response.status).toBe(400);
  });

  test("stops reading from a client that does not read, and continues when it does", async () => {
    const { api, node } = testApi();
    const stream = await openStream(api);
    const count = 4 * BATCH_STREAM_PENDING_MAX;
    stream.send(...times(count, { get: "a", consistency: "stale" }));
    await until(() => node.reads.length >= BATCH_STREAM_PENDING_MAX);
    await turns(20);
    // The response body holds a few chunks of outcomes too.
    expect(node.reads.length).toBeLessThan(3 * BATCH_STREAM_PENDING_MAX);
    for (let left = count; left > 0; left--) expect((await stream.next()).status).toBe(404);
  });

  test("stops reading while its running lines are large", async () => {
    const { api, node } = testApi();
    const { promise: mayProceed, resolve } = Promise.withResolvers<void>();
    node.on("txn", (_, proceed) => mayProceed.then(proceed));
    const stream = await openStream(api);
    const lines = Math.ceil(BATCH_STREAM_PENDING_BYTES_MAX / 50_000);
    stream.send(...times(2 * lines, { set: "a", value: "x".repeat(50_000) }));
    await turns(20);
    expect(node.seen("txn")).toHaveLength(lines);
    resolve();
    for (let left = 2 * lines; left > 0; left--) expect((await stream.next()).status).toBe(200);
  });

  test("counts long keys until they are sent, and drops their client at a shutdown", async () => {
    const made = testApi();
    const stream = await openStream(made.api);
    stream.send(...times(100, { get: "k".repeat(50_000), consistency: "stale" }));
    await turns(20);
    expect(made.node.reads.length).toBeLessThan(20);
    await made.node.simulated.running.actor.handOver();
    expect((await budgetOf(made, "batch_streams")).used).toBe(0);
  });

  test("counts unread results as medium responses, and frees them at a disconnect", async () => {
    const made = testApi();
    await made.node.put([["a", "x".repeat(10_000)]]);
    const stream = await openStream(made.api);
    for (let bytes = 0; bytes < 2 * BATCH_SMALL_RESULTS_BYTES_MAX; bytes += 10_000) {
      stream.send({ get: "a", consistency: "stale" });
      await turns(1);
    }
    expect((await budgetOf(made, "medium_responses")).used).toBeGreaterThan(400_000);
    await stream.disconnect();
    expect((await budgetOf(made, "medium_responses")).used).toBe(0);
    expect((await budgetOf(made, "batch_streams")).used).toBe(0);
  });

  test("takes a stream from the caller with the most when the budget is exhausted", async () => {
    const { add, admin, api } = await guardedApi();
    const { headers } = await add({ name: "ann", write: [""] });
    for (let count = 1; count < BATCH_STREAMS_MAX; count++) await openStream(api, headers);
    const newest = await openStream(api, headers);
    expect((await openStream(api, headers)).response.status).toBe(429);
    expect((await openStream(api, admin.headers)).response.status).toBe(200);
    expect(await newest.next()).toMatchObject({ end: { code: "overloaded" } });
  });
});
