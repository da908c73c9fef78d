/** One caller exhausts a budget of the REST API, and another one still gets its share. */

import { describe, expect, test } from "bun:test";
import { STALL_MS } from "../../../../src/actors/admission/budget";
import { OWN_STALL_MS } from "../../../../src/actors/admission/memory-queue";
import type { AuditRecord } from "../../../../src/api/service/service";
import { INSPECTION_STREAMS_MAX } from "../../../../src/model/limits";
import { healthyDiagnostics, stubMonitor } from "../../../observe/static-diagnostics";
import { inspect } from "../../../support/inspect";
import { until } from "../../../support/until";
import { type TestApiOptions, testApi } from "../test-api";

const LARGE = "v".repeat(100_000);
const MiB = 2 ** 20;

/** Without `signIn`, a caller's name is the address of its connection. */
function shared(limits: TestApiOptions["limits"] = {}) {
  const audited: AuditRecord[] = [];
  const remoteAddress = (request: Request) => request.headers.get("x-from");
  const shortBudgets = () => made.node.handle.status.budgets().filter(({ isShort }) => isShort);
  const { monitor } = stubMonitor({ diagnostics: () => healthyDiagnostics({ shortBudgets }) });
  const made = testApi({ limits, monitor, remoteAddress, audit: (record) => audited.push(record) });
  const tokens = new Map<string, string>();
  const as = (name: string, path: string, init: RequestInit = {}): Promise<Response> => {
    const token = tokens.get(name);
    const headers = {
      "x-from": name,
      ...(token && { authorization: `Bearer ${token}` }),
      ...init.headers,
    };
    return made.api.handle(new Request(`http://localhost${path}`, { ...init, headers }));
  };
  const post = (name: string, path: string, body: object) =>
    as(name, path, { method: "POST", body: JSON.stringify(body) });
  const signIn = async (accounts: Record<string, object>) => {
    tokens.set(
      "admin",
      (await (await post("admin", "/v1/auth/enable", {})).json()).administrator.token,
    );
    for (const [name, rights] of Object.entries(accounts)) {
      tokens.set(
        name,
        (await (await post("admin", "/v1/auth/accounts", { name, ...rights })).json()).token,
      );
    }
  };
  const budget = (name: string) =>
    made.node.handle.status.budgets().find((one) => one.name === name);
  /** Starts a body of 100,000 bytes, sends most of it, and stops. */
  const stall = (name: string, path: string, framing: object = { "content-length": "100000" }) => {
    const body = new ReadableStream({ start: (source) => source.enqueue(new Uint8Array(99_999)) });
    return as(name, path, { method: "POST", body, headers: { ...framing } });
  };
  const setLarge = (name: string) =>
    as(name, "/v1/kv/large", {
      method: "PUT",
      body: LARGE,
      headers: { "content-length": "100000" },
    });
  return { ...made, as, audited, budget, post, setLarge, signIn, stall };
}

const ALL = { read: [""], write: [""], cluster: "operate" };
const EVENTS = { headers: { accept: "text/event-stream" } };

