/** The calls of one client take effect in the order in which they were made. */
import { describe, expect, mock, spyOn, test } from "bun:test";
import { AsyncResource } from "node:async_hooks";
import { type ClientOptions, createClient, JsonText } from "../../../src/client";
import {
  BATCH_OPERATIONS_MAX,
  BATCH_RECHECK_MS,
  BATCHED_LENGTH_MAX,
  FUNCTION_TURN_MS_MAX,
} from "../../../src/client/model/limits";
import {
  asNotApplied,
  compacted,
  noLeader,
  outcomeUnknown,
  outOfSpace,
  overloaded,
  refused,
} from "../../../src/model/errors";
import { FakeNetwork, fakeResponse, problem } from "../fake-network";

const [A, B] = ["http://a:1", "http://b:1"];

function setUp(options: ClientOptions = {}) {
  const network = new FakeNetwork();
  const { surroundings } = network;
  const client = createClient({ endpoints: [A, B], surroundings, ...options });
  const all = (calls: readonly unknown[]) =>
    network.settle(Promise.all(calls.map((call) => Promise.resolve(call).catch((error) => error))));
  /** Returns the number of requests on keys since the last call. */
  const requests = () => network.requests.splice(0).filter((one) => !/sessions/.test(one)).length;
  const sleep = (ms: number) => new Promise<void>((resolve) => surroundings.after(ms, resolve));
  const read = async (key: string) => (await client.get(key))?.value;
  const increments = (count: number) => Array.from({ length: count }, () => client.increment("n"));
  /** Fails the node's transactions with these positions, counted from 1. */
  const refuse = (error: Error, ...positions: number[]) => {
    let count = 0;
    network.backend.node.on("txn", (_, proceed) =>
      positions.includes(++count) ? Promise.reject(error) : proceed(),
    );
  };
  return { all, client, increments, network, refuse, requests, sleep, read };
}

const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

describe.each([true, false])("with batching: %p", (batching) => {
  test("every kind of call sees the earlier ones, and none of the later ones", async () => {
    const { all, client, read } = setUp({ batching });
    const users = client.namespace("u/");
    const results = await all([
      read("u/a"),
      users.set("a", "x".repeat(100_000)),
      client.count("u"),
      users.delete("a"),
      client.getMany(["other", "u/a"]),
      client.txn(new JsonText('{"then":[{"set":"u/a","value":1}]}')),
      users.increment("a"),
      users.update<number>("a", async (count = 0) => 10 * count),
      users.page().then(({ items }) => items[0]?.value),
      users.transact(async (tx) => tx.increment("a")),
      users.history("a").then(({ items }) => items[0]?.value),
      client.deletePrefix("u/"),
      client.txn({ then: [{ set: btoa("u/a"), key_encoding: "base64", value: 5 }] }),
      read("u/a"),
    ]);
    expect(results).toMatchObject([
      ...[undefined, { revision: 1 }, 1, { deleted: true }, [null, null], { revision: 3 }],
      ...[2, 20, 20, 21, 21, { deleted: 1 }, { succeeded: true }, 5],
    ]);
  });

  test("a job with a random ID keeps its place among the calls on prefixes", async () => {
    const { all, client, refuse } = setUp({ batching });
    const queue = client.queue("q");
    const countInTransaction = mock((tx) => tx.count("q/jobs/"));
    const counts = [() => client.count("q/jobs/"), () => client.transact(countInTransaction)];
    for (const [at, count] of counts.entries()) {
      // The add needs a second attempt, so a call that did not wait would overtake it.
      refuse(noLeader("none"), 1);
      expect(await all([queue.add(1), count()])).toMatchObject([{ added: true }, at + 1]);
    }
    expect(countInTransaction).toHaveBeenCalledTimes(1);
    refuse(noLeader("none"), 1);
    const results = await all([client.deletePrefix("q/"), queue.add(1), client.count("q/jobs/")]);
    expect(results).toMatchObject([{ deleted: 4 }, { added: true }, 1]);
  });

  test("a retried write stays before the later ones", async () => {
    const { all, increments, network, refuse } = setUp({ batching });
    refuse(overloaded("busy"), 2, 5, 6);
    network.script(A, "answer lost", "up", "request lost", "up");
    expect(await all(increments(8))).toEqual(upTo(8));
  });
});

