/**
 * A program that uses every export, call and option that the previous release's manual shows, apart
 * from the deprecated ones. `types.slow.test.ts` compiles it. `surface.txt` has the fields of the
 * HTTP API, which are also those of the results. Change a line only for a break in the changelog.
 */
import { drainMicrotasks } from "bun:jsc";
import { describe, expect, test } from "bun:test";
import { tracingChannel } from "node:diagnostics_channel";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  asStored,
  type CallTrace,
  ClientError,
  createClient,
  isClientError,
  JsonText,
  type Storable,
  UnrecoverableError,
} from "balsa";
import * as subpath from "balsa/client";
import { BalsaStore } from "balsa/express-session";
import { KeyvBalsa } from "balsa/keyv";
import { startServer } from "balsa/server";
import {
  ClientNetwork,
  InvariantViolation,
  NodeUnavailableError,
  PendingRequest,
  runUntilSettled,
  simulate,
} from "balsa/simulation";
import { startBalsa } from "balsa/testing";
import { balsaDriver } from "balsa/unstorage";
import { Cookie } from "express-session";
import Keyv from "keyv";
import { createStorage } from "unstorage";
import { z } from "zod";

/** The options that every call accepts. */
const call = { timeoutMs: 30_000, signal: new AbortController().signal };
const schema = asStored(z.number());
const ttlMs = 60_000;
const ignore = () => {};
const once = () => ({ ...call, idempotencyKey: crypto.randomUUID() });

async function first<Item>(items: AsyncIterable<Item>): Promise<Item> {
  for await (const item of items) return item;
  throw new Error("the iteration is empty");
}

