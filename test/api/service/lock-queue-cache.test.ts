/** When a node keeps a lock's queue in memory, and when it must read the queue again. */
import { expect, test } from "bun:test";
import { CACHED_LENGTH_MIN, currentLockQueue } from "../../../src/api/service/locks/queue-cache";
import { forbidden, noLeader } from "../../../src/model/errors";
import { FakeClock } from "../../support/fake-clock";

const entryOf = (lease: number) => ({
  ...{ key: `job/${lease.toString(16)}`, lease },
  ...{ createRevision: lease, modRevision: lease, version: 1 },
});
const nextTurn = () => new Promise((resolve) => setImmediate(resolve));

/** A caller on a node whose lock has `length` entries, at revision 100. */
function calling(length: number, watchError = null) {
  const clock = new FakeClock();
  const node = { revision: 100, refusal: null, sink: null };
  const calls: string[] = [];
  const watch = {
    cancel: () => calls.push("cancel"),
    requestProgress: () => calls.push("progress"),
  };
  node.watch = ({ from }, _, sink, done) => {
    calls.push(`watch from ${from}`);
    node.sink = sink;
    done(watchError ?? watch);
  };
  const caller = {
    environment: { clock, node },
    options: { timeoutMs: 1000 },
    refusal: () => node.refusal,
    async run({ command }) {
      const isRead = command.success.length > 0;
      calls.push(isRead ? "read" : "check");
      const items = Array.from({ length: isRead ? length : 0 }, (_, at) => entryOf(at + 1));
      const release = () => calls.push("release");
      return { revision: node.revision, results: [{ op: "range", items }], release };
    },
  };
  const read = () =>
    currentLockQueue(caller, "job").then(
      ({ revision }) => revision,
      ({ code }) => code,
    );
  /** Returns the calls since the last time, and checks that every response was released. */
  const take = async () => {
    await nextTurn();
    const all = calls.splice(0);
    const others = all.filter((call) => call !== "release");
    expect(all.length - others.length).toBe(
      others.filter((call) => /read|check/.test(call)).length,
    );
    return others.join(", ");
  };
  return { clock, node, read, take };
}

async function cached() {
  const world = calling(CACHED_LENGTH_MIN);
  await world.read();
  await world.take();
  return world;
}

test.each([
  [CACHED_LENGTH_MIN - 1, "read, read, read", "read"],
  [CACHED_LENGTH_MIN, "read, watch from 101, check, check", "check"],
])("a queue of %d entries is read by a burst of requests", async (length, burst, later) => {
  const { read, take } = calling(length);
  await Promise.all([read(), read(), read()]);
  expect(await take()).toBe(burst);
  expect([await read(), await take()]).toEqual([100, later]);
});

test("a queue that cannot be watched is not kept", async () => {
  const { read, take } = calling(CACHED_LENGTH_MIN, noLeader("lost"));
  for (const _ of [1, 2])
    expect([await read(), await take()]).toEqual([100, "read, watch from 101"]);
});

test.each([
  ["its revision", (node) => node.sink({ kind: "progress", revision: 102 }), 102, ""],
  ["the end", (node) => node.sink({ kind: "end" }), 102, "cancel, read, watch from 103"],
])("a request waits until the watch reaches %s", async (_, notify, result, calls) => {
  const { clock, node, read, take } = await cached();
  node.revision = 102;
  const reading = read();
  expect(await take()).toBe("check, progress");
  node.sink({ kind: "progress", revision: 101 });
  expect([await take(), clock.pending]).toEqual(["", 1]);
  notify(node);
  expect([await reading, await take(), clock.pending]).toEqual([result, calls, 0]);
});

test("a right that is revoked during the wait is noticed", async () => {
  const { node, read, take } = await cached();
  node.revision = 101;
  const reading = read();
  await take();
  node.refusal = forbidden();
  node.sink({ kind: "progress", revision: 101 });
  expect(await reading).toBe("forbidden");
});

test.each([
  [CACHED_LENGTH_MIN / 2, false, ""],
  [CACHED_LENGTH_MIN / 2 + 1, false, "cancel"],
  [1, true, "cancel"],
])("after %d entries leave (in parts: %p), the watch gets '%s'", async (length, more, calls) => {
  const { node, take } = await cached();
  const changes = Array.from({ length }, (_, at) => ({ key: entryOf(at + 1).key, item: null }));
  node.sink({ kind: "changes", revision: 101, changes, more });
  expect(await take()).toBe(calls);
});
