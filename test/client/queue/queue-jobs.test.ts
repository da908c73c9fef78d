/** Adding, finding and changing the jobs of a queue, on one node that has no workers. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { toJobError } from "../../../src/client/queue/job-errors";
import { FakeNetwork } from "../fake-network";

const A = "http://a:1";
const EMPTY = { ready: 0, delayed: 0, active: 0, dead: 0 };
const HOUR = 3_600_000;
const WORKER = "0123456789abcdef".repeat(2);
const position = (atMs: number) => `${atMs}`.padStart(15, "0").padEnd(24, "0");
/** Delays use the node's clock, which starts at this time. */
const dueIn = (delayMs: number) => expect.closeTo(1_700_000_000_000 + delayMs, -4);
const numbers = {
  "~standard": {
    validate: (value: unknown) =>
      typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] },
  },
};

/** Runs `work` in virtual time. */
function on(work: (world: ReturnType<typeof setUp>) => Promise<void>, requestLimits?: object) {
  return () => {
    const world = setUp(requestLimits);
    return world.network.settle(work(world));
  };
}

function setUp(requestLimits?: object) {
  const network = new FakeNetwork();
  if (requestLimits) network.backendOptions = { requestLimits };
  const { surroundings } = network;
  const client = createClient({ endpoints: [A], surroundings });
  const keys = async (prefix = "") =>
    (await Array.fromAsync(client.list({ prefix }))).map(({ key }) => key);
  /** Stores a job as any release does. */
  const store = (name: string, id: string, state: string, value: object = { attempts: 0 }) =>
    client.txn({
      then: [
        { set: `${name}/jobs/${id}`, value: id },
        { set: `${name}/${state}/${id}`, value },
      ],
    });
  const storeEveryState = async (name: string) => {
    await store(name, "r", `ready/${position(1)}`);
    await store(name, "d", `delayed/${position(HOUR)}`, { attempts: 2, suspect: true });
    await store(name, "a", `active/${WORKER}`, { attempts: 1 });
    await store(name, "x", "dead", { attempts: 5, error: "broken", failedAtMs: 7 });
  };
  const sleep = (ms: number) => new Promise<void>((resolve) => surroundings.after(ms, resolve));
  return { client, keys, network, queue: client.queue("q"), sleep, store, storeEveryState };
}

const failureOf = (call: Promise<unknown>) => call.then(expect.unreachable, (error) => error);
const jobs = (count: number, more: object = {}, from = 0) =>
  Array.from({ length: count }, (_, at) => ({ value: from + at, id: `j${from + at}`, ...more }));

describe("addMany", () => {
  test(
    "adds jobs in order, and reports those that exist",
    on(async ({ keys, network, queue }) => {
      await queue.add("earlier", { id: "j70" });
      network.requests.length = 0;
      const results = await queue.addMany([...jobs(200), { value: "again", id: "j1" }]);
      expect(network.requests.length).toBeLessThanOrEqual(5);
      expect(results.filter(({ added }) => !added).map(({ id }) => id)).toEqual(["j70", "j1"]);
      const ids = (await keys("q/ready/")).map((key) => key.split("/")[3]);
      expect(ids).toEqual([...new Set(["j70", ...jobs(200).map(({ id }) => id)])]);
      expect(await queue.get("j1")).toMatchObject({ value: 1 });
      expect(await queue.addMany([])).toEqual([]);
    }),
  );

  test(
    "checks every job before it adds any",
    on(async ({ client, keys, queue }) => {
      const bad = [{ value: Number.NaN }, { value: 1, delay: 5 }, { value: 1, id: "" }, 7];
      for (const job of bad) {
        const error = await failureOf(queue.addMany([...jobs(100), job]));
        expect(`${error.code} ${error.message}`).toStartWith("invalid_request jobs[100]");
      }
      const typed = client.queue("q", { schema: numbers }).addMany([...jobs(100), { value: "" }]);
      expect(await failureOf(typed)).toMatchObject({ code: "invalid_value" });
      const delayed = queue.addMany(jobs(1), { delayMs: 5 });
      expect(await failureOf(delayed)).toMatchObject({ code: "invalid_request" });
      expect(await keys()).toEqual([]);
    }),
  );

  test(
    "adds each job once although responses are lost",
    on(async ({ network, queue }) => {
      network.script(A, "answer lost", "up", "request lost", "answer lost", "up");
      const results = await queue.addMany(jobs(150, { id: undefined }));
      expect(results.every(({ added }) => added)).toBe(true);
      expect(await queue.counts()).toEqual({ ...EMPTY, ready: 150 });
    }),
  );

  test(
    "does not report not_applied after it has added some jobs",
    on(async ({ queue }) => {
      const error = await failureOf(queue.addMany([...jobs(3), { value: "x".repeat(2 ** 21) }]));
      expect(error).toMatchObject({ code: "too_large", facts: { outcome: "unknown" } });
      expect(error.message).toContain("3 of the jobs had been added");
    }),
  );

  test(
    "comes before the calls that are made after it",
    on(async ({ queue }) => {
      const calls = [queue.addMany(jobs(150)), queue.cancel("j149"), queue.get("j149")];
      const results = await Promise.all([...calls, queue.add(0, { id: "j149" }), queue.counts()]);
      expect(results.slice(1)).toMatchObject([true, null, { added: true }, { ready: 150 }]);
    }),
  );
});

