/** Queues, locks, leases and registrations together with namespaces, on a simulated node. */
import { afterEach, describe, expect, test } from "bun:test";
import { startBalsa, type TestBalsa } from "../../src/simulation/testing";
import { fakeResponse, problem } from "./fake-network";
import { A, createClientFor } from "./three-endpoints";

let balsa: TestBalsa | undefined;
afterEach(async () => {
  await balsa?.close();
  balsa = undefined;
});

const validate = (value: unknown) =>
  typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] };
const schema = { "~standard": { validate } };
const keysOf = (items) => items.map(({ key }) => key);

describe("conditions in a namespace", () => {
  test("a job's claim holds in every namespace until the job is completed", async () => {
    balsa = await startBalsa({ nodes: 1 });
    const { client } = balsa;
    const app = client.namespace("app/", { schema });
    const scopes = [client, app, app.namespace("inner/"), client.namespace("other/")];
    const check = (claim) =>
      Promise.all(
        scopes.map(async (keys) => {
          const then = [{ if: claim.map((one) => ({ ...one })), then: [{ get: "a" }] }];
          const { results, succeeded } = await keys.txn({ if: claim, then });
          return succeeded && results[0].succeeded;
        }),
      );
    for (const queue of [app.queue("q"), client.queue("q")]) {
      const ran = Promise.withResolvers();
      const worker = await queue.work(async ({ claim }) =>
        ran.resolve([claim, await check(claim)]),
      );
      await queue.add(1);
      const [claim, held] = await ran.promise;
      await worker.close();
      expect(held).toEqual([true, true, true, true]);
      expect(await check(claim)).toEqual([false, false, false, false]);
    }
  });

  test.each(["lock", "elect"])("the key of %s fences writes until it is lost", async (call) => {
    balsa = await startBalsa({ nodes: 1 });
    const { client } = balsa;
    const app = client.namespace("app/");
    for (const name of ["report", "app/report"]) {
      const seen = [];
      const work = async (token, _signal, key) => {
        const fenced = { if: [{ key, create_revision: token }], then: [{ increment: name }] };
        seen.push((await app.txn(fenced)).succeeded);
        seen.push(await app.txn({ if: [{ key, exists: true }] }).catch(({ code }) => code));
        await client.delete(key);
        seen.push((await app.txn(fenced)).succeeded);
        return key;
      };
      await expect(client[call](name, work)).rejects.toMatchObject({ code: "lease_not_found" });
      expect(seen).toEqual([true, "invalid_request", false]);
      expect((await client.get(`app/${name}`)).value).toBe(1);
    }
    const key = await client[call]("report", (_token, _signal, held) => held);
    await app.set(key, 1);
    expect((await app.txn({ if: [{ key, exists: true }] })).succeeded).toBe(true);
  });

  test("leases and registrations of the client work in a namespace", async () => {
    const { client } = createClientFor(A);
    const app = client.namespace("app/", { schema });
    {
      await using lease = await client.lease();
      await using _registration = await client.register("app/a", 1);
      await app.set("b", 2, { lease: lease.id });
      expect((await app.txn({ if: [{ key: "b", lease: lease.id }] })).succeeded).toBe(true);
      await using mirror = await app.mirror("");
      expect(Object.fromEntries(mirror.entries())).toEqual({ a: 1, b: 2 });
    }
    expect(await app.count()).toBe(0);
  });
});

describe("a namespace with a queue", () => {
  const OWN = ["a", "mail/results/1", "mail0", "x/jobs/1", "z"];

  async function start(jobs = 3) {
    const { client, network } = createClientFor(A);
    const app = client.namespace("app/", { schema });
    await app.txn({ then: OWN.map((set) => ({ set, value: 1 })) });
    const queue = client.namespace("app/").queue("mail");
    const adds = Array.from({ length: jobs }, (_, at) => queue.add("text", { delayMs: at % 2 }));
    await Promise.all(adds);
    return { app, client, network, queue };
  }

  test("lists and counts only its own keys", async () => {
    const { app, client } = await start();
    await client.transact((tx) => tx.namespace("app/").queue("mail/jobs/nested").add("text"));
    expect(keysOf(await Array.fromAsync(app.list()))).toEqual(OWN);
    expect(await app.count()).toBe(5);
    expect(await app.count("mail")).toBe(2);
    expect(await app.count("", { start: "mail/jobs/8", end: "y" })).toBe(3);
    expect(await app.page({ count: true, limit: 1 })).toMatchObject({ count: 5 });
    const read = async (tx) => [keysOf(await tx.list()), await tx.count()];
    expect(await app.transact(read)).toEqual([OWN, 5]);
  });

  test.each([
    [1, false],
    [2, false],
    [1, true],
    [3, true],
  ])("fills pages of %d keys without reading the backlog (reverse: %p)", async (limit, reverse) => {
    const { app, network } = await start(40);
    const before = network.requests.length;
    const read = [];
    for (let cursor: string | null | undefined; cursor !== null;) {
      const page = await app.page({ cursor, limit, reverse });
      if (page.next_cursor !== null) expect(page.items).toHaveLength(limit);
      read.push(...keysOf(page.items));
      cursor = page.next_cursor;
    }
    expect(read).toEqual(reverse ? OWN.toReversed() : OWN);
    expect(network.requests.length - before).toBeLessThanOrEqual(OWN.length + 3);
  });

  test("pages through the queue on nodes without ranges", async () => {
    const { app, network } = await start();
    network.script(A, (request) =>
      request.url.includes("start=")
        ? fakeResponse(400, problem(400, "invalid_request"))
        : network.backend.api.handle(request),
    );
    expect(keysOf(await Array.fromAsync(app.list({ pageSize: 1 })))).toEqual(OWN);
  });

  test("shows the queue's keys to the client, and to a prefix that names the queue", async () => {
    const { app, client } = await start();
    expect(await client.count("app/")).toBe(11);
    expect(await app.count("mail/")).toBe(7);
    expect((await app.page({ prefix: "mail/jobs/", keysOnly: true })).items).toHaveLength(3);
    await using jobs = client.namespace("app/").watch({ prefix: "mail/jobs/", initial: true });
    expect((await jobs.next()).value.events).toHaveLength(3);
  });

  test("watches and mirrors only its own keys", async () => {
    const { app, network, queue } = await start();
    await using changes = app.watch({ initial: true });
    await using mirror = await app.mirror("");
    expect(keysOf((await changes.next()).value.events)).toEqual(OWN);
    await queue.add("text");
    const { revision } = await app.set("b", 1);
    expect((await network.settle(changes.next())).value).toMatchObject({
      revision,
      events: [{ key: "b" }],
    });
    await network.settle(mirror.waitFor(revision));
    expect([mirror.size, mirror.invalid.size]).toEqual([6, 0]);
  });
});
