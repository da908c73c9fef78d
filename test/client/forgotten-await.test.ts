/** `transact` writes all or nothing, even if its function returns before its calls finish. */
import { describe, expect, test } from "bun:test";
import { A, createClientFor } from "./three-endpoints";

const INCOMPLETE = {
  code: "invalid_request",
  message: expect.stringContaining("a call of tx was pending"),
  facts: { outcome: "not_applied" },
};
const ticks = async (count: number) => {
  for (let left = count; left > 0; left--) await undefined;
};

async function start() {
  const { client } = createClientFor(A);
  await client.set("a", 1);
  const state = async () => (await client.page()).items.map(({ key, value }) => `${key}=${value}`);
  return { client, state };
}

describe("a function of transact that returns early", () => {
  test.each([
    ["get", (tx) => tx.get("a")],
    ["getMany", (tx) => tx.getMany(["a", "b"])],
    ["list", (tx) => tx.list()],
    ["an iteration", (tx) => Array.fromAsync(tx.list())],
    ["count", (tx) => tx.count()],
    ["increment", (tx) => tx.increment("a")],
    ["increment with catch", (tx) => tx.increment("a").catch(() => 0)],
    ["touch", (tx) => Promise.all([tx.touch("a", { ttlMs: 60_000 })])],
    ["queue.add", (tx) => tx.queue("q").add(1)],
    ["get of a namespace", (tx) => tx.namespace("n/").get("a")],
  ])("writes nothing while code waits for %s", async (_, call) => {
    const { client, state } = await start();
    const returned = Promise.withResolvers();
    let rest: Promise<void>;
    const outcome = client.transact((tx) => {
      tx.set("debit", 1);
      rest = (async () => {
        await call(tx);
        await returned.promise;
        tx.set("credit", 1);
      })();
    });
    await expect(outcome).rejects.toMatchObject(INCOMPLETE);
    returned.resolve();
    // An error here would be an unhandled rejection, which exits the process.
    await rest;
    expect(await state()).toEqual(["a=1"]);
  });

  test("fails even if it has written nothing yet", async () => {
    const { client } = await start();
    const outcome = client.transact((tx) => void tx.get("a").then(() => tx.set("b", 1)));
    await expect(outcome).rejects.toMatchObject(INCOMPLETE);
  });

  test("writes nothing while a value that was read is being validated", async () => {
    const { client, state } = await start();
    const validating = Promise.withResolvers();
    const validate = () => new Promise(() => validating.resolve());
    const outcome = client.transact(async (tx) => {
      tx.set("debit", 1);
      void tx.get("a", { schema: { "~standard": { validate } } });
      await validating.promise;
    });
    await expect(outcome).rejects.toMatchObject(INCOMPLETE);
    expect(await state()).toEqual(["a=1"]);
  });

  test("writes all or nothing when a forgotten read finishes with the last one", async () => {
    const { client, state } = await start();
    const seen = new Set();
    for (const [own, forgotten] of [0, 4, 20].flatMap((x) => [0, 4, 20].map((y) => [x, y]))) {
      await client.deletePrefix("t/");
      const outcome = client.transact(async (tx) => {
        const read = tx.get("a");
        void read.then(() => ticks(forgotten)).then(() => tx.set("t/credit", 1));
        await read;
        await ticks(own);
        tx.set("t/debit", 1);
      });
      const code = await outcome.then(
        () => "committed",
        (error) => error.code,
      );
      seen.add(`${code}: ${await state()}`);
    }
    expect(seen).toEqual(new Set(["committed: a=1,t/credit=1,t/debit=1", "invalid_request: a=1"]));
  });

  test("commits changes that no code waits for", async () => {
    const { client, state } = await start();
    await client.transact((tx) => {
      tx.increment("a");
      tx.increment("b").catch(() => {});
    });
    expect(await state()).toEqual(["a=2", "b=1"]);
  });
});
