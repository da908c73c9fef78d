/**
 * Upgrades a cluster with TLS and accounts from the last release, rolls it back, upgrades it again
 * and raises its level. The current client and that of the release keep running throughout.
 */
import { expect, test } from "bun:test";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { LEVEL_MAX, LEVEL_MIN } from "../../../src/model/levels";
import { PREVIOUS_RELEASE } from "../../released/releases";
import { credentialsOf } from "../../support/certificates";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { until } from "../../support/until";
import { pause } from "../harness/deadline";
import { checkOutVersion, hasVersion, KEEP_LEVEL } from "../harness/earlier-version";
import { freePort } from "../harness/ports";
import { createSecureCluster } from "../harness/secure-cluster";
import { grpcClient, httpClient } from "./leaks/connections";
import { Application, HOUR_MS, withQueuesOf } from "./procedures/application";

const RETRYING = { retriesErrors: true, intervalMs: 100 };
const TTL_SECONDS = 20;
const WRITERS = 6;
const PRIORITIES = [5, 9, 0, 3];

function createCluster(version, etcdPorts) {
  return createSecureCluster({
    version,
    flags: () => ["--snapshot-entries", "300", "--election-timeout", "1500ms", ...KEEP_LEVEL],
    flagsOf: (id) => ["--etcd", `127.0.0.1:${etcdPorts[id - 1]}`],
  });
}

/** A target has the ports of one node, and the credentials for them. */
function clientOf(targets, create = createClient) {
  const [{ tls, token }] = targets;
  const endpoints = targets.map(({ apiPort }) => `https://127.0.0.1:${apiPort}`);
  return create({ ...tls, endpoints, token, timeoutMs: EVENT_MS_MAX });
}

const lockOverHttp = (targets, name, work) =>
  clientOf(targets).lock(name, work, { ttlMs: TTL_SECONDS * 1000 });

/** Repeats each call on the next node, with the same lease, until one responds. */
async function lockOverGrpc(targets, name, work) {
  const call = async (method, request) => {
    for (let attempt = 0; ; attempt++) {
      using connection = grpcClient(targets[attempt % targets.length]);
      try {
        return await connection.call(method, request);
      } catch (error) {
        if (attempt === 50) throw error;
        await pause(RETRYING.intervalMs);
      }
    }
  };
  const { ID } = await call("Lease/LeaseGrant", { TTL: TTL_SECONDS });
  const renew = async () => {
    expect(Number((await call("Lease/LeaseKeepAlive", { ID })).TTL)).toBeGreaterThan(0);
    await pause(1000);
  };
  await whileRepeating([renew], async () => {
    const { key } = await call("Lock/Lock", { name: Buffer.from(name), lease: ID });
    await work();
    await call("Lock/Unlock", { key });
  });
}

/** Repeats each step until `scenario` ends. Throws if a step fails. */
async function whileRepeating(steps, scenario) {
  let isOver = false;
  const end = () => {
    isOver = true;
  };
  const repeat = async (step) => {
    while (!isOver) await step();
  };
  await Promise.all([scenario().finally(end), ...steps.map(repeat)]).finally(end);
}

/**
 * Holds a lock during `scenario`, and lets two waiters on each port get it afterwards. Those on
 * HTTP keep their positions. An interrupted `Lock` leaves the queue, so its retry joins the end.
 */
async function whileLocked(targets, name, lock, scenario) {
  const client = clientOf(targets);
  const readTokens = async () => {
    const { holder, waiting } = await client.lockQueue(name);
    return [holder, ...waiting].map(({ token }) => token);
  };
  const order = [];
  const waits = [];
  await lock(targets, name, async () => {
    for (const [at, wait] of [lockOverGrpc, lockOverHttp, lockOverGrpc, lockOverHttp].entries()) {
      const rotated = [...targets.slice(at), ...targets.slice(0, at)];
      waits.push(wait(rotated, name, () => order.push(at)));
      await until(async () => (await readTokens()).length === at + 2, RETRYING);
    }
    const [holder, , firstOnHttp, , secondOnHttp] = await readTokens();
    await scenario();
    expect(order).toEqual([]);
    const tokens = await readTokens();
    expect(tokens[0]).toBe(holder);
    expect(tokens).toEqual(expect.arrayContaining([firstOnHttp, secondOnHttp]));
  });
  await Promise.all(waits);
  expect(order.toSorted()).toEqual([0, 1, 2, 3]);
  expect(order.indexOf(1)).toBeLessThan(order.indexOf(3));
}

