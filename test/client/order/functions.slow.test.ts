/** `update` and `transact` take their turns among the other calls of a client. */
import { describe, expect, test } from "bun:test";
import { AsyncResource } from "node:async_hooks";
import { createClient } from "../../../src/client";
import { FUNCTION_TURN_MS_MAX } from "../../../src/client/model/limits";
import type { FakeNetwork } from "../fake-network";
import { A, setUp, upTo } from "./order-setup";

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