describe("watches", () => {
  test.each([
    ["watch_streams", { watchStreamsMax: 3 }, "watch streams"],
    ["watches", { watchesMax: 3 }, "watches and lock waiters"],
    ["watch_memory", { watchBytesMax: 7_000 }, "the memory of watches"],
  ])("the newest of the largest holder gives way in %s", async (name, limits, noun) => {
    const { as, budget, node, signIn } = shared(limits);
    await signIn({ hog: ALL, other: ALL });
    const watch = (caller: string) => as(caller, "/v1/watch?key=k");
    const held = [await watch("hog"), await watch("hog"), await watch("hog")];
    expect((await (await watch("hog")).json()).detail).toContain(`budget for ${noun}`);
    const other = await watch("other");
    expect(other.status).toBe(200);
    expect(await held[2].text()).toMatch(new RegExp(`"code":"overloaded".*budget for ${noun}`));
    expect([(await watch("hog")).status, (await watch("other")).status]).toEqual([429, 429]);
    for (const { body } of [held[0], held[1], other]) await body?.cancel();
    expect([budget(name)?.used, node.watchCount]).toEqual([0, 0]);
  });

  test("a shared stream that gives way ends each of its watches", async () => {
    const { as, node, post } = shared({ watchStreamsMax: 2 });
    const subscribe = () =>
      post("hog", "/v1/streams", { subscriptions: [{ keys: ["a"] }, { keys: ["b"] }] });
    const [, newest] = [await subscribe(), await subscribe()];
    await until(() => node.watchCount === 4);
    await new Promise(setImmediate);
    expect((await as("other", "/v1/watch?key=k")).status).toBe(200);
    expect(await newest.text()).toMatch(/data: \[0,1\]\n\nevent: end\ndata: {"code":"overloaded"/);
    expect(node.watchCount).toBe(3);
  });

  test("a lock waiter that gives way gets 429 and leaves the queue", async () => {
    const { as, node, post } = shared({ watchesMax: 2 });
    await post("holder", "/v1/locks/l", { ttl: "1h" });
    await as("hog", "/v1/watch?key=k");
    const waiting = post("hog", "/v1/locks/l?wait=10m", { ttl: "1h" });
    await until(() => node.watchCount === 2);
    expect((await as("other", "/v1/watch?key=k")).status).toBe(200);
    expect([(await waiting).status, node.items.size]).toEqual([429, 1]);
  });

  test("unread events abort streams of the caller with the most", async () => {
    const { as, budget, node } = shared({ watchBufferBytesMax: 700_000 });
    const other = await as("other", "/v1/watch?key=k");
    for (let count = 0; count < 10; count++) await as("hog", "/v1/watch?key=k");
    await node.put([["k", LARGE]]);
    expect(node.watchCount).toBe(4);
    expect(budget("watch_buffers")?.holders.map(({ holder }) => holder)).toEqual(["hog", "other"]);
    const reader = other.body?.getReader();
    for (let bytes = 0; bytes < LARGE.length;) bytes += (await reader.read()).value.length;
    await until(() => budget("watch_buffers")?.holders.length === 1);
  });
});

test("why names the holder of an exhausted budget to those who may see it", async () => {
  const { as, signIn } = shared({ watchStreamsMax: 2 });
  await signIn({ hog: ALL, other: { read: ["other/"] } });
  const why = async (name: string) => (await (await as(name, "/v1/why")).json()).summary;
  expect(await why("admin")).toStartWith("all is well");
  for (let count = 0; count < 2; count++) await as("hog", "/v1/watch?key=k");
  const exhausted = "the budget for watch streams is exhausted: 2 of 2 in use, held by";
  expect(await why("admin")).toBe(`${exhausted} account hog (2)`);
  expect(await why("other")).toBe(`${exhausted} other callers (2)`);
  await (await as("other", "/v1/watch?key=other/k")).body?.cancel();
  expect(await why("admin")).toContain("was recently exhausted: 1 of 2 in use");
});

test("why does not attribute the requests of a removed account to the node", async () => {
  const { as, node, setLarge, signIn } = shared({ largeBytesMax: 100_000 });
  await signIn({ hog: ALL });
  await setLarge("hog");
  await as("hog", "/v1/kv/large");
  await node.removeAccount("hog");
  node.run(STALL_MS);
  expect((await (await as("admin", "/v1/why")).json()).summary).toContain("held by other callers");
});

test.each([
  ["a watch that starts", "/v1/watch?key=hog/k"],
  ["a request that is denied", "/v1/kv/other"],
])("the read of %s counts against its caller", async (_, path) => {
  const { as, node, signIn } = shared();
  await signIn({ hog: { read: ["hog/"] } });
  const thaw = node.freeze();
  const response = as("hog", path);
  const reads = async () => {
    const { budgets } = await (await as("admin", "/v1/usage/budgets")).json();
    return budgets.find(({ name }) => name === "reads").holders[0];
  };
  expect(await until(reads)).toMatchObject({ name: "hog", amount: 1 });
  thaw();
  await (await response).body?.cancel();
});

test("an inspection stream gives way", async () => {
  const { as } = shared();
  const open = (name: string) => as(name, "/v1/inspect/live", EVENTS);
  let newest: Response;
  for (let count = 0; count < INSPECTION_STREAMS_MAX; count++) newest = await open("hog");
  expect([(await open("hog")).status, (await open("other")).status]).toEqual([429, 200]);
  expect(await newest.text()).toContain('"code":"overloaded"');
});

describe("large responses", () => {
  const batch = (line: object) => ({
    method: "POST",
    body: `${JSON.stringify(line)}\n`.repeat(16),
  });

  test("stalled ones are aborted only once the reserve is used up", async () => {
    const { as, budget, node, setLarge } = shared({ largeBytesMax: 100_000 });
    await setLarge("other");
    const unread = await as("hog", "/v1/batch?timeout=60s", batch({ get: "large" }));
    const ofSecond = await as("second", "/v1/kv/large");
    expect([ofSecond.status, budget("large_responses")?.holders.length]).toEqual([200, 2]);
    const startMs = node.cluster.clock.nowMs;
    expect((await (await as("third", "/v1/kv/large")).json()).value).toBe(btoa(LARGE));
    expect(node.cluster.clock.nowMs - startMs).toBeLessThan(2 * STALL_MS);
    const ends = await Promise.allSettled([unread.text(), ofSecond.text()]);
    expect(ends.map(({ status }) => status)).toContain("rejected");
  });

  test.each(["/v1/kv/large", "/v1/kv?prefix=l", "/v1/history?key=large"])(
    "%s is not copied for a client that has disconnected",
    async (path) => {
      const { as, budget, setLarge } = shared();
      await setLarge("other");
      const response = await as("hog", path, { signal: AbortSignal.abort() });
      expect(budget("large_responses")?.holders).toEqual([]);
      expect((await response.json()).detail).toContain("the connection closed");
    },
  );

  test("a caller whose unread batch holds the budget can still read the usage", async () => {
    const { as, node, setLarge } = shared({ largeBytesMax: 100_000, readSliceUnits: 2 });
    await setLarge("hog");
    await node.put(["a", "b", "c", "d"].map((key) => [key, "v"]));
    await as("hog", "/v1/batch?timeout=60s", batch({ get: "large" }));
    expect((await as("hog", "/v1/usage")).status).toBe(200);
  });

  test.each([
    ["many small results", { get: "small" }, "medium_responses"],
    [
      "the results of writes",
      { txn: { then: [{ set: "a", value: 1 }, { get: "large" }] } },
      "large_responses",
    ],
  ])("count %s, which all arrive", async (_, line, name) => {
    const { as, budget, node } = shared({ largeBytesMax: 100_000 });
    await node.put([
      ["small", "v".repeat(60_000)],
      ["large", LARGE],
    ]);
    const response = await as("hog", "/v1/batch?timeout=60s", batch(line));
    await until(() => budget(name)?.used > 0);
    expect(budget(name)?.used).toBeLessThan(250_000);
    const lines = (await response.text()).trim().split("\n");
    expect(
      lines.filter((one) => JSON.parse(one).status === 200 && one.length > 60_000),
    ).toHaveLength(16);
    expect(budget(name)?.used).toBe(0);
  });
});

describe("medium requests", () => {
  const value = "v".repeat(30_000);
  test.each([
    ["/set", { key: "k", value }],
    ["/v1/txn", { then: [{ set: "k", value }] }],
    ["/v1/batch", { set: "k", value }],
    ["/v1/batch?stream=true", { set: "k", value }],
  ])("to %s wait for memory, and small ones do not", async (path, json) => {
    const { as, budget, node, post } = shared({ largeBytesMax: 50_000 });
    const body = `${JSON.stringify(json)}\n`;
    const init = { method: "POST", body, headers: { "content-length": `${body.length}` } };
    const thaw = node.freeze();
    const writes = [1, 2, 3, 4, 5].map(async () => (await as("hog", path, init)).text());
    await until(() => inspect(node.simulated).admission.mediumBodies.waiting === 3);
    const small = post("hog", "/set", { key: "small", value: 1 });
    await until(() => budget("writes").used === 3);
    expect(budget("medium_requests").used).toBe(2 * body.length);
    thaw();
    for (const text of await Promise.all(writes)) expect(text).toContain('"revision"');
    expect([(await small).status, node.projection.revision]).toEqual([200, 6]);
    expect(budget("medium_requests").used).toBe(0);
  });

  test("share the limit for waiting bodies with large ones, but keep a part of it", async () => {
    const { as, node, setLarge } = shared({ largeBytesMax: 1, waitingBytesMax: 200_000 });
    const { largeBodies, mediumBodies } = inspect(node.simulated).admission;
    const thaw = node.freeze();
    const large = [setLarge("hog"), setLarge("hog")];
    await until(() => largeBodies.waiting === 2);
    const init = { method: "PUT", body: value, headers: { "content-length": `${value.length}` } };
    const medium = [1, 2, 3, 4].map(() => as("hog", "/v1/kv/k", init));
    expect([(await medium[3]).status, mediumBodies.waiting]).toEqual([429, 2]);
    thaw();
    const responses = await Promise.all([...large, ...medium.slice(0, 3)]);
    expect(responses.filter(({ ok }) => !ok)).toEqual([]);
  });

  test("hold the memory of a response only until the server has it", async () => {
    const { as, budget, node, post } = shared({ largeBytesMax: 50_000 });
    await node.put([["k", value]]);
    const reads = ["/v1/kv/k", "/v1/kv?prefix=k", "/v1/history?key=k", "/v1/kv/k"];
    const responses = await Promise.all([
      ...reads.map((path) => as("hog", path)),
      post("hog", "/v1/txn", { then: [{ set: "a", value: 1 }, { get: "k" }] }),
    ]);
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200]);
    expect(budget("medium_responses").used).toBe(0);
  });
});