describe("get, reschedule and cancel", () => {
  test(
    "work on the jobs of earlier releases, in every state",
    on(async ({ keys, queue, storeEveryState }) => {
      await storeEveryState("q");
      const ids = ["r", "d", "a", "x", "none"];
      expect(await Promise.all(ids.map((id) => queue.get(id)))).toEqual([
        {
          id: "r",
          revision: 1,
          value: "r",
          state: "ready",
          attempts: 0,
          readyAtMs: expect.any(Number),
        },
        { id: "d", revision: 2, value: "d", state: "delayed", attempts: 2, dueAtMs: HOUR },
        { id: "a", revision: 3, value: "a", state: "active", attempts: 1, isOrphaned: true },
        {
          id: "x",
          revision: 4,
          value: "x",
          state: "dead",
          attempts: 5,
          error: "broken",
          failedAtMs: 7,
        },
        null,
      ]);
      const moved = await Promise.all(ids.map((id) => queue.reschedule(id, { delayMs: 2 * HOUR })));
      expect(moved).toEqual([true, true, false, false, false]);
      expect(await queue.get("d")).toMatchObject({ attempts: 2, dueAtMs: dueIn(2 * HOUR) });
      await queue.reschedule("r", { delayMs: 0 });
      expect(await queue.counts()).toEqual({ ready: 1, delayed: 1, active: 1, dead: 1 });
      const canceled = await Promise.all(ids.map((id) => queue.cancel(id)));
      expect(canceled).toEqual([true, true, true, true, false]);
      expect(await keys()).toEqual([]);
    }),
  );

  test(
    "follow the namespace and the schema, and reject invalid arguments",
    on(async ({ client, queue }) => {
      const shop = client.namespace("shop/", { schema: numbers });
      await shop.queue("q").addMany(jobs(2, { id: "a/b//c", delayMs: HOUR }));
      expect(await shop.queue("q").get("a/b//c")).toMatchObject({ value: 0, state: "delayed" });
      expect(await Array.fromAsync(shop.list())).toEqual([]);
      await client.queue("shop/q").add("text", { id: "bad" });
      expect(await failureOf(shop.queue("q").get("bad"))).toMatchObject({ code: "invalid_value" });
      expect(await shop.queue("q").cancel("bad")).toBe(true);
      const calls = [
        queue.get(""),
        queue.cancel(7),
        queue.reschedule("a"),
        queue.reschedule("a", {}),
        queue.reschedule("a", { delayMs: Number.NaN }),
      ];
      for (const error of await Promise.all(calls.map(failureOf))) {
        expect(error).toMatchObject({ code: "invalid_request" });
      }
    }),
  );

  test(
    "in a transaction see its own changes, and take effect only if it commits",
    on(async ({ client, keys, queue }) => {
      await queue.add(1, { id: "a", delayMs: HOUR });
      const aborted = client.transact(async (tx) => {
        await tx.queue("q").cancel("a");
        throw new Error("no");
      });
      await failureOf(aborted);
      const results = await client.transact((tx) => {
        const own = tx.queue("q");
        return Promise.all([
          ...[own.cancel("a"), own.cancel("a"), own.add(2, { id: "a" })],
          ...[own.add(3, { id: "b" }), own.reschedule("b", { delayMs: HOUR }), own.cancel("b")],
        ]);
      });
      expect(results).toMatchObject([true, false, { added: true }, { added: true }, true, true]);
      expect(await queue.get("a")).toMatchObject({ state: "ready", value: 2 });
      expect(await keys()).toHaveLength(2);
    }),
  );

  test.each([
    ["cancel", { runs: 1, isChanged: true, keys: 0 }],
    ["reschedule", { runs: 2, isChanged: false, keys: 2 }],
  ])("%s handles a claim that precedes the commit", (call, expected) =>
    on(async ({ client, keys, network, store }) => {
      await store("q", "a", `ready/${position(1)}`);
      const worker = createClient({ endpoints: [A], surroundings: network.surroundings });
      const claim = [
        { delete: `q/ready/${position(1)}/a` },
        { set: `q/active/${WORKER}/a`, value: { attempts: 1 } },
      ];
      let runs = 0;
      const isChanged = await client.transact(async (tx) => {
        const result = await tx.queue("q")[call]("a", call === "cancel" ? {} : { delayMs: HOUR });
        if (++runs === 1) await worker.txn({ then: claim });
        return result;
      });
      expect({ runs, isChanged, keys: (await keys()).length }).toEqual(expected);
    })(),
  );

  test(
    "in a transaction queue the jobs in the order of the calls that add them",
    on(async ({ client, queue }) => {
      await queue.add("old", { id: "a" });
      await client.transact(async (tx) => {
        const own = tx.queue("q");
        await own.cancel("a");
        await own.add(1);
        await own.add(2, { id: "a" });
        // `once` needs a second read, and the last call adds nothing.
        const once = { id: "b", once: true };
        await Promise.all([own.add(3, once), own.add(4), own.add(5, { id: "a" })]);
      });
      expect((await queue.page()).items.map(({ value }) => value)).toEqual([1, 2, 3, 4]);
    }),
  );

  test(
    "in a transaction fold several calls on one job into one operation",
    on(async ({ client, queue }) => {
      await queue.addMany(jobs(3, { priority: 2 }));
      const results = await client.transact((tx) => {
        const own = tx.queue("q");
        return Promise.all([
          ...[own.reschedule("j0", { delayMs: 5 }), own.reschedule("j0", { delayMs: HOUR })],
          ...[own.reschedule("j1", { delayMs: 5 }), own.add(9, { id: "j1" }), own.cancel("j1")],
          ...[own.cancel("j2"), own.reschedule("j2", { delayMs: 5 }), own.add(9, { id: "j2" })],
          ...[own.cancel("j2"), own.add(7, { id: "new" }), own.reschedule("new", { delayMs: 9 })],
        ]);
      });
      const declined = results.flatMap((result, at) => ((result.added ?? result) ? [] : at));
      expect(declined).toEqual([3, 6]);
      expect((await queue.page({ state: "delayed" })).items).toMatchObject([
        { id: "new", value: 7, dueAtMs: dueIn(9) },
        { id: "j0", value: 0, dueAtMs: dueIn(HOUR), priority: 2 },
      ]);
      expect(await queue.counts()).toEqual({ ...EMPTY, delayed: 2 });
    }),
  );
});