/** Holds one lock through each port during `scenario`. */
const whileBothLocked = (targets, name, scenario) =>
  whileLocked(targets, `${name}-http`, lockOverHttp, () =>
    whileLocked(targets, `${name}-grpc`, lockOverGrpc, scenario),
  );

/** Each increment must be applied exactly once. */
function createWriter(targets, key) {
  const client = clientOf(targets);
  let count = 0;
  return async () => {
    expect(await client.increment(key)).toBe(++count);
    expect((await client.get(key)).value).toBe(count);
    await pause(10);
  };
}

/** Passes the changes of the counters to `onChange`, until `signal` is aborted. */
const watchOverHttp = (client) => async (from, signal, onChange) => {
  for await (const { events } of client.watch({ prefix: "count/", from, signal })) {
    for (const { key, value } of events) onChange(key, value);
  }
};

/** Resumes a broken watch on the next node, as etcd's clients do. */
const watchOverGrpc = (targets) => async (from, signal, onChange) => {
  const range = { key: Buffer.from("count/"), range_end: Buffer.from("count0") };
  const cancellation = Promise.withResolvers();
  let next = from;
  const onResponse = ({ cancel_reason, canceled, events }) => {
    if (canceled) cancellation.reject(new Error(`the watch was canceled: ${cancel_reason}`));
    for (const { kv } of events) {
      onChange(`${Buffer.from(kv.key)}`, Number(Buffer.from(kv.value)));
      next = Number(kv.mod_revision) + 1;
    }
  };
  const aborted = once(signal, "abort");
  let streams = 0;
  while (!signal.aborted) {
    using connection = grpcClient(targets[streams++ % targets.length]);
    const request = { create_request: { ...range, start_revision: next } };
    const stream = connection.follow("Watch/Watch", [request], onResponse);
    await Promise.race([
      stream.catch(() => pause(RETRYING.intervalMs)),
      aborted,
      cancellation.promise,
    ]);
  }
  expect(streams).toBeGreaterThan(targets.length);
};

/**
 * Each watch must deliver every increment once, and in order. That is checked after `scenario`, and
 * whenever it calls its argument.
 */
async function whileWatching(client, watches, scenario) {
  const { revision } = await client.set("watching", true);
  const controller = new AbortController();
  const failures = [];
  const watchers = watches.map((watch) => {
    const seen = {};
    const onChange = (key, value) => {
      seen[key] ??= [];
      seen[key].push(value);
    };
    const ended = watch(revision, controller.signal, onChange).catch((error) => {
      if (error !== controller.signal.reason) failures.push(error);
    });
    return { seen, ended };
  });
  const expectCurrent = async () => {
    const counters = await Array.fromAsync(client.list({ prefix: "count/" }));
    expect(counters).toHaveLength(WRITERS);
    for (const { key, value } of counters) {
      for (const { seen } of watchers) {
        await until(() => failures.length > 0 || seen[key]?.at(-1) >= value, RETRYING);
        expect(failures).toEqual([]);
        expect(seen[key]).toEqual(seen[key].map((_, at) => at + 1));
      }
    }
  };
  try {
    await scenario(expectCurrent);
    await expectCurrent();
  } finally {
    controller.abort();
    await Promise.all(watchers.map(({ ended }) => ended));
  }
  expect(failures).toEqual([]);
}

/** A queue with priorities, kept results and pauses, and its only worker. */
async function openQueue(client, name) {
  const queue = client.queue(name);
  const started = new Set();
  const handle = ({ id }) => {
    started.add(id);
    return `result of ${id}`;
  };
  const worker = await queue.work(handle, { keepMs: HOUR_MS, ttlMs: TTL_SECONDS * 1000 });
  const completed = [];
  const expectResult = async (id) => {
    const end = await queue.result(id, { timeoutMs: EVENT_MS_MAX });
    expect(end).toMatchObject({ state: "completed", result: `result of ${id}` });
  };
  return {
    /** Jobs wait during `scenario`, and then run in the order of their priorities. */
    async whilePaused(scenario) {
      await queue.pause();
      const idOf = (priority) => `${completed.length}-${priority}`;
      await queue.addMany(
        PRIORITIES.map((priority) => ({ id: idOf(priority), value: 0, priority })),
      );
      await scenario();
      const counts = { ready: PRIORITIES.length, active: 0 };
      expect(await queue.status()).toMatchObject({ isPaused: true, counts });
      await queue.resume();
      const ids = PRIORITIES.toSorted().map(idOf);
      await Promise.all(ids.map(expectResult));
      completed.push(...ids);
      expect([...started]).toEqual(completed);
    },
    /** Each result is still kept, and prevents a duplicate. */
    async verify() {
      expect(completed.length).toBeGreaterThan(PRIORITIES.length);
      for (const id of completed) {
        await expectResult(id);
        expect(await queue.add(0, { id, once: true })).toEqual({ id, added: false });
      }
    },
    [Symbol.asyncDispose]: () => worker.close(),
  };
}

