/** The client follows what nodes announce, and learns the rest from its requests. */
import { describe, expect, test } from "bun:test";
import { EndpointSupport } from "../../../src/client/http/endpoint-support";
import { defaultRuntime } from "../../../src/client/http/runtime";
import { LOCK_TRY_MS } from "../../../src/client/model/limits";
import { formatAnnouncement, parseAnnouncement } from "../../../src/model/announcement";
import { LEVEL_MAX } from "../../../src/model/levels";
import { testApi } from "../../api/rest/test-api";
import { shareAllStreams } from "../../support/client-tuning";
import { type Intercept, refusal, startStage, unannounced } from "../queue/queue-stage";

const header = (level: number, txnOperationsMax = 128) =>
  formatAnnouncement(level, { txnOperationsMax, requestBytesMax: 4096 });

function setUp() {
  const clock = { nowMs: 0 };
  const runtime = { ...defaultRuntime, nowMs: () => clock.nowMs };
  return { clock, support: new EndpointSupport(runtime, async () => true) };
}

describe("the announcement", () => {
  test("is in successes and errors", async () => {
    const { send } = testApi({ requestLimits: { txnOperationsMax: 7, requestBytesMax: 4096 } });
    for (const path of ["/v1/kv/absent", "/livez", "/unknown"]) {
      const announced = (await send("GET", path)).headers.get("x-balsa-supports");
      expect(announced).toBe(`level=${LEVEL_MAX}, max-txn-ops=7, max-request-bytes=4096`);
    }
  });

  test("may have unknown members, and is ignored if it is malformed", () => {
    expect(parseAnnouncement(`top-level=9, ${header(5)}, later`)?.level).toBe(5);
    for (const text of ["", "level=6", header(-1), header(6, 0), header(6, 1.5)]) {
      expect(parseAnnouncement(text)).toBeNull();
    }
  });
});

describe("a feature", () => {
  test("is kept if the health check is slower than the timeout", async () => {
    const { batches } = setUp().support;
    for (let round = 0; round < 3; round++) {
      batches.observeRequest()("timedOut");
      await Promise.resolve();
      expect(batches.isMissing).toBe(false);
    }
  });
});

describe("the operation limit", () => {
  test("follows the announcement up to the default", () => {
    const { support } = setUp();
    const limits = [header(6, 7), header(6, 1000), header(6, 20), null].map((text) => {
      support.recordHeader(text);
      return support.operationsMax;
    });
    expect(limits).toEqual([7, 128, 20, 128]);
  });
});

test.each([true, false])("low limits cost refusals only unannounced (header: %p)", (hasHeader) => {
  using stage = startStage({ txnOperationsMax: 7, requestBytesMax: 4096 });
  const { settle, spawn, until } = stage;
  let refusals = 0;
  const intercept: Intercept = async (body, send, url) => {
    const response = await (hasHeader ? send() : unannounced(body, send, url));
    if (!response.ok) refusals++;
    return response;
  };
  const { client, queue } = spawn({ intercept });
  const keys = Array.from({ length: 20 }, (_, at) => `key-${at}`);
  for (const key of keys) settle(client.set(key, 1));
  settle(client.getMany(keys));
  settle(queue.addMany(keys.map((_, at) => ({ value: "x".repeat(at * 100) }))));
  let done = 0;
  const worker = settle(queue.work(() => done++, { concurrency: 20 }));
  until(() => done === 20);
  settle(worker.close());
  expect(refusals > 0).toBe(!hasHeader);
});

test("calls succeed behind a proxy that refuses some batches", () => {
  using stage = startStage();
  let requests = 0;
  let refusals = 0;
  const intercept: Intercept = (body, send, url) => {
    if (++requests % 2 === 1) return null;
    if (!url.includes("/v1/batch")) return unannounced(body, send, url);
    refusals++;
    return refusal("not_found", 404);
  };
  const { client } = stage.spawn({ batching: true, intercept });
  for (let round = 0; round < 6; round++) {
    stage.settle(Promise.all([1, 2, 3].map((value) => client.set("key", value))));
  }
  expect(stage.settle(client.get("key"))).toMatchObject({ value: 3, version: 18 });
  expect(refusals).toBe(1);
});

const EVENTS = { headers: { "content-type": "text/event-stream" } };
describe.each([
  ["response", () => new Promise<Response>(() => {})],
  ["body", async () => new Response(new ReadableStream(), EVENTS)],
])("behind a proxy that buffers the %s of a shared stream", (_, buffer) => {
  const intercept: Intercept = (_body, _send, url) =>
    url.endsWith("/v1/streams") ? buffer() : null;

  test("a watch uses its own route", () => {
    using stage = startStage();
    const client = shareAllStreams(stage.spawn({ intercept }).client);
    const { revision } = stage.settle(client.set("key", 1));
    const { value } = stage.settle(client.watch({ key: "key", from: revision }).next());
    expect(value).toMatchObject({ events: [{ value: 1 }] });
  });

  test("a lock uses its own route after two attempts", () => {
    using stage = startStage();
    const client = shareAllStreams(stage.spawn({ intercept }).client);
    const held = client.lock("job", () => "held");
    stage.cluster.run(2 * LOCK_TRY_MS);
    expect(stage.settle(held)).toBe("held");
  });
});