describe("txn", () => {
  test(
    "adds, reschedules and cancels jobs, in a namespace and with its schema",
    on(async ({ client }) => {
      const shop = client.namespace("shop/", { schema: numbers });
      const [queue, job] = [shop.queue("q"), { queue: "q", id: "a" }];
      const send = async (...then) => (await shop.txn({ then })).results;
      expect(await send({ set: "order", value: 1 }, { add_job: { ...job, value: 7 } })).toEqual([
        expect.objectContaining({ key: "order" }),
        { id: "a", added: true },
      ]);
      const moved = await send({ reschedule_job: { ...job, delayMs: HOUR } });
      expect([moved, await queue.get("a")]).toMatchObject([
        [{ changed: true }],
        { dueAtMs: dueIn(HOUR) },
      ]);
      expect(await send({ cancel_job: { ...job, if_state: "dead" } })).toEqual([
        { changed: false },
      ]);
      expect(await send({ cancel_job: job })).toEqual([{ changed: true }]);
      const refused = [{ value: "text" }, { value: 1, dealy: "1s" }].map((fields) =>
        failureOf(send({ add_job: { ...job, ...fields } })),
      );
      const codes = (await Promise.all(refused)).map(({ code }) => code);
      expect([codes, await queue.counts()]).toEqual([["invalid_value", "invalid_request"], EMPTY]);
    }),
  );

  test(
    "takes its turn among the calls of the queue",
    on(async ({ client, queue }) => {
      const bytes = new Uint8Array([1, 2]);
      const [, , , , page] = await Promise.all([
        queue.add("first"),
        client.txn({ then: [{ add_job: { queue: "q", value: bytes } }] }),
        queue.add("canceled", { id: "a" }),
        client.txn({ then: [{ cancel_job: { queue: "q", id: "a" } }] }),
        queue.page(),
      ]);
      expect(page.items.map(({ value }) => value)).toEqual(["first", bytes]);
    }),
  );
});

