/** Ranges and counts through the client, against the real routes on a simulated node. */
import { expect, test } from "bun:test";
import { A, createClientFor } from "../three-endpoints";

const KEYS = ["a", "b/", "b/1", "b/2", "b/2\0", "b/\uffff", "b/😀", "c"];
const compare = (one: string, other: string) => Buffer.from(one).compare(Buffer.from(other));

async function filled() {
  const { client } = createClientFor(A);
  await client.txn({ then: KEYS.map((key) => ({ set: key, value: 1 })) });
  return client;
}

test("lists and counts every combination of prefix, start, end and order", async () => {
  const client = await filled();
  for (const prefix of ["", "b/"]) {
    for (const start of [undefined, "a", "b/2", "z"]) {
      for (const end of [undefined, "a", "b/2", "b/😀", "z"]) {
        const expected = KEYS.filter(
          (key) =>
            key.startsWith(prefix) &&
            compare(key, start ?? "") >= 0 &&
            compare(key, end ?? "z") < 0,
        );
        for (const reverse of [false, true]) {
          const options = { prefix, start, end, reverse };
          const items = await Array.fromAsync(client.list({ ...options, pageSize: 2 }));
          const keys = items.map(({ key }) => key);
          expect(keys).toEqual(reverse ? expected.toReversed() : expected);
          expect((await client.page({ ...options, limit: 2, count: true })).count).toBe(
            expected.length,
          );
        }
      }
    }
  }
});

test("reads all pages of a reverse listing at one revision", async () => {
  const client = await filled();
  const keys = [];
  for await (const { key } of client.list({ reverse: true, pageSize: 3 })) {
    keys.push(key);
    await client.txn({ then: [{ delete: "a" }, { set: "aa", value: 1 }] });
  }
  expect(keys).toEqual(KEYS.toReversed());
});

test("pageSize sets the page size of a listing", async () => {
  const { client, network } = createClientFor(A);
  await client.txn({ then: KEYS.map((key) => ({ set: `n/${key}`, value: 1 })) });
  const before = network.requests.length;
  expect(await Array.fromAsync(client.namespace("n/").list({ pageSize: 3 }))).toHaveLength(8);
  expect(network.requests.length - before).toBe(3);
});

test("rejects an invalid page size, and one in place of the limit of a page", async () => {
  const client = await filled();
  await expect(client.list({ pageSize: 0 }).next()).rejects.toThrow(/pageSize.*1 to 1000/);
  await expect(client.page({ pageSize: 1 } as object)).rejects.toThrow('did you mean "limit"');
});

test("rejects a cursor of the opposite order", async () => {
  const client = await filled();
  for (const reverse of [false, true]) {
    const { next_cursor: cursor } = await client.page({ reverse, limit: 1 });
    await expect(client.page({ cursor, reverse: !reverse })).rejects.toThrow("opposite order");
  }
});

test("a condition compares the number of keys, with and without a write", async () => {
  const client = await filled();
  await client.delete("b/1");
  const cases = [
    [{ prefix: "b/", count: 5 }, true],
    [{ prefix: "b/", count: 6 }, false],
    [{ prefix: "b/", lt: { count: 6 }, gt: { count: 4 } }, true],
    [{ prefix: "b/", ne: { count: 5 } }, false],
    [{ prefix: "none/", count: 0 }, true],
    [{ key: "a", count: 1 }, true],
    [{ key: "b/1", count: 1 }, false],
  ];
  for (const then of [[], [{ set: "x", value: 1 }]]) {
    for (const [condition, holds] of cases) {
      expect((await client.txn({ if: [condition], then })).succeeded).toBe(holds);
    }
  }
});