test("a slow schema does not let a later call overtake", async () => {
  const { all, client, sleep, read } = setUp();
  const validate = async (value: unknown) => sleep(value === 1 ? 100 : 1).then(() => ({ value }));
  const schema = { "~standard": { validate } };
  const [checked, queue] = [client.namespace("", { schema }), client.queue("q", { schema })];
  const adds = [queue.add(1, { id: "j" }), queue.add(2, { id: "j" }), queue.counts()];
  const sets = [checked.set("a", 1), checked.set("a", 2), read("a")];
  const added = [{ added: true }, { added: false }, { ready: 1 }];
  expect(await all([...adds, ...sets])).toMatchObject([...added, {}, {}, 2]);
});

describe.each([0, 5])("a schema that reads the keys of its call after %d ms", (delayMs) => {
  test.each<[string, (users) => Promise<unknown>]>([
    ["set", (users) => users.set("a", 2)],
    ["txn", (users) => users.txn({ then: [{ set: "a", value: 2 }] })],
    ["update", (users) => users.update("a", () => 2)],
    ["transact", (users) => users.transact((tx) => tx.set("a", 2))],
  ])("does not deadlock %s", async (name, write) => {
    const { all, client, network, read, sleep } = setUp();
    await client.set("u/a", 1);
    const validate = async (value: unknown) => {
      if (delayMs > 0) await sleep(delayMs);
      await client.count("u/");
      return { value };
    };
    await all([write(client.namespace("u/", { schema: { "~standard": { validate } } }))]);
    expect(await read("u/a")).toBe(2);
    const isSlow = name === "transact" || (delayMs > 0 && name !== "update");
    expect(Math.floor(network.now / FUNCTION_TURN_MS_MAX)).toBe(Number(isSlow));
  });
});

test("writes never overtake a schema, however slow it is", async () => {
  const { all, client, read, sleep } = setUp();
  const validate = (value: unknown) => sleep(4 * FUNCTION_TURN_MS_MAX).then(() => ({ value }));
  const checked = client.namespace("", { schema: { "~standard": { validate } } });
  await all([checked.set("a", 1), client.set("a", 2)]);
  expect(await read("a")).toBe(2);
});

test("many calls on prefixes and keys keep their order, at a linear cost", async () => {
  const { all, client } = setUp();
  const startsWith = spyOn(String.prototype, "startsWith");
  const calls = upTo(300).flatMap((at) => [
    client.set(`${at}/a`, 1),
    client.deletePrefix(`${at}/`),
    client.set(`${at}/b`, 1),
  ]);
  const comparisons = startsWith.mock.calls.length;
  startsWith.mockRestore();
  expect(comparisons).toBeLessThan(10 * calls.length);
  expect((await all(calls)).filter(({ deleted }) => deleted === 1)).toHaveLength(300);
  expect(await client.count()).toBe(300);
});

