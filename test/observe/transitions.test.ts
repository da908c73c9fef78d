import { expect, test } from "bun:test";
import { nodeId, term } from "../../src/model/types";
import { RecentTransitions, type Transition } from "../../src/observe/transitions";

const at = (seq: number): Transition => ({
  seq,
  node: nodeId(1),
  machine: seq % 2 === 0 ? "raft" : "link/2",
  from: null,
  event: "started",
  to: "open",
  term: term(1),
  index: null,
  reason: "",
  monotonicMs: 0,
  wallMs: 0,
});
function recentOf(max: number, ...seqs: readonly number[]) {
  const recent = new RecentTransitions(max);
  for (const seq of seqs) recent.add(at(seq));
  const from = (from: number | null, limit = 10, machine: string | null = null) =>
    recent.read({ from, machine }, limit).items.map(({ seq }) => seq);
  return { recent, from };
}

test("an empty history starts at sequence number 1", () => {
  const { from, recent } = recentOf(3);
  expect([recent.firstSeq, recent.lastSeq, from(1)]).toEqual([1, 0, []]);
});

test("a full history drops its oldest transitions", () => {
  const { from, recent } = recentOf(3, 1, 2, 3, 4, 5);
  expect([recent.firstSeq, recent.lastSeq]).toEqual([3, 5]);
  expect([from(null), from(4), from(5), from(6)]).toEqual([[3, 4, 5], [4, 5], [5], []]);
  expect(from(null, 2)).toEqual([3, 4]);
});

test("the history tolerates gaps from a damaged journal", () => {
  const { from } = recentOf(5, 2, 3, 8, 9);
  expect([from(null), from(4), from(8)]).toEqual([
    [2, 3, 8, 9],
    [8, 9],
    [8, 9],
  ]);
});

test("the limit counts only transitions that match the filter", () => {
  expect(recentOf(10, 1, 2, 3, 4, 5, 6).from(1, 2, "raft")).toEqual([2, 4]);
});