describe("the client", () => {
  test("writes and reads keys", async () => {
    await using balsa = await startBalsa();
    const { client } = balsa;
    const { revision } = await client.set("a", 1, { ...once(), ifRevision: 0, ttlMs });
    await client.set("a", new JsonText("2"), { keepTtl: true });
    const read = { ...call, revision, schema };
    expect((await client.get("a", read))?.value satisfies number | undefined).toBe(1);
    expect((await client.get("a"))?.expires_in_ms).toBeGreaterThan(0);
    const { item, staleness_ms } = await client.getStale("a", read);
    expect([item?.mod_revision, typeof staleness_ms]).toEqual([revision, "number"]);
    expect(await client.getMany(["a", "b"], read)).toMatchObject([{ value: 1 }, null]);
    expect(await client.touch("a", { ...once(), ttlMs })).toBe(true);
    expect(await client.increment("a", { ...once(), by: 2, ttlMs })).toBe(4);
    const update = { ...call, maxAttempts: 2, schema, ttlMs, keepTtl: true };
    expect(await client.update("a", (value = 0) => value + 1, update)).toBe(5);
    const history = await client.history("a", { ...call, before: revision + 1, limit: 5, schema });
    expect(history.items).toHaveLength(1);
    const limit = { ...once(), limit: 2, windowMs: ttlMs };
    const { allowed, remaining, resetMs } = await client.rateLimit("calls", limit);
    expect([allowed, remaining, resetMs > 0]).toEqual([true, 1, true]);

    const save = <T>(key: string, value: T & Storable<T>) => client.set<T>(key, value);
    const ifRevision = (await save("b", new Uint8Array([1]))).revision;
    expect((await client.delete("b", { ...once(), ifRevision })).deleted).toBe(true);
    expect((await client.deletePrefix("", { ...once(), all: true })).deleted).toBe(2);
    await client.compact(ifRevision, call);
    await expect(client.get("a", read)).rejects.toMatchObject({ code: "compacted" });
  });

  test("throws errors with facts", async () => {
    await using balsa = await startBalsa();
    const { client } = balsa;
    const { revision } = await client.set("a", "text");
    const factOf = (error: unknown) => {
      if (isClientError(error, "precondition_failed")) return error.facts.currentRevision;
      if (isClientError(error, "invalid_value")) return error.facts.issues.length;
      if (isClientError(error, "overloaded")) return error.facts.retryAfterMs;
      return isClientError(error) && [error.code, error.facts.status];
    };
    expect(await client.set("a", 1, { ifRevision: 0 }).catch(factOf)).toBe(revision);
    expect(await client.get("a", { schema }).catch(factOf)).toBe(1);
    expect(await client.leases.renew("1").catch(factOf)).toEqual(["lease_not_found", 404]);
  });

  test("reports an invalid key of a mirror", async () => {
    await using balsa = await startBalsa();
    await balsa.client.set("m/a", "text");
    const keys: unknown[] = [];
    await using _mirror = await balsa.client.mirror("m/", {
      schema,
      onEvent: (event) => event.type === "invalid" && keys.push(event.key),
    });
    expect(keys).toHaveLength(1);
  });

  test("reads ranges of a namespace", async () => {
    await using balsa = await startBalsa();
    const numbers = balsa.client.namespace("numbers/", { schema });
    await numbers.set("k1", 1);
    const { revision } = await numbers.set("k2", 2);
    const range = { ...call, start: "k0", end: "k9", consistency: "stale", revision } as const;
    expect(await numbers.count("k", range)).toBe(2);
    const listed = { ...range, prefix: "k", reverse: true };
    const page = await numbers.page({ ...listed, limit: 1, count: true, keysOnly: true });
    expect([page.items[0]?.key, page.count]).toEqual(["k2", 2]);
    const next = await numbers.page({ ...listed, cursor: page.next_cursor ?? "", schema });
    expect(next.items[0]?.value).toBe(1);
    expect((await first(numbers.list({ ...listed, pageSize: 1, schema }))).value).toBe(2);
    expect((await first(numbers.list({ keysOnly: true }))).key).toBe("k1");
  });

  test("runs transactions", async () => {
    await using balsa = await startBalsa();
    const { client } = balsa;
    const { id: lease } = await client.lease();
    const found = await client.transact(
      async (tx) => {
        tx.set("t/a", 1, { ttlMs });
        tx.namespace("t/").set("b", 2);
        tx.delete("c");
        await Promise.all([tx.increment("n"), tx.touch("t/a", { ttlMs })]);
        const queue = tx.queue("q");
        await queue.add(1, { id: "job", delayMs: 1 });
        await Promise.all([queue.reschedule("other", { delayMs: 1 }), queue.cancel("gone")]);
        const items = [await tx.get<number>("t/a"), ...(await tx.getMany(["t/b"]))];
        items.push(await first(tx.list({ prefix: "t/" })));
        return [...items.map((item) => item?.value), await tx.count("t/")];
      },
      { ...call, maxAttempts: 1 },
    );
    expect(found).toEqual([1, 2, 1, 2]);
    const { results, succeeded } = await client.txn(
      {
        if: [
          { key: "t/a", value: 1 },
          { key: "c", exists: false },
          { key: "t/a", gt: { create_revision: 0 } },
          { key: "t/a", lt: { version: 9 } },
          { key: "t/a", ne: { mod_revision: 0 } },
          { key: "t/a", ne: { lease } },
          { prefix: "t/", count: 2 },
        ],
        then: [
          { set: "c", value: 1, ttlMs, keepTtl: true },
          { set: "d", value: 1, ttl: "1m", keep_ttl: true },
          { set: "ZQ==", key_encoding: "base64", value: 1, lease },
          { increment: "n", by: 2, ttlMs },
          { touch: "t/b", ttlMs },
          { list: "t/", limit: 1, keys_only: true },
          { delete: "f" },
          { delete_prefix: "g/" },
          { move: "h/", to: "i/", limit: 1, strip: 0, lookup: "j/", where: { value: 1 } },
        ],
        else: [{ get: "t/a" }],
      },
      { ...once(), schema },
    );
    expect([succeeded, results?.length]).toEqual([true, 9]);
  });

  test("watches and mirrors keys", async () => {
    await using balsa = await startBalsa();
    const { client } = balsa;
    const { signal } = call;
    await using mirror = await client.mirror("m/", { ...call, onEvent: ignore, schema });
    const changed: unknown[] = [];
    mirror.onChange((changes) => changed.push(...changes.map((c) => [c.key, c.value, c.previous])));
    const { revision } = await client.set("m/a", 1);
    await mirror.waitFor(revision, call);
    expect([mirror.get("a"), mirror.has("a"), mirror.size]).toEqual([1, true, 1]);
    expect([[...mirror.entries()], changed]).toEqual([[["a", 1]], [["a", 1, undefined]]]);
    expect([mirror.revision, [...mirror.invalid], mirror.ageMs >= 0]).toEqual([revision, [], true]);
    mirror.close();

    const options = { signal, previous: true, onLost: ignore, onEvent: ignore, schema };
    const { events } = await first(client.watch({ ...options, key: ["m/a"], from: revision }));
    expect(events).toMatchObject([{ type: "set", key: "m/a", value: 1, previous: null }]);
    await using changes = client.watch({ prefix: "m/", initial: true, progress: true });
    expect((await changes.next()).value?.revision).toBe(revision);
  });

  test("uses leases, locks and elections", async () => {
    await using balsa = await startBalsa();
    const { client } = balsa;
    const sources = new Set<string>();
    const background = { ...call, ttlMs, onEvent: ignore };
    await using lease = await client.lease(background);
    await client.set("leased", 1, { lease: lease.id });
    expect(lease.signal.aborted).toBe(false);
    await lease.end();
    await using registration = await client.register("service", 1, {
      ...background,
      onEvent: ({ error, message, name, source, type }) =>
        sources.add([source, type, name, typeof message, error].join()),
    });
    await registration.set(2);
    await registration.end();
    expect(sources).toContain("registration,registered,service,string,");

    const lock = { ...background, waitMs: 1_000, value: 7 };
    const work = async (token: number, signal: AbortSignal, key: string) => {
      const { holder, waiting } = await client.lockQueue("lock", { ...call, schema });
      expect([holder?.token, holder?.key, waiting]).toEqual([token, key, []]);
      const leaders = client.leaders("lock", { signal, onLost: ignore, onEvent: ignore, schema });
      return (await first(leaders))?.value;
    };
    expect(await client.lock("lock", work, lock)).toBe(7);
    expect(await client.elect("lock", work, { ...lock, rejoin: true })).toBe(7);

    const { lease: id } = await client.leases.grant(ttlMs, call);
    await client.leases.renew(id, call);
    expect((await client.leases.get(id, call))?.ttl_ms).toBe(ttlMs);
    await client.leases.revoke(id, call);
    expect((await client.leases.list({ ...call, after: id })).items).toEqual([]);
  });

  test("runs a queue", async () => {
    await using balsa = await startBalsa();
    const queue = balsa.client.queue("q", { schema });
    const { added, id } = await queue.add(1, { ...call, id: "later", delayMs: ttlMs });
    expect([added, await queue.reschedule(id, { ...call, delayMs: ttlMs })]).toEqual([true, true]);
    const later = await queue.get(id, call);
    expect([later?.state, later?.value, later?.attempts]).toEqual(["delayed", 1, 0]);
    expect(later?.state === "delayed" && later.dueAtMs).toBeGreaterThan(balsa.now());
    expect(await queue.cancel(id, call)).toBe(true);

    await queue.addMany([{ value: 1, id: "a" }, { value: 2, id: "b", delayMs: 1 }, { value: 3 }]);
    const postponed: unknown[] = [];
    await using worker = await queue.work(
      async (job, signal) => {
        const then = [{ set: job.id, value: [job.attempt, job.token] }];
        await balsa.client.txn({ if: job.claim, then }, { signal });
        if (job.value === 3) return job.postpone({ delayMs: ttlMs });
        throw new UnrecoverableError("failed", { cause: new Error("the cause") });
      },
      {
        ...{ ...call, concurrency: 2, ttlMs, maxAttempts: 2, backoffMs: 10, maxBackoffMs: 20 },
        onEvent: (event) => event.type === "completed" && postponed.push(event.postponedMs),
      },
    );
    await balsa.advance(2_000);
    await worker.close({ timeoutMs: 1_000 });
    const { active, dead, delayed, ready } = await queue.counts(call);
    expect([ready, delayed, active, dead, postponed]).toEqual([0, 1, 0, 2, [ttlMs]]);
    const letter = await first(queue.deadLetters.list(call));
    const { attempts, causes, code, error, failedAtMs, name, stack, value } = letter;
    expect([value, error, attempts, code]).toEqual([1, "failed", 1, undefined]);
    expect([causes, failedAtMs, name, stack]).not.toContain(undefined);
    expect(await queue.deadLetters.retry(letter.id, call)).toBe(true);
    expect(await queue.deadLetters.remove("b", call)).toBe(true);
  });

  test("keeps results, and operates a queue", async () => {
    await using balsa = await startBalsa();
    const queue = balsa.client.queue("q", { schema });
    await queue.pause(call);
    await queue.add(1, { ...call, id: "a", priority: 5, once: true, idempotencyKey: undefined });
    const jobs = [{ value: 2, id: "b", priority: 1, once: true }];
    await queue.addMany(jobs, { ...call, idempotencyKey: undefined });
    const durations: unknown[] = [];
    await using _worker = await queue.work(
      async (job, signal) => {
        if (job.value === 2) throw new Error("refused");
        job.progress({ sent: 1 });
        return await balsa.sleep(10_000, job.value, { signal });
      },
      {
        keepMs: ttlMs,
        retryDelayMs: (error, { attempt, value }) => (error && value > attempt ? ttlMs : null),
        onEvent: (event) => event.source === "job" && durations.push(event.durationMs),
      },
    );
    const { counts, isPaused, waitingSinceMs, workers } = await queue.status(call);
    expect([counts.ready, isPaused, workers[0]?.isAlive]).toEqual([2, true, true]);
    const { items, next_cursor } = await queue.page({ ...call, state: "ready", limit: 1 });
    expect([items[0]?.priority, items[0]?.readyAtMs]).toEqual([1, expect.any(Number)]);
    expect(waitingSinceMs).toBeNumber();
    expect((await queue.page({ cursor: next_cursor ?? "" })).items[0]?.id).toBe("a");

    await queue.resume(call);
    await balsa.advance(7_000);
    const { host, pid, progress, startedAtMs } = await first(queue.list({ state: "active" }));
    expect([progress, typeof startedAtMs]).toEqual([{ sent: 1 }, "number"]);
    expect([host, pid]).toEqual([workers[0]?.host, workers[0]?.pid]);
    await balsa.advance(5_000);
    const end = await queue.result<number>("a", call);
    if (end?.state !== "completed") throw new Error("the job is not completed");
    expect([end.result, end.resultError, end.attempts]).toEqual([1, undefined, 1]);
    expect([end.completedAtMs, durations.at(-1)]).toEqual([expect.any(Number), expect.any(Number)]);

    const { error, id, revision } = await first(queue.list({ ...call, state: "retrying" }));
    expect(error).toBe("refused");
    expect(await queue.reschedule(id, { delayMs: 0, ifRevision: revision })).toBe(true);
    await balsa.advance(1_000);
    expect(await queue.result(id)).toMatchObject({ state: "dead", error, attempts: 2 });
    const outdated = { ...call, ifRevision: revision - 1 };
    expect(await queue.deadLetters.retry(id, outdated)).toBe(false);
    expect(await queue.deadLetters.remove(id, outdated)).toBe(false);
    expect(await queue.cancel(id, outdated)).toBe(false);
  });

  test("manages accounts", async () => {
    await using balsa = await startBalsa();
    const { administrator } = await balsa.client.accounts.enable("root", call);
    const { accounts } = balsa.createClient({
      token: administrator?.token ?? "",
      timeoutMs: ttlMs,
    });
    const { account, enabled, roles } = await accounts.own(call);
    expect([enabled, account?.name, roles]).toEqual([true, "root", []]);
    const permissions = [{ access: "read", prefix: "a/" } as const];
    await accounts.setRole("reader", { permissions, cluster: "operate" }, call);
    const rights = { read: ["a/"], write: ["b/"], cluster: "operate" as const };
    const expires_at = "2999-01-01T00:00:00Z";
    const made = await accounts.add({ name: "a", roles: ["reader"], expires_at, ...rights }, call);
    expect(made.token).toBeString();
    await accounts.add({ name: "b", password: "a long password" });
    await accounts.add({ name: "c", certificate: true });
    await accounts.setPassword("b", "another password", call);
    await accounts.grant("b", rights, call);
    await accounts.grantRole("b", "reader", call);
    await accounts.revokeRole("b", "reader", call);
    expect((await accounts.listRoles(call)).items.map(({ name }) => name)).toContain("reader");
    const ifListed = async (name: string) => {
      const listed = [...(await accounts.list()).items, ...(await accounts.listRoles()).items];
      return { ...call, ifEtag: listed.find((one) => one.name === name)?.etag ?? "" };
    };
    await accounts.setPassword("b", "a third password", await ifListed("b"));
    await accounts.grant("b", rights, await ifListed("b"));
    await accounts.grantRole("b", "reader", await ifListed("b"));
    await accounts.revokeRole("b", "reader", await ifListed("b"));
    await accounts.setRole("reader", { permissions }, await ifListed("reader"));
    await accounts.removeRole("reader", await ifListed("reader"));
    await accounts.remove("c", await ifListed("c"));
    await accounts.disable(call);
    const list = await accounts.list(call);
    expect([list.enabled, list.items.length]).toEqual([false, 3]);
  });

  test("administers and inspects a cluster", async () => {
    await using balsa = await startBalsa({ nodes: 3, seed: 2 });
    const { client } = balsa;
    const { inspection, members } = client;
    const { revision } = await client.set("a", 1);
    await balsa.advance(1_000);
    expect((await client.log({ ...call, key: "a", reverse: true, schema })).items).toHaveLength(1);
    expect((await client.log({ prefix: "a", from: 1, limit: 9 })).items).toHaveLength(1);
    expect((await client.log({ revision })).items).toHaveLength(1);
    expect((await client.log({ account: "ann" })).items).toEqual([]);
    expect((await client.status(call)).nodes).toHaveLength(3);
    await client.transferLeadership(2, call);
    expect(balsa.leader).toBe(2);
    await Promise.all([client.finishUpgrade(call), client.snapshot(call)]);
    const backup = await client.backup({ ...call, revision, consistency: "stale" });
    expect(await new Response(backup.stream).bytes()).not.toBeEmpty();
    expect(backup.revision).toBe(revision);

    await members.add(4, "node-4:9080", { ...call, learner: true, wait: false });
    await members.move(4, "node-5:9080", call);
    expect((await members.get(4, call))?.peer_address).toBe("node-5:9080");
    await expect(members.promote(4, { timeoutMs: 1_000 })).rejects.toBeInstanceOf(ClientError);
    await members.remove(4, { ...call, force: true });
    expect((await members.list(call)).members).toHaveLength(3);

    const { signal } = call;
    const results = await Promise.all([
      inspection.machines(call),
      inspection.transitions({ ...call, machine: "raft", from: 1, limit: 1 }),
      first(inspection.follow({ signal, machine: "raft", from: 1 })),
      inspection.chart("raft", call),
      inspection.live(call),
      inspection.load(call),
      inspection.settings(call),
      inspection.why(call),
      inspection.usage({ ...call, prefix: "a", limit: 1 }),
      inspection.budgets({ ...call, limit: 1 }),
    ]);
    const live = first(inspection.followLive({ signal, onLost: ignore, onEvent: ignore }));
    await balsa.advance(1_000);
    for (const result of [...results, await live]) expect(result).not.toBeEmpty();
  });
});