test(
  "every call works at the lowest limits of a node",
  on(
    async ({ client, network, queue }) => {
      await queue.addMany(jobs(50, { delayMs: HOUR }));
      await queue.add(5, { delayMs: HOUR });
      await client.transact((tx) => tx.queue("q").add(6, { delayMs: HOUR }));
      expect(await queue.reschedule("j1", { delayMs: 2 * HOUR })).toBe(true);
      expect(await queue.cancel("j2")).toBe(true);
      await queue.pause();
      expect(await queue.counts()).toEqual({ ...EMPTY, delayed: 51 });
      expect(network.now).toBe(0);
    },
    { txnOperationsMax: 2, requestBytesMax: 1024 },
  ),
);

describe("foreign keys in the folders of a queue", () => {
  const FOLDERS = ["jobs", "ready", "delayed", "active", "dead", "workers"];

  test(
    "are not counted, listed or changed",
    on(async ({ client, keys, queue, storeEveryState }) => {
      await storeEveryState("q");
      for (const folder of FOLDERS) {
        await storeEveryState(`q/${folder}/eu-1`);
        if (folder !== "jobs") await storeEveryState(`q/${folder}`);
        for (const rest of ["note", "0001", "007/z", "user/r"]) {
          await client.set(`q/${folder}/${rest}`, { attempts: 1 });
        }
      }
      // With this key, `q/dead/eu-1/dead/x` would be exactly what the queue itself can write.
      await client.deletePrefix("q/jobs/eu-1/dead/");
      await client.set("q/dead/r", { attempts: 1, note: "mine" });
      const before = await keys();
      expect(await queue.counts()).toEqual({ ready: 1, delayed: 1, active: 1, dead: 1 });
      for (const state of ["ready", "delayed", "active"]) {
        expect(await Array.fromAsync(queue.list({ state }))).toMatchObject([{ id: state[0] }]);
      }
      expect(await Array.fromAsync(queue.deadLetters.list())).toMatchObject([{ id: "x" }]);
      for (const id of ["r", "note", "dead/x", "jobs/x", "eu-1/dead/x"]) {
        expect(await queue.deadLetters.retry(id)).toBe(false);
        expect(await queue.deadLetters.remove(id)).toBe(false);
        if (id !== "r")
          expect([await queue.get(id), await queue.cancel(id)]).toEqual([null, false]);
      }
      expect(await queue.get("r")).toMatchObject({ state: "ready" });
      expect(await keys()).toEqual(before);
    }),
  );

  test(
    "are not counted at either end of a long folder",
    on(async ({ client, queue }) => {
      await queue.addMany(jobs(100));
      const foreign = Array.from({ length: 40 }, (_, at) => [`0/${at}`, `09${at}`]).flat();
      await client.txn({ then: foreign.map((rest) => ({ set: `q/ready/${rest}`, value: 1 })) });
      expect(await queue.counts()).toEqual({ ...EMPTY, ready: 100 });
      expect(await queue.get("j50")).toMatchObject({ state: "ready" });
    }),
  );
});

describe("a dead letter", () => {
  test("keeps the name, the code, the stack and the causes", () => {
    const refused = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
    const thrown = new TypeError("fetch failed", { cause: new AggregateError([refused, "text"]) });
    expect(toJobError(thrown)).toEqual({
      ...{ name: "TypeError", error: "fetch failed" },
      stack: thrown.stack,
      causes: [
        { name: "AggregateError", message: "AggregateError" },
        { name: "Error", message: "refused", code: "ECONNREFUSED" },
        { message: "text" },
      ],
    });
  });

  test("describes anything that can be thrown", () => {
    const cycle: Record<string, unknown> = { id: 1n };
    cycle.cause = cycle;
    const revoked = Proxy.revocable({}, {});
    revoked.revoke();
    const thrown = [new RangeError(), { status: 429 }, { message: "m" }, undefined, "", cycle];
    expect(thrown.map((one) => toJobError(one).error)).toEqual([
      ...["RangeError", '{"status":429}', "m", "undefined", '""', '{"id":"1","cause":"…"}'],
    ]);
    for (const odd of [revoked.proxy, Object.create(null), Symbol("s"), [{}], { cause: revoked }]) {
      expect(toJobError(odd).error).toMatch(/^(?!.*object Object).+/);
    }
  });

  test("is bounded", () => {
    const long = "😀".repeat(10_000);
    let thrown = new Error("innermost");
    for (let depth = 0; depth < 50; depth++) {
      thrown = Object.assign(new Error(`x${long}`, { cause: thrown }), { name: long, code: long });
    }
    expect(JSON.stringify(toJobError(thrown)).length).toBeLessThan(10_000);
    expect(toJobError(thrown).error.isWellFormed()).toBe(true);
  });
});