describe("uploads", () => {
  const CHUNKED = { "transfer-encoding": "chunked" };

  test.each([
    ["/set", "/set"],
    ["/v1/txn", "/v1/txn"],
    ["/v1/batch", "/v1/batch"],
    ["/v1/leases", "/v1/leases"],
    ["/set in chunks", "/set", CHUNKED],
  ])("stalled ones to %s give way", async (...[, path, framing]) => {
    const { budget, node, setLarge, stall } = shared({ largeBytesMax: 100_000 });
    const stalled = ["a", "b"].map((name) => stall(name, path, framing));
    await until(() => budget("large_requests")?.holders.length === 2);
    node.run(STALL_MS);
    expect((await setLarge("other")).status).toBe(200);
    expect(await (await Promise.race(stalled)).json()).toMatchObject({
      status: 429,
      outcome: "not_applied",
      detail: expect.stringContaining("budget for large requests"),
    });
  });

  test("a chunked body is handled like any other", async () => {
    const { as, budget, node } = shared();
    const response = await as("a", "/v1/kv/k", { method: "PUT", body: LARGE, headers: CHUNKED });
    expect([response.status, node.items.size, budget("large_requests")?.used]).toEqual([200, 1, 0]);
  });

  test("those that no right could allow are refused unread, and audited", async () => {
    const { audited, budget, signIn, stall } = shared();
    await signIn({ none: {}, reader: { read: [""] } });
    for (const [name, path, framing] of [
      ["none", "/set"],
      ["none", "/set", CHUNKED],
      ["none", "/v1/txn"],
      ["none", "/v1/batch"],
      ["reader", "/set"],
    ]) {
      const problem = await (await stall(name, path, framing)).json();
      expect(problem).toMatchObject({ status: 403, outcome: "not_applied" });
      expect(audited.pop()).toMatchObject({ account: name, action: "upload", code: "forbidden" });
    }
    expect(budget("large_requests")?.used).toBe(0);
    void stall("reader", "/v1/txn");
    await until(() => budget("large_requests")?.used === 100_000);
  });
});