test("an embedded node serves a client with options, errors and traces", async () => {
  const data = mkdtempSync(join(tmpdir(), "balsa-program-"));
  using _ = { [Symbol.dispose]: () => rmSync(data, { recursive: true }) };
  await using balsa = await startServer({
    ...{
      data,
      api: "127.0.0.1:0",
      flags: ["--quota-bytes", "64MiB"],
      client: { timeoutMs: ttlMs },
    },
    ...{ log: ignore, onFailure: ignore },
  });
  await balsa.client.set("a", 1);
  const client = subpath.createClient({
    ...{ endpoints: [balsa.url], timeoutMs: ttlMs, tryTimeoutMs: ttlMs, batching: false },
    ...{ unreachableTimeoutMs: ttlMs, onEvent: ignore },
    surroundings: { fetch, random: Math.random, isRequestScoped: true },
  });
  const traces: unknown[] = [];
  const record = (message: unknown) => {
    const { error, key, operation, serverAddress, serverPort } = message as CallTrace;
    traces.push([operation, key, `http://${serverAddress}:${serverPort}`, error]);
  };
  const { asyncEnd } = tracingChannel("balsa:call");
  asyncEnd.subscribe(record);
  const error = await client.set("a", 2, { ifRevision: 0 }).catch((error: unknown) => error);
  asyncEnd.unsubscribe(record);
  expect(traces).toEqual([["set", "a", balsa.url, error]]);
  if (!isClientError(error, "precondition_failed")) throw error;
  const { endpoint, idempotencyKey, outcome, retryable } = error.facts;
  expect([outcome, retryable, endpoint]).toEqual(["not_applied", false, balsa.url]);
  expect(idempotencyKey).toBeString();
  await balsa.close();

  const [cert, key] = ["-----BEGIN CERTIFICATE-----", "-----BEGIN PRIVATE KEY-----"];
  const tls = { endpoints: ["localhost:1"], token: "secret", ca: cert, cert, key };
  expect(createClient(tls).get).toBeFunction();
});