describe("calls on a hot key", () => {
  test("work at every size around the limit of a line", async () => {
    const { all, client } = setUp();
    const lengths = upTo(12).map((step) => BATCHED_LENGTH_MAX - 8 * step);
    const calls = lengths.flatMap((length) => [1, "x".repeat(length)]);
    const results = await all(calls.map((value) => client.set("a", value)));
    expect(results).toMatchObject(upTo(24).map((revision) => ({ revision })));
  });

  test("share one request per batch", async () => {
    const { all, increments, requests } = setUp();
    const count = 2 * BATCH_OPERATIONS_MAX + 2;
    expect(await all(increments(count))).toEqual(upTo(count));
    expect(requests()).toBe(3);
  });

  test("share requests when reads and writes alternate", async () => {
    const { all, client, requests, read } = setUp();
    const calls = upTo(30).flatMap(() => [client.increment("n"), read("n"), read("n")]);
    expect(await all(calls)).toEqual(upTo(30).flatMap((count) => [count, count, count]));
    expect(requests()).toBeLessThanOrEqual(4);
  });

  test("read outside the log if it refuses them", async () => {
    const { all, client, refuse, sleep, read } = setUp();
    refuse(outOfSpace("full"), 3);
    const calls = [read("n"), client.set("n", 1), client.set("n", 2), read("n")];
    const results = await all([...calls, client.set("n", 3), read("n"), sleep(1)]);
    expect(results).toMatchObject([undefined, {}, {}, 2, { revision: 3 }, 3, undefined]);
  });

  test("do not read outside the log if it may have executed the read", async () => {
    const { all, client, network, read } = setUp();
    let attempts = 0;
    network.backend.node.on("txn", async ({ command }, proceed) => {
      if (command.success[0].op !== "range") return proceed();
      if (++attempts > 1) throw outOfSpace("full");
      await proceed();
      throw outcomeUnknown("the leader was lost");
    });
    const calls = [read("n"), client.set("n", 1), read("n"), client.set("n", 2)];
    const results = await all(calls);
    expect(results).toMatchObject([undefined, {}, { code: "timeout" }, { revision: 2 }]);
    expect(results[2].facts).toMatchObject({ outcome: null, retryable: true });
  });

  test.each([
    compacted("revision 1 is compacted"),
    refused("too_large", "the results would exceed the limit"),
    refused("corrupt_alarm", "an operator has raised the CORRUPT alarm"),
  ])("do not read outside the log if it has applied the read: $code", async (error) => {
    const { all, client, network, read } = setUp();
    network.backend.node.on("txn", async ({ command }, proceed) => {
      const result = await proceed();
      if (command.success[0].op === "range") throw asNotApplied(error);
      return result;
    });
    const results = await all([read("n"), client.set("n", 1), read("n"), client.set("n", 2)]);
    expect(results).toMatchObject([undefined, {}, { code: "timeout" }, { revision: 2 }]);
  });

  test("go on after one of them has failed for good", async () => {
    const { all, increments, refuse } = setUp();
    refuse(outOfSpace("full"), 2);
    expect(await all(increments(4))).toMatchObject([1, { code: "out_of_space" }, 2, 3]);
  });

  test("stay after a refused call that only an earlier member of their batch shares", async () => {
    const { all, client, refuse } = setUp();
    const both = () => client.txn({ then: [{ increment: "a" }, { increment: "b" }] });
    // The second and the last call are retried later than the third.
    refuse(overloaded("busy"), 2, 4);
    const results = await all([both(), client.increment("a"), client.increment("b"), both()]);
    expect(results).toMatchObject([{}, 2, 2, { results: [{ value: 3 }, { value: 3 }] }]);
  });

  test("do not take an old result of the caller's own key as their turn", async () => {
    const { all, client, refuse, read } = setUp();
    await client.set("a", 0, { idempotencyKey: "old" });
    refuse(noLeader("none"), 1);
    await all([
      client.set("a", 1),
      client.set("a", 0, { idempotencyKey: "old" }),
      client.set("a", 2),
    ]);
    expect(await read("a")).toBe(2);
  });

  test("take a request each behind a proxy without batches", async () => {
    const { all, increments, network, requests } = setUp({ endpoints: [A] });
    network.script(A, async (request) =>
      request.url.includes("/batch")
        ? fakeResponse(404, problem(404, "not_found", { outcome: null }))
        : network.backend.api.handle(request),
    );
    expect(await all(increments(5))).toEqual(upTo(5));
    expect(requests()).toBeLessThanOrEqual(6);
    network.script(A, "up");
    await all(increments(5));
    expect(requests()).toBe(5);
    network.stop(BATCH_RECHECK_MS);
    await all(increments(5));
    expect(requests()).toBe(1);
  });
});

describe("a waiting call", () => {
  test("honors its timeout and its signal, and keeps later calls behind the first", async () => {
    const { all, client, network, sleep, read } = setUp();
    network.script(A, "frozen");
    const aborter = new AbortController();
    const timed = (call: Promise<unknown>) => call.catch((error) => [error, network.now]);
    const results = await all([
      client.set("a", "x".repeat(20_000)),
      timed(client.set("a", 1, { timeoutMs: 1_000 })),
      timed(client.get("a", { timeoutMs: 500 })),
      timed(client.update("a", () => ({}), { timeoutMs: 100 })),
      timed(client.delete("a", { signal: aborter.signal })),
      client.set("a", 2),
      client.set("a", 3, { timeoutMs: 0 }),
      sleep(50).then(() => aborter.abort()),
    ]);
    const unsent = { outcome: "not_applied" };
    expect(results.slice(0, 6)).toMatchObject([
      { revision: 1 },
      [{ code: "timeout", facts: { ...unsent, retryable: true } }, 900],
      [{ code: "timeout", facts: { outcome: null } }, 450],
      [{ code: "timeout", facts: unsent }, 90],
      [{ code: "aborted", facts: unsent }, 50],
      { revision: 2 },
    ]);
    expect(results[6]).toBeInstanceOf(RangeError);
    expect(await read("a")).toBe(2);
  });

  test("does not hold up other keys, stale reads or reads of the past", async () => {
    const { all, client, network } = setUp({ endpoints: [A] });
    await client.set("a", 1);
    network.script(A, "frozen", "up");
    const slow = client.set("a", 2);
    await Promise.resolve();
    const others = [client.set("ab", 1), client.getStale("a"), client.get("a", { revision: 1 })];
    await Promise.all([...others, client.count("b"), client.count("", { consistency: "stale" })]);
    expect(network.now).toBe(0);
    await all([slow]);
  });
});