describe("a backup", () => {
  test("ends when its account is removed", async () => {
    const { as, budget, node, signIn } = shared();
    await signIn({ operator: ALL });
    const response = await as("operator", "/v1/backup");
    await node.removeAccount("operator");
    expect([node.pinnedCopies, budget("downloads")?.used]).toEqual([0, 0]);
    expect((await Promise.allSettled([response.bytes()]))[0].status).toBe("rejected");
  });

  test("counts overwritten values, which only one unread backup may keep", async () => {
    const { as, node } = shared({ downloadBytesMax: 2 * MiB + 1_000 });
    await node.put([["k", LARGE]]);
    const backup = async () => (await as("hog", "/v1/backup")).status;
    expect([await backup(), await backup(), await backup()]).toEqual([200, 200, 429]);
    node.run(2 * STALL_MS);
    expect(node.pinnedCopies).toBe(2);
    await node.put([["k", LARGE]]);
    node.run(2 * STALL_MS);
    expect(node.pinnedCopies).toBe(1);
    expect((await as("other", "/v1/backup")).status).toBe(200);
  });
});

describe("a caller's own requests", () => {
  /** JSON escapes each character as six bytes. */
  const ESCAPED = "\u0001".repeat(150_000);
  const BYTES_PER_MS = 25;

  test.each([
    ["/v1/kv/k", {}],
    ["/v1/batch", { method: "POST", body: '{"get":"k"}\n' }],
  ])("do not cut off its reader of %s at 25 KB/s", async (path, init) => {
    const { as, node } = shared({ largeBytesMax: 100_000 });
    await node.put([["k", ESCAPED]]);
    const slow = await as("a", path, init);
    const thaw = node.freeze();
    const waiting = as("a", "/v1/kv/k?timeout=60s");
    const ticker = setInterval(() => node.run(0));
    let received = 0;
    try {
      for await (const { length } of slow.body) {
        received += length;
        for (let step = 0; step < 10; step++) {
          await new Promise(setImmediate);
          node.run(length / BYTES_PER_MS / 10);
        }
      }
    } finally {
      clearInterval(ticker);
      thaw();
    }
    expect(received / BYTES_PER_MS).toBeGreaterThan(OWN_STALL_MS);
    expect((await waiting).status).toBe(200);
  });

  test("do not abort its paused backup", async () => {
    const { as, node } = shared({ downloadBytesMax: 1 });
    await node.put([["k", LARGE]]);
    const paused = await as("a", "/v1/backup");
    await new Promise(setImmediate);
    node.run(2 * OWN_STALL_MS);
    expect((await as("a", "/v1/backup")).status).toBe(429);
    expect((await paused.bytes()).length).toBeGreaterThan(0);
  });
});