test("the test kit injects faults", async () => {
  const balsa = await startBalsa({ nodes: 3, seed: 1 });
  const other = balsa.createClient();
  await other.register("service", 1, { ttlMs: 2_000 });
  balsa.crash(other);
  balsa.restart(await balsa.killLeader());
  balsa.kill(1);
  balsa.restart();
  balsa.isolate(2);
  balsa.disconnect(balsa.client);
  balsa.heal();
  await balsa.advance(30_000);
  expect(await balsa.client.get("service")).toBeNull();
  await balsa.close();
});

test("the drivers store entries", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const store = new KeyvBalsa({ client, prefix: "k/", throwOnErrors: true });
  await new Keyv({ store, namespace: "users" }).set("1", "ann", ttlMs);
  const driver = balsaDriver({ client, prefix: "u/", base: "app", ttl: 60, onWatchError: ignore });
  await createStorage({ driver }).setItem("1", "ann");
  const sessions = new BalsaStore({ client, prefix: "s/", ttlMs });
  await new Promise((resolve) => sessions.set("1", { cookie: new Cookie() }, resolve));
  const { items } = await client.page();
  expect(items.map(({ key }) => key)).toEqual(["k/users::1", "s/1", "u/app:1"]);
  const own = { endpoints: ["localhost:1"], token: "secret" };
  for (const made of [new KeyvBalsa(own), balsaDriver(own), new BalsaStore(own)]) {
    expect(made).toBeObject();
  }
  expect((await import("balsa/unstorage")).default).toBe(balsaDriver);
});

