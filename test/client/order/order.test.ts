/** The calls of one client take effect in the order in which they were made. */
import { describe, expect, mock, spyOn, test } from "bun:test";
import { JsonText } from "../../../src/client";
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
import { fakeResponse, problem } from "../fake-network";
import { A, setUp, upTo } from "./order-setup";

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