describe("update and transact", () => {
  const add = async (tx) => tx.set("n", ((await tx.get("n"))?.value ?? 0) + 1);
  const calls = {
    update: (client) => client.update("n", (count = 0) => count + 1),
    "update with an await": (client, _, sleep) =>
      client.update("n", (count = 0) => sleep(5).then(() => count + 1)),
    transact: (client) => client.transact(add),
    "transact that reads another key first": (client, caller) =>
      client.transact(async (tx) => tx.get(`own/${caller}`).then(() => add(tx))),
  };

  test.each(Object.entries(calls))("64 callers need one write per call: %s", async (_, call) => {
    const { all, client, network, sleep } = setUp();
    let writes = 0;
    network.backend.node.on("txn", ({ command }, proceed) => {
      if (command.idempotencyKey !== null) writes++;
      return proceed();
    });
    const twice = async (caller: number) => {
      for (const _ of upTo(2)) await call(client, caller, sleep);
    };
    expect(await all(upTo(64).map(twice))).toEqual(Array(64).fill(undefined));
    expect(await client.get("n")).toMatchObject({ value: 128, version: 128 });
    expect(writes).toBeLessThanOrEqual(1.05 * 128);
  });

  test("a transaction sees the earlier calls on keys that it names later", async () => {
    const { all, client, sleep } = setUp();
    const readLate = (key: string) =>
      client.transact(async (tx) => {
        await tx.get("first");
        await sleep(20);
        const item = await tx.get(key);
        if (item === null) throw new Error("absent");
        return item.value;
      });
    const written = [client.update<number>("a", () => sleep(10).then(() => 1)), readLate("a")];
    expect(await all([...written, client.set("b", 2), readLate("b")])).toMatchObject([1, 1, {}, 2]);
  });

  test("transactions that share only a key that they read commit together", async () => {
    const { all, client, requests } = setUp();
    const copy = (at: number) =>
      client.transact(async (tx) => tx.set(`own/${at}`, (await tx.get("config"))?.value ?? 0));
    await all(upTo(20).map(copy));
    expect(await client.count("own/")).toBe(20);
    expect(requests()).toBeLessThanOrEqual(5);
  });

  test("transactions that name their keys in opposite orders do not deadlock", async () => {
    const { all, client, network } = setUp();
    const both = (first: string, second: string) =>
      client.transact(async (tx) => [await tx.increment(first), await tx.increment(second)]);
    const results = await all(upTo(6).map((at) => (at % 2 ? both("a", "b") : both("b", "a"))));
    expect([results, network.now]).toEqual([upTo(6).map((count) => [count, count]), 0]);
  });

  test("a function's own calls wait neither for it nor for the functions after it", async () => {
    const { all, client, network, read } = setUp();
    const update = () => client.update<number>("n", async () => Number((await read("n")) ?? 0) + 1);
    const transact = () =>
      client.transact(async (tx) => {
        await add(tx);
        await client.count("");
      });
    expect(await all([update(), update(), transact(), update()])).toEqual([1, 2, undefined, 4]);
    expect(network.now).toBeLessThan(FUNCTION_TURN_MS_MAX);
  });

  test("a function that awaits an update of its own key loses its place", async () => {
    const { all, client, network } = setUp();
    let inner: Promise<number> | undefined;
    const outer = client.update<number>("n", async (count = 0) => {
      inner ??= client.update<number>("n", () => 10);
      await inner;
      return count + 1;
    });
    expect(await all([outer])).toEqual([11]);
    expect(network.now).toBeLessThan(2 * FUNCTION_TURN_MS_MAX);
  });

  test("many functions that each await an update of their key once all complete", async () => {
    const { all, client, read } = setUp();
    const inner = [];
    const change =
      (at: number) =>
      async (count = 0) => {
        inner[at] ??= client.update("n", (other = 0) => other + 1);
        await inner[at];
        return count + 1;
      };
    await all(upTo(30).map((at) => client.update("n", change(at))));
    expect(await read("n")).toBe(60);
  });

  describe.each(["update", "transact"])("an unawaited %s of a function's key", (kind) => {
    test.each([
      [1, 0],
      [10, 0],
      [1, 400],
      [1, 700],
    ])("follows %d functions that start it after %d ms", async (count, delayMs) => {
      const { all, client, read, sleep } = setUp();
      const start = async () => {
        await (kind === "update" ? client.update("n", (n = 0) => n + 1) : client.transact(add));
      };
      const started = [];
      const work = async () => {
        await sleep(delayMs);
        started.push(start());
        await Promise.all([read("n"), sleep(200)]);
      };
      const change = (n = 0) => work().then(() => n + 1);
      expect(await all(upTo(count).map(() => client.update("n", change)))).toEqual(upTo(count));
      await all([...started, client.transact((tx) => add(tx).then(work))]);
      await all(started);
      expect(await read("n")).toBe(2 * count + 2);
    });
  });

  test.each(["update", "transact"])("%s keeps up if its reads lose their context", async (kind) => {
    const { all, client, read, sleep } = setUp();
    const load = AsyncResource.bind(() => sleep(5).then(() => read("n")));
    const start = () =>
      kind === "update"
        ? client.update("n", (count = 0) => load().then(() => count + 1))
        : client.transact((tx) =>
            tx
              .get("n")
              .then(load)
              .then(() => add(tx)),
          );
    const results = await all(upTo(100).map((at) => sleep(100 * at).then(start)));
    expect(results.flatMap((one, at) => (one instanceof Error ? `${at}: ${one}` : []))).toEqual([]);
    expect(await read("n")).toBe(100);
  });

  test("a schema can read its key late while other writes wait for its call", async () => {
    const { all, client, sleep } = setUp();
    const validate = (value: unknown) =>
      sleep(10).then(() => client.get("n").then(() => ({ value })));
    const checked = client.namespace("", { schema: { "~standard": { validate } } });
    const calls = [checked.set("n", 5), client.update("n", (n) => 2 * n), client.increment("n")];
    expect(await all(calls)).toMatchObject([{ revision: 1 }, 10, 11]);
  });

  test("nested transactions on a shared key wait for no time limit", async () => {
    const { all, client, network, read } = setUp();
    const order = (at: number) =>
      client.transact(async (tx) => {
        await tx.get("config");
        await client.transact((inner) => inner.get("config").then(() => add(inner)));
        tx.set(`own/${at}`, 1);
      });
    await all(upTo(30).map(order));
    expect([await client.count("own/"), await read("n")]).toEqual([30, 30]);
    expect(network.now).toBeLessThan(FUNCTION_TURN_MS_MAX);
  });

  test("a nested call waits for a function that makes no calls", async () => {
    const { all, client, read, sleep } = setUp();
    const first = client.update("a", () => sleep(100).then(() => 7));
    expect(await all([first, client.update("b", () => read("a"))])).toEqual([7, 7]);
  });

  test("the write of a function that returns at once follows its commit", async () => {
    const { all, client, read } = setUp();
    const change = () => {
      void client.increment("n");
      return 10;
    };
    await all([client.update("n", change)]);
    expect(await all([read("n")])).toEqual([11]);
  });

  test("calls from outside, or from a function that has returned, pass nothing", async () => {
    const { all, client, read, sleep } = setUp();
    const readLater = () => sleep(50).then(() => read("n"));
    const [leftBehind] = await client.transact(() => [readLater()]);
    const change = (count = 0) => Promise.all([read("n"), sleep(100)]).then(() => count + 1);
    const updates = upTo(10).map(() => client.update("n", change));
    const results = await all([...updates, client.set("n", -1), readLater(), leftBehind]);
    expect(results).toMatchObject([...upTo(10), {}, -1, -1]);
  });

  test("transactions lose their places together, however often they read", async () => {
    const { all, client, network, read, sleep } = setUp();
    const scan = async (tx) => {
      for (const at of upTo(10)) await tx.get(`k${at}`).then(() => sleep(200));
    };
    const scans = upTo(5).map(() => client.transact(scan));
    const [readAtMs] = await all([read("k1").then(() => network.now), ...scans]);
    expect(readAtMs).toBe(FUNCTION_TURN_MS_MAX);
  });

  test("functions that await a later call from outside stall only once", async () => {
    const { all, client, network, read } = setUp();
    const change = (count = 0) => later.then(() => count + 1);
    const updates = upTo(10).map(() => client.update("n", change));
    const later = read("n");
    await all(updates);
    expect(await read("n")).toBe(10);
    expect(network.now).toBeLessThan(2 * FUNCTION_TURN_MS_MAX);
  });

  test("a transaction waits only for writes of its keys, and never misses one", async () => {
    const { all, client, network, sleep } = setUp();
    await client.set("b/1", 1);
    const validate = (value: unknown) => sleep(100).then(() => ({ value }));
    const slow = client.namespace("", { schema: { "~standard": { validate } } });
    const written = slow.txn({ then: [{ set: "a", value: 1 }, { delete_prefix: "b/" }] });
    const readLate = (key: string) =>
      client.transact((tx) => tx.get(`first/${key}`).then(() => tx.get(key)), { maxAttempts: 1 });
    const unrelated = client.transact(add).then(() => network.now);
    const results = await all([written, unrelated, readLate("a"), readLate("b/1")]);
    expect(results).toMatchObject([{}, 0, { value: 1 }, null]);
  });

  describe("on a slow cluster", () => {
    function slowClient(network: FakeNetwork) {
      const fetch = (url, init) =>
        network.passes(600).then(() => network.surroundings.fetch(url, init));
      const surroundings = { ...network.surroundings, fetch };
      return createClient({ endpoints: [A], surroundings, timeoutMs: 60_000 });
    }

    test("a first read and a queue's calls cost no place", async () => {
      const { all, network } = setUp();
      const client = slowClient(network);
      const queue = client.queue("q");
      const jobs = [queue.add(1, { id: "j" }), queue.cancel("j"), queue.add(2, { id: "j" })];
      const results = await all([...jobs, client.transact(add), client.increment("n")]);
      expect(results).toMatchObject([{ added: true }, true, { added: true }, undefined, 2]);
    });

    test("a nested write follows a transaction that awaits only its reads", async () => {
      const { all, network } = setUp();
      const client = slowClient(network);
      const work = async (tx) => {
        const added = add(tx);
        const nested = client.increment("n");
        await added;
        return { nested };
      };
      expect(await all([client.transact(work).then(({ nested }) => nested)])).toEqual([2]);
    });

    test("an unawaited update follows a transaction with several reads", async () => {
      const { all, network } = setUp();
      const client = slowClient(network);
      const work = async (tx) => {
        await add(tx);
        const nested = client.update("n", (count = 0) => 10 * count);
        for (const key of ["a", "b", "c"]) await tx.get(key);
        return { nested };
      };
      expect(await all([client.transact(work).then(({ nested }) => nested)])).toEqual([10]);
    });

    test("transactions with several reads complete on a hot key", async () => {
      const { all, network, read } = setUp();
      const client = slowClient(network);
      await all(
        upTo(10).map((at) => client.transact((tx) => tx.get(`own/${at}`).then(() => add(tx)))),
      );
      expect(await read("n")).toBe(10);
    });
  });

  test("functions whose calls wait for a listing that waits for them do not stall", async () => {
    const { all, client, network } = setUp();
    const change = async (count = 0) => client.set("log", count).then(() => count + 1);
    const updates = upTo(30).map(() => client.update<number>("n", change));
    const counts = (await all([...updates, client.count()])).slice(0, -1);
    expect(counts).toEqual(upTo(30));
    expect(network.now).toBeLessThan(FUNCTION_TURN_MS_MAX);
  });

  test("a transaction does not wait for a read of other keys", async () => {
    const { all, client, network } = setUp({ endpoints: [A] });
    network.script(A, "frozen", "up");
    const slow = client.count("other");
    await all([client.transact(add)]);
    expect(network.now).toBe(0);
    await all([slow]);
  });

  test("a call that runs out of time behind other updates reports a conflict", async () => {
    const { all, client, sleep } = setUp();
    const slow = () =>
      client.update<number>("n", () => sleep(200).then(() => 1), { timeoutMs: 300 });
    const conflict = { code: "conflict", facts: { outcome: "not_applied" } };
    const timeout = { code: "timeout", facts: { outcome: "not_applied" } };
    expect(await all([slow(), slow(), slow()])).toMatchObject([1, timeout, conflict]);
  });
});
