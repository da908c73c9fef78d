/** Bursts on the etcd port wait through flow control, within the budgets, and starve no one. */
import { expect, spyOn, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { STALL_MS } from "../../../src/actors/admission/budget";
import { Gateway } from "../../../src/api/etcd/gateway";
import { messageMemory } from "../../../src/api/etcd/message-memory";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { STATUS } from "../../../src/api/grpc/calls";
import { DEFAULT_WINDOW } from "../../../src/api/grpc/h2/frames";
import {
  CALL_BYTES,
  CALLS_MIN,
  CALLS_USUAL,
  CreditPool,
  NARROW_WINDOW,
  WIDE_WINDOW_BYTES,
} from "../../../src/api/grpc/h2/intake";
import { LEASES_MAX } from "../../../src/model/limits";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { inspect } from "../../support/inspect";
import { FrameClient, framed, put } from "../grpc/frame-client";
import { PacedClient } from "../grpc/paced-client";
import { testEtcd } from "./test-calls";

const BUDGET_BYTES = 200_000;
const ROUNDS_MAX = 5_000;
const MEMORY_BUDGETS = /^(medium|large)_/;
const key = Buffer.from("k");
const get = encode("RangeRequest", { key });

const times = <T>(count: number, make: (at: number) => T) =>
  Array.from({ length: count }, (_, at) => make(at));

function bursting(limits = {}, pool = new CreditPool(), nodes = 1) {
  const etcd = testEtcd({ nodes, limits: { largeBytesMax: BUDGET_BYTES, ...limits } });
  const clients: PacedClient[] = [];
  const peaks: Record<string, number> = {};
  const budgets = () =>
    etcd.node.handle.status.budgets().filter(({ name }) => MEMORY_BUDGETS.test(name));
  const used = (name: string) => budgets().find((one) => one.name === name).used;
  const connect = (options = {}) => {
    const memory = messageMemory(etcd.service);
    const frames = new FrameClient(etcd.calls, memory, `client-${clients.length}`, undefined, pool);
    clients.push(new PacedClient(frames, options));
    return clients.at(-1);
  };
  const exchange = async (rounds = 1) => {
    for (let round = 0; round < rounds; round++) {
      await Promise.all(clients.map((client) => client.exchange()));
      for (const { name, used } of budgets()) peaks[name] = Math.max(peaks[name] ?? 0, used);
    }
  };
  // Virtual time advances in each turn of the event loop, so a real pause could expire the calls.
  const runUntil = async (isDone: () => boolean) => {
    for (let round = 0; round < ROUNDS_MAX; round++) if (await exchange().then(isDone)) return;
    throw new Error(`gave up waiting for ${isDone}`);
  };
  const finish = (...some: PacedClient[]) => runUntil(() => some.every(({ isDone }) => isDone));
  const isIdle = () => budgets().every((budget) => budget.used === 0);
  return { ...etcd, connect, exchange, finish, isIdle, peaks, pool, runUntil, used };
}

const statusesOf = (...clients: PacedClient[]) => [
  ...new Set(clients.flatMap(({ calls }) => calls.map(({ status }) => status))),
];

const CAMPAIGN = { fields: { ":path": "/v3electionpb.Election/Campaign" } };

test.each([1_000, 10_000, 60_000, 200_000])(
  "puts of %i bytes wait instead of being refused",
  async (bytes) => {
    const made = bursting({ proposalsMax: 4, admissionWaitersMax: 4 });
    const client = made.connect();
    const resume = made.node.freeze();
    times(60, () => client.call("KV/Put", put(bytes)));
    await made.exchange(10);
    expect(statusesOf(client)).toEqual([null]);
    expect(client.sentBytes).toBeLessThan(BUDGET_BYTES + bytes + 60 * DEFAULT_WINDOW);
    resume();
    await made.finish(client);
    expect(statusesOf(client)).toEqual([STATUS.OK]);
    expect(Math.max(...Object.values(made.peaks))).toBeLessThan(BUDGET_BYTES + bytes + 100);
  },
);

test.each([
  ["KV/Put", put()],
  ["Lease/LeaseGrant", encode("LeaseGrantRequest", { TTL: 60 })],
  ["Lease/LeaseRevoke", encode("LeaseRevokeRequest", { ID: 7n })],
  ["Lease/LeaseKeepAlive", encode("LeaseKeepAliveRequest", { ID: 7n })],
])("a follower sends %s again if the leader has no slot for it", async (path, request) => {
  const made = bursting({}, undefined, 3);
  await made.call("/etcdserverpb.Lease/LeaseGrant", { ID: 7n, TTL: 60 });
  const { proposals } = inspect(made.node.cluster.leader());
  using submit = spyOn(proposals, "submit");
  submit.mockImplementationOnce(({ settle }) => settle(proposals.overloaded));
  const client = made.connect();
  client.call(path, request);
  await made.finish(client);
  const forwarded = submit.mock.calls.filter(([{ origin }]) => origin === "peer");
  expect([statusesOf(client), forwarded.length]).toEqual([[STATUS.OK], 2]);
});

test.each([1, 3])("on %i nodes, a renewal overtakes the writes that wait", async (nodes) => {
  const made = bursting({ batchCommandsMax: 1 }, undefined, nodes);
  await made.call("/etcdserverpb.Lease/LeaseGrant", { ID: 7n, TTL: 60 });
  using applied = spyOn(inspect(made.node.cluster.leader()).proposals, "onEntryApplied");
  const client = made.connect();
  const resume = made.node.freeze();
  times(20, () => client.call("KV/Put", put()));
  await made.exchange(3);
  client.call("Lease/LeaseKeepAlive", encode("LeaseKeepAliveRequest", { ID: 7n }));
  await made.exchange(3);
  resume();
  await made.finish(client);
  expect(applied.mock.calls.findIndex(([, result]) => result?.kind === "renewed")).toBeWithin(
    0,
    10,
  );
});

test("renewals that fill their stream do not wait for the next batch", async () => {
  const made = bursting({ renewalsEveryMs: 3_600_000 });
  const renewal = encode("LeaseKeepAliveRequest", { ID: BigInt(await made.node.grant(60_000)) });
  const client = made.connect();
  const renewals = client.call("Lease/LeaseKeepAlive", renewal, { ends: false });
  await made.runUntil(() => renewals.receivedBytes > 0);
  const responseBytes = renewals.receivedBytes;
  renewals.unsent = Buffer.concat(times(3_500, () => framed(renewal)));
  await made.runUntil(() => renewals.receivedBytes > 3_000 * responseBytes);
  expect(renewals.status).toBeNull();
});

test("a follower reports at once that an account has used up its share of the leases", async () => {
  const made = bursting({}, undefined, 3);
  const fields = { token: await made.enableAuth({ other: {} }) };
  for (const { running } of made.node.cluster.nodes) {
    const { holdings } = running.projection;
    const full = { ...holdings.total, leases: LEASES_MAX - 1 };
    Object.defineProperties(holdings, { total: { value: full }, of: { value: () => full } });
  }
  const client = made.connect();
  client.call("Lease/LeaseGrant", encode("LeaseGrantRequest", { TTL: 60 }), { fields });
  await made.finish(client);
  expect(statusesOf(client)).toEqual([STATUS.RESOURCE_EXHAUSTED]);
});

test.each([
  [1, 65_000],
  [100, 3_000],
])("%i puts of %i bytes may be sent before the server's settings", async (count, bytes) => {
  const made = bursting({ largeBytesMax: 1 });
  const [busy, client] = [made.connect(), made.connect()];
  const resume = made.node.freeze();
  times(5, () => busy.call("KV/Put", put(60_000)));
  await busy.exchange();
  times(count, () => client.call("KV/Put", put(bytes)));
  client.streamsMax = Number.POSITIVE_INFINITY;
  client.send();
  expect(client.sentBytes).toBeGreaterThan(65_000);
  await made.exchange(10);
  resume();
  await made.finish(client);
  expect(statusesOf(client)).toEqual([STATUS.OK]);
});

test("a client that ignores the narrow window loses the calls that exceed it", async () => {
  const made = bursting();
  const client = made.connect();
  made.node.freeze();
  await made.exchange();
  Object.defineProperty(client, "initialWindow", { get: () => DEFAULT_WINDOW, set() {} });
  times(120, () => client.call("KV/Put", put(60_000)));
  await made.exchange(20);
  const buffered = client.calls.filter(({ status }) => status === null).length * 60_000;
  expect(statusesOf(client)).toContain("reset");
  expect(buffered).toBeLessThan(2 * WIDE_WINDOW_BYTES);
});

test("connections share a limit of calls, which locks and streams do not use up", async () => {
  const made = bursting({}, new CreditPool(64 * CALL_BYTES));
  const clients = times(3, () => made.connect());
  const resume = made.node.freeze();
  for (const client of clients) times(150, () => client.call("KV/Put", put()));
  await made.exchange(10);
  const open = clients.reduce((sum, { openStreams }) => sum + openStreams, 0);
  expect(open).toBeWithin(3 * CALLS_MIN + 1, 3 * CALLS_MIN + 64 + 1);
  resume();
  await made.finish(...clients);
  expect(statusesOf(...clients)).toEqual([STATUS.OK]);

  const late = made.connect();
  const value = Buffer.alloc(3000);
  const leases = [];
  for (const _ of times(2 * CALLS_MIN, Number)) leases.push(BigInt(await made.node.grant(60_000)));
  const locks = leases.map((lease) =>
    late.call("", encode("CampaignRequest", { name: key, lease, value }), CAMPAIGN),
  );
  const watch = encode("WatchRequest", { create_request: { key } });
  times(2 * CALLS_MIN, () => late.call("Watch/Watch", watch, { ends: false }));
  const last = late.call("KV/Put", put(60_000));
  await made.runUntil(() => last.status !== null && locks.some(({ status }) => status !== null));
  expect([last.status, locks.filter(({ status }) => status === null).length]).toEqual([
    STATUS.OK,
    locks.length - 1,
  ]);
  await made.runUntil(made.isIdle);
});

test("a client opens 1,000 streams within ten round trips", async () => {
  const made = bursting();
  const client = made.connect();
  times(1_000, () => client.call("Lease/LeaseKeepAlive", new Uint8Array(), { ends: false }));
  await made.exchange(10);
  expect(client.openStreams).toBe(1_000);
});

test("renewals, health checks, watches and reads pass a burst on their connection", async () => {
  const made = bursting();
  const client = made.connect();
  const renewal = encode("LeaseKeepAliveRequest", {
    ID: BigInt(await made.node.grant(60_000)),
  });
  const renewals = client.call("Lease/LeaseKeepAlive", renewal, { ends: false });
  client.call("KV/Put", put(10_000));
  await made.finish(client);
  // Another client holds all the memory.
  const stalled = times(12, () => made.connect());
  for (const other of stalled) other.isStalled = true;
  for (const other of stalled) times(5, () => other.call("KV/Put", put(60_000)));
  await made.exchange(10);
  const thaw = made.node.freeze();
  const puts = times(100, () => client.call("KV/Put", put(60_000)));
  await made.runUntil(() => client.initialWindow === NARROW_WINDOW);

  const before = renewals.receivedBytes;
  renewals.unsent = Buffer.concat(times(300, () => framed(renewal)));
  const watch = client.call("Watch/Watch", encode("WatchRequest", { create_request: { key } }), {
    ends: false,
  });
  const health = client.call("", new Uint8Array(), {
    fields: { ":path": "/grpc.health.v1.Health/Check" },
  });
  const read = client.call(
    "KV/Range",
    encode("RangeRequest", { key, serializable: true, keys_only: true }),
  );
  await made.runUntil(
    () => health.status !== null && read.status !== null && renewals.unsent.length === 0,
  );
  expect([health.status, read.status, puts.at(-1).status]).toEqual([STATUS.OK, STATUS.OK, null]);
  thaw();
  await made.runUntil(() => watch.receivedBytes > 0 && renewals.receivedBytes > 200 * before);
});

test("a client that pauses on all its connections loses no call, and delays no other", async () => {
  const made = bursting();
  const paused = times(5, () => made.connect());
  made.node.freeze();
  for (const client of paused) {
    client.isStalled = true;
    times(5, () => client.call("KV/Put", put(60_000)));
  }
  await made.exchange(10);
  const other = made.connect();
  times(5, () => other.call("KV/Put", put(60_000)));
  await made.runUntil(() => {
    made.node.run(100);
    return other.isDone;
  });
  made.node.run(2 * STALL_MS);
  for (const client of paused) client.isStalled = false;
  await made.runUntil(() => {
    made.node.run(10);
    return paused.every(({ isDone }) => isDone);
  });
  expect(statusesOf(other, ...paused)).toEqual([STATUS.OK]);
});

test("partly received messages give up their memory for another client", async () => {
  const made = bursting();
  const stalled = times(12, () => made.connect());
  for (const client of stalled) {
    client.isStalled = true;
    client.call("KV/Put", put(60_000));
  }
  await made.runUntil(() => made.used("medium_requests") >= 3 * BUDGET_BYTES);
  const other = made.connect();
  other.call("KV/Put", put(60_000));
  await made.runUntil(() => {
    made.node.run(STALL_MS);
    return other.isDone;
  });
  expect(statusesOf(other)).toEqual([STATUS.OK]);
  expect(statusesOf(...stalled)).toContain(STATUS.RESOURCE_EXHAUSTED);
});

const value = new Uint8Array(60_000);
const READS = [
  ["KV/Range", get],
  ["KV/RangeStream", get],
  ["KV/Txn", encode("TxnRequest", { success: [{ request_range: { key } }] })],
  [
    "KV/Txn",
    encode("TxnRequest", {
      success: [{ request_put: { key: Buffer.from("a") } }, { request_range: { key } }],
    }),
  ],
  ["KV/Put", encode("PutRequest", { key, ignore_value: true, prev_kv: true })],
  [
    "KV/DeleteRange",
    (at) => encode("DeleteRangeRequest", { key: Buffer.from(`d${at}`), prev_kv: true }),
  ],
] as const;

test.each(READS)(
  "unread responses of %s (%#) stay within the budget, and delay no other client",
  async (path, request) => {
    const made = bursting();
    await made.node.put([
      ["k", "v".repeat(value.length)],
      ...times(12, (at) => [`d${at}`, "v".repeat(value.length)]),
    ]);
    const fields = { token: await made.enableAuth() };
    const [deaf, other] = [made.connect({ reads: false }), made.connect()];
    times(12, (at) =>
      deaf.call(path, typeof request === "function" ? request(at) : request, { fields }),
    );
    await made.runUntil(() => made.used("medium_responses") >= BUDGET_BYTES);
    await made.exchange(10);
    expect(made.used("medium_responses")).toBeLessThan(BUDGET_BYTES + 61_000);

    times(5, () => other.call("KV/Range", get, { fields }));
    await made.finish(other);
    expect([statusesOf(other), statusesOf(deaf)]).toEqual([[STATUS.OK], [null]]);
    deaf.frames.connection.lost();
    await made.runUntil(made.isIdle);
  },
);

test("an account that stalls on many connections does not delay another account", async () => {
  const made = bursting();
  await made.node.put([["k", "v".repeat(value.length)]]);
  const fields = { token: await made.enableAuth({ other: { read: ["k"] } }) };
  const signIn = { name: "other", password: "secret" };
  const { token } = await made.call("/etcdserverpb.Auth/Authenticate", signIn);
  made.node.freeze();
  const read = encode("RangeRequest", { key, serializable: true });
  for (const deaf of times(40, () => made.connect({ reads: false })))
    deaf.call("KV/Range", read, { fields });
  const runFor = async (ms: number) => {
    for (const _ of times(ms, Number)) await made.exchange().then(() => made.node.run(1));
  };
  await runFor(20);
  expect(made.used("medium_responses")).toBeGreaterThan(2 * BUDGET_BYTES);
  const other = made.connect();
  times(3, () => other.call("KV/Range", read, { fields: { token } }));
  await runFor(20);
  expect(statusesOf(other)).toEqual([STATUS.OK]);
  const budget = made.node.handle.status.budgets().find(({ name }) => name === "medium_responses");
  expect(budget.holders.length).toBe(1);
});

test.each([
  [0, [200]],
  [600_000, [200, 429]],
])("with %i bytes of data, a burst on the gateway gets %j", async (dataBytes, statuses) => {
  const made = bursting({ largeBytesMax: 1, quotaBytes: 1_000_000, waitingBytesMax: 320_000 });
  await made.node.put([["data", "v".repeat(dataBytes)]]);
  const gateway = new Gateway(made.service, made.calls);
  const body = JSON.stringify({ key: "aw==", value: "A".repeat(100_000) });
  const init = { method: "POST", body, headers: { "content-length": `${body.length}` } };
  const thaw = made.node.freeze();
  const puts = times(5, () => gateway.handle(new Request("http://a/v3/kv/put", init), "a"));
  await made.exchange(10);
  thaw();
  expect([...new Set((await Promise.all(puts)).map(({ status }) => status))]).toEqual(statuses);
});

test("the gateway reads a medium body only once it has memory", async () => {
  const made = bursting({ largeBytesMax: 1 });
  const gateway = new Gateway(made.service, made.calls);
  const json = Buffer.from(JSON.stringify({ key: "aw==", value: "A".repeat(10_000) }));
  let reads = 0;
  const pull = (source) => {
    reads++;
    source.enqueue(json);
    source.close();
  };
  const thaw = made.node.freeze();
  const puts = times(5, () => {
    const body = new ReadableStream({ pull }, { highWaterMark: 0 });
    const init = { method: "POST", body, headers: { "content-length": `${json.length}` } };
    return gateway.handle(new Request("http://a/v3/kv/put", init), "a");
  });
  await made.exchange(10);
  expect(reads).toBe(1);
  thaw();
  expect((await Promise.all(puts)).filter(({ ok }) => ok).length).toBe(5);
});

test("the gateway's writes wait for memory, and its responses hold it over HTTP/2", async () => {
  const made = bursting({ admissionWaitersMax: 2 });
  const gateway = new Gateway(made.service, made.calls);
  const post = (path: string, body: object, isHttp2 = false) =>
    gateway.handle(
      new Request(`http://a/v3/kv/${path}`, { method: "POST", body: JSON.stringify(body) }),
      "a",
      isHttp2,
    );
  const resume = made.node.freeze();
  const puts = times(20, () => post("put", { key: "aw==", value: "A".repeat(60_000) }));
  await made.exchange(10);
  expect(made.used("medium_requests")).toBeWithin(BUDGET_BYTES, BUDGET_BYTES + 61_000);
  resume();
  expect([...new Set((await Promise.all(puts)).map(({ status }) => status))]).toEqual([200]);

  await post("range", { key: "aw==" });
  expect(made.isIdle()).toBe(true);
  const response = await post("range", { key: "aw==" }, true);
  expect(made.used("medium_responses")).toBeGreaterThan(45_000);
  await response.text();
  expect(made.isIdle()).toBe(true);
});

const GZIP = { fields: { "grpc-encoding": "gzip" } };

test.each([1, 2, 3])("a mixed burst with cancellations loses no call (seed %i)", async (seed) => {
  const random = new Seeded(`burst-${seed}`);
  const made = bursting({ proposalsMax: 8, admissionWaitersMax: 1000 }, new CreditPool(4 << 20));
  const clients = times(3, () => made.connect());
  await made.put("k", "v");
  for (const _ of times(150, Number)) {
    const bytes = random.pick([1, 2040, 2100, 10_000, 60_000, 65_530, 100_000]);
    const [path, request, options] = random.pick([
      ["KV/Put", put(bytes)],
      ["KV/Put", gzipSync(put(bytes), { level: random.pick([0, 9]) }), GZIP],
      ["KV/Put", encode("PutRequest", { key, value: new Uint8Array(bytes), prev_kv: true })],
      ["KV/Range", get],
      ["KV/RangeStream", get],
    ]);
    random.pick(clients).call(path, request, options);
  }
  const cancelled = new Set();
  await made.runUntil(() => {
    const client = random.pick(clients);
    const call = random.pick(client.calls);
    if (call?.id > 0 && call.status === null) client.cancel(cancelled.add(call) && call);
    return clients.every(({ isDone }) => isDone);
  });
  const others = clients.flatMap(({ calls }) => calls).filter((call) => !cancelled.has(call));
  expect(others.filter(({ status }) => status !== STATUS.OK)).toEqual([]);
  await made.runUntil(made.isIdle);
  for (const { frames } of clients) frames.connection.lost();
  expect(made.pool.freeBytes).toBe(made.pool.capacity);
});

test("the initial window is wide only with credit, and while few calls wait", async () => {
  const made = bursting({}, new CreditPool(3.5 * WIDE_WINDOW_BYTES));
  const [first, second] = [made.connect(), made.connect()];
  for (const client of [first, second]) client.call("KV/Put", put(10_000));
  await made.finish(first, second);
  expect([first.initialWindow, second.initialWindow]).toEqual([DEFAULT_WINDOW, NARROW_WINDOW]);

  const resume = made.node.freeze();
  times(200, () => first.call("KV/Put", put(60_000)));
  await made.exchange(30);
  expect([first.initialWindow, first.openStreams]).toEqual([NARROW_WINDOW, 200]);
  expect(first.sentBytes).toBeLessThan(BUDGET_BYTES + WIDE_WINDOW_BYTES + 200 * NARROW_WINDOW);
  resume();
  await made.finish(first);
  expect(statusesOf(first)).toEqual([STATUS.OK]);

  for (const _ of times(2, Number)) first.frames.connection.isAlive();
  const idleCalls = 2 * (CALLS_USUAL - CALLS_MIN);
  expect(made.pool.freeBytes).toBe(made.pool.capacity - idleCalls * CALL_BYTES);
});
