/** Compares the store's paged collections with arrays, at sizes that span several pages. */
import { expect, test } from "bun:test";
import { runSlice, runToEnd } from "../../../src/base/sliced";
import { EventQueue } from "../../../src/store/kv/event-queue";
import { LeaseTable } from "../../../src/store/kv/leases";
import { SortedLeaseIds } from "../../../src/store/kv/sorted-lease-ids";
import { seededRandom } from "../../support/seeded-random";

const { below } = seededRandom("collections");

test("lease IDs stay sorted while their pages split and merge", () => {
  const ids = new SortedLeaseIds();
  const model = new Set<number>();
  const toggle = (id: number) => {
    if (model.delete(id)) return ids.delete(id);
    model.add(id);
    ids.add(id);
  };
  const check = () => {
    const sorted = [...model].sort((a, b) => a - b);
    expect(ids.above(0, 5000)).toEqual(sorted);
    const [after, limit] = [below(3000), below(700)];
    expect(ids.above(after, limit)).toEqual(sorted.filter((id) => id > after).slice(0, limit));
  };
  for (const order of [() => below(3) - 1, (a, b) => a - b, (a, b) => b - a]) {
    for (let step = 0; step < 4000; step++) toggle(1 + below(3000));
    check();
    for (const [step, id] of [...model].sort(order).entries()) {
      toggle(id);
      if (step % 100 === 0) check();
    }
    check();
  }
});

test("events keep their positions, and a range outlasts later changes", () => {
  const queue = new EventQueue();
  const ranges = [];
  const between = (first: number, end: number) =>
    Array.from({ length: end - first }, (_, at) => first + at + 1);
  for (const [pushes, shifts] of [
    [4096, 4095],
    [1, 1],
    [9000, 9001],
    [3191, 1],
  ]) {
    for (let count = 0; count < pushes; count++) queue.push(queue.end + 1);
    ranges.push([queue.range(), between(queue.first, queue.end)]);
    for (let count = 0; count < shifts; count++) queue.shift();
    const expected = between(queue.first, queue.end);
    expect(expected.map((slot) => queue.at(slot - 1))).toEqual(expected);
  }
  for (const [range, expected] of ranges) expect([...range]).toEqual(expected);
  expect(queue.length).toBe(3190);
});

test("a lease is reported on the first tick at its deadline, and again until it is deleted", () => {
  const leases = new LeaseTable();
  for (const [id, deadlineMs] of [250, 250, 251, 100, 100].entries())
    leases.set({ id, deadlineMs });
  leases.set({ id: 3, deadlineMs: 750 });
  leases.delete(4);
  const due = (nowMs: number, isEnding: boolean) =>
    runToEnd(leases.takeDue(nowMs, { isEnding })).toSorted();
  expect([due(249, true), due(250, true), due(499, true)]).toEqual([[], [0, 1], []]);
  expect([due(500, false), due(750, true), due(1249, true)]).toEqual([[2], [2, 3], []]);
  leases.delete(0);
  expect(due(1250, true)).toEqual([1]);
  expect(leases.list({ after: -1, limit: 3 })).toEqual({ ids: [1, 2, 3], more: false });
  expect(leases.list({ after: -1, limit: 2 })).toEqual({ ids: [1, 2], more: true });
});

test("revoked leases leave a bounded number of expiry checks, and the others still expire", () => {
  const leases = new LeaseTable();
  leases.set({ id: 1, deadlineMs: 500 });
  for (let id = 2; id < 10_000; id++) {
    leases.set({ id, deadlineMs: 1e12 + id * 1000 });
    leases.delete(id);
  }
  expect(leases.scheduledCount).toBeLessThan(1100);
  expect(runToEnd(leases.takeDue(500, { isEnding: true }))).toEqual([1]);
});

test("each lease keeps one check if the checks are rebuilt between two slices", () => {
  const leases = new LeaseTable();
  for (let id = 1; id <= 3; id++) leases.set({ id, deadlineMs: 500 });
  for (let id = 4; id < 2000; id++) leases.set({ id, deadlineMs: 9000 });
  const check = leases.takeDue(500, { isEnding: true });
  expect(runSlice(check, 2).done).toBe(false);
  for (let id = 4; id < 2000; id++) leases.delete(id);
  runToEnd(check);
  expect(runToEnd(leases.takeDue(2000, { isEnding: true }))).toEqual([1, 2, 3]);
});