/** Each restarted node must enforce the accounts, and then leads for a while. */
async function restartAll(cluster, targets, version) {
  for (const [at, node] of cluster.nodes.entries()) {
    expect(await node.stop()).toBe(0);
    cluster.restarted(node, { version });
    const { call } = httpClient(targets[at]);
    await until(() => call("GET /v1/kv"), RETRYING);
    await httpClient({ ...targets[at], token: "" }).call("GET /v1/kv", undefined, { status: 401 });
    using anonymous = grpcClient({ ...targets[at], token: "" });
    await expect(anonymous.call("KV/Range", { key: Buffer.from("started") })).rejects.toThrow(
      "user name is empty",
    );
    await until(() => call("POST /v1/cluster/transfer-leadership", { to: node.id }), RETRYING);
    await pause(3000);
  }
}

/** Afterwards, the current client's own queue works beside an application of the release. */
async function raiseLevel(client, releasedApplication) {
  expect((await client.status()).level).toBe(LEVEL_MIN);
  expect(await client.finishUpgrade()).toMatchObject({ level: LEVEL_MAX, raised: true });
  await using application = await Application.start(client, "current/");
  await releasedApplication.progress();
  await application.verify();
}

test.skipIf(!hasVersion(PREVIOUS_RELEASE))("writes, locks, watches and jobs last", async () => {
  await using cleanup = new AsyncDisposableStack();
  const released = checkOutVersion(PREVIOUS_RELEASE);
  cleanup.defer(() => rmSync(released, { recursive: true, force: true }));
  const etcdPorts = [freePort(), freePort(), freePort()];
  const cluster = createCluster(released, etcdPorts);
  cleanup.defer(() => cluster.dispose());
  cluster.start();
  const tls = credentialsOf({ name: "client", isServer: false });
  const anonymous = cluster.nodes.map(({ apiPort }, at) => {
    return { apiPort, etcdPort: etcdPorts[at], tls, token: "", called: new Set() };
  });
  await clientOf(anonymous).set("started", true);
  const { administrator } = await clientOf(anonymous).accounts.enable();
  const targets = anonymous.map((target) => ({ ...target, token: administrator.token }));

  const releasedModule = await import(join(released, "src/client/index.ts"));
  const releasedClient = clientOf(targets, releasedModule.createClient);
  const client = withQueuesOf(releasedClient, clientOf(targets));
  await using application = await Application.start(client);
  await using releasedApplication = await Application.start(releasedClient, "released/");
  const watches = [watchOverHttp(client), watchOverHttp(releasedClient), watchOverGrpc(targets)];
  const writers = Array.from({ length: WRITERS }, (_, at) => createWriter(targets, `count/${at}`));
  // One queue is paused throughout each roll, and the other is paused and resumed all the time.
  await using held = await openQueue(client, "held");
  await using busy = await openQueue(client, "busy");
  const load = [...writers, () => busy.whilePaused(() => pause(RETRYING.intervalMs))];
  const roll = (version) => held.whilePaused(() => restartAll(cluster, targets, version));
  const upgrade = async (expectCurrent) => {
    // These locks are handed over by the new version, and the outer ones after the rollback.
    await whileBothLocked(targets, "inner", () => roll(undefined));
    await expectCurrent();
    await releasedApplication.progress();
    await roll(released);
    await expectCurrent();
    await roll(undefined);
    await held.whilePaused(() => raiseLevel(clientOf(targets), releasedApplication));
  };
  await whileWatching(client, watches, (expectCurrent) =>
    whileBothLocked(targets, "outer", () => whileRepeating(load, () => upgrade(expectCurrent))),
  );
  await held.verify();
  await busy.verify();
  await application.verify();
  await releasedApplication.verify();
});
