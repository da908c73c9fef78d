/** Compares the linked list of a lock's queue with a sorted array, under random changes. */
import { expect, test } from "bun:test";
import { LockQueue, toLockEntry } from "../../../src/api/service/locks/queue";
import { seededRandom } from "../../support/seeded-random";

const { below, pick } = seededRandom("lock queue");
const LEASES = [1, 2, 3, 4, 5, 6];
const keyOf = (lease: number) => `job/${lease}`;
const itemOf = (lease: number, createRevision: number, fields = {}) => ({
  ...{ key: keyOf(lease), lease, createRevision, modRevision: createRevision, version: 1 },
  ...{ value: { kind: "text", text: "" }, ...fields },
});

function expectQueue(queue: LockQueue, items: readonly object[]): void {
  const entries = items.map(toLockEntry);
  expect([queue.toArray(), queue.length]).toEqual([entries, entries.length]);
  expect([queue.first, queue.before()]).toEqual([entries[0], entries.at(-1)]);
  expect(entries.map((entry) => queue.before(entry))).toEqual([undefined, ...entries].slice(0, -1));
  for (let token = 0; token <= queue.revision; token++) {
    expect(queue.withToken(token)).toEqual(entries.find((entry) => entry.token === token));
  }
}

test("a queue follows appended, updated and removed entries", () => {
  for (let round = 0; round < 30; round++) {
    // Entries that one transaction has created share a token.
    let items = [itemOf(1, 1), itemOf(2, 2), itemOf(3, 2), itemOf(4, 2)];
    const queue = new LockQueue(2);
    for (const item of items) queue.set(toLockEntry(item));
    for (let revision = 3; revision < 20; revision++) {
      const lease = pick(LEASES);
      const old = items.find((item) => item.lease === lease);
      const changed = old && { ...old, modRevision: revision, version: old.version + 1 };
      const item = below(2) === 0 ? null : (changed ?? itemOf(lease, revision));
      items = old
        ? items.flatMap((one) => (one === old ? (item ?? []) : one))
        : items.concat(item ?? []);
      expect(queue.advance(revision, [{ key: keyOf(lease), item }])).toBe(true);
      expect(queue.revision).toBe(revision);
      expectQueue(queue, items);
    }
  }
});

test.each([
  ["two new entries", [itemOf(2, 5), itemOf(3, 5)]],
  ["an old key that becomes an entry", [itemOf(2, 1, { version: 2 })]],
  ["an entry that is created again", [itemOf(1, 5)]],
  ["an entry that loses its lease", [itemOf(1, 2, { lease: undefined })]],
])("a revision with %s leaves the queue unchanged", (_, items) => {
  const queue = new LockQueue(4);
  queue.set(toLockEntry(itemOf(1, 2)));
  const changes = items.map((item) => ({ key: item.key, item }));
  expect([queue.advance(5, changes), queue.revision]).toEqual([false, 4]);
  expectQueue(queue, [itemOf(1, 2)]);
});

test("data under the name is kept apart from the entries", () => {
  const queue = new LockQueue(0);
  const data = itemOf(1, 1, { key: "job/data" });
  queue.advance(
    1,
    [data, itemOf(2, 1)].map((item) => ({ key: item.key, item })),
  );
  expect([...queue.others.keys()]).toEqual([data.key]);
  queue.advance(2, [{ key: data.key, item: null }]);
  expect(queue.others.size).toBe(0);
  expectQueue(queue, [itemOf(2, 1)]);
});