describe("the simulator", () => {
  test("sends requests and injects faults", async () => {
    const storeLimits = { compressesSnapshots: false };
    const sim = simulate({ seed: 1, nodes: 3, streams: true, snapshotEntries: 50, storeLimits });
    const leader = sim.leader({ except: [] });
    const hooks = { onSent: ignore, onReceived: ignore, onAppended: ignore, onApplied: ignore };
    sim.cluster.observe(hooks);
    const request = sim.set("a", "1", { on: leader, timeoutMs: 1_000 });
    expect(request).toBeInstanceOf(PendingRequest);
    sim.run(500);
    expect([request.isAnswered, request.error, sim.nowMs > 500]).toEqual([true, null, true]);
    await request.promise;
    expect(sim.get("a").wait()?.value).toEqual({ kind: "text", text: "1" });
    sim.delete("a").wait();
    sim.submit({ op: "delete", key: "a", condition: null, idempotencyKey: null }).wait();
    sim.takeSnapshot(leader).wait();
    expect(leader.running?.snapshots).toBeObject();
    expect(leader.running?.log.baseIndex).toBeNumber();

    const { network } = sim.cluster;
    network.faults = { ...network.faults };
    network.reset(sim.node(1).id, sim.node(2).id);
    leader.disk.syncDelayMs = () => 1;
    leader.disk.capacityBytes = 2 ** 30;
    leader.diskFault = () => null;
    leader.wallOffsetMs = 1_000;
    sim.pause(1);
    sim.resume(1);
    sim.partition([1], [2, 3]);
    sim.isolate(2);
    sim.cut(1, 3);
    sim.heal();
    sim.kill(1);
    sim.losePower(2);
    expect(() => sim.get("a", { on: 1 }).wait()).toThrow(NodeUnavailableError);
    for (const host of [1, 2]) sim.boot(host);
    sim.until(() => sim.isAgreed, 60_000);
    expect(sim.textAt(1, "a")).toBeNull();
    expect(() => sim.cluster.violate("name", "detail")).toThrow(InvariantViolation);
  });

  test("changes members", () => {
    const watch = () => ({
      raft: () => null,
      compaction: ignore,
      connection: ignore,
      acceptance: ignore,
    });
    const sim = simulate({ seed: 1, nodes: 3, watch });
    sim.leader();
    sim.set("a", "1").wait();
    const fresh = sim.join();
    sim.addMember(fresh, { stays: true }).wait();
    sim.run(2_000);
    sim.promote(fresh).wait();
    sim.transfer(fresh).wait();
    sim.run(2_000);
    sim.removeMember(1, { force: true, on: fresh, timeoutMs: 5_000 }).wait();
    sim.until(() => sim.node(1).end?.kind === "removed");
    sim.changeMembers({ kind: "remove", id: sim.node(2).id, force: false }).wait();
    sim.move(3, "elsewhere:9080");
    expect(sim.nodes).toHaveLength(4);
  });

  test("runs named nodes, and the real client", async () => {
    const sim = simulate({ seed: 1, nodes: 3, named: true });
    sim.cluster.runMicrotasks = drainMicrotasks;
    const node = sim.leader();
    expect(sim.cluster.member(node.id)?.host).toBe(node.host);
    expect([node.isUp, typeof node.name, typeof node.peers]).toEqual([true, "string", "object"]);
    const network = new ClientNetwork(sim.cluster, { onInternalError: console.error });
    const host = network.addHost("app");
    await runUntilSettled(sim.cluster, host.createClient({ timeoutMs: ttlMs }).set("a", 1));
    const range = { key: Buffer.from("a") };
    const read = host.etcdCall(node, "/etcdserverpb.KV/Range", range, { timeoutMs: 1_000 });
    expect((await runUntilSettled(sim.cluster, read)).kvs).toHaveLength(1);
    host.etcdStream(node, "/etcdserverpb.Watch/Watch");
    await runUntilSettled(sim.cluster, host.sleep(10));
    host.cut(node);
    host.heal();
    host.resetConnections(node);
    host.pause();
    host.resume();
    host.kill();
    network.addHost("other").losePower();
    network.close();
    sim.wipe(node);
    expect(node.running).toBeNull();
  });
});
