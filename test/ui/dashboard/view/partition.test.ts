import { expect, test } from "bun:test";
import { findSides } from "../../../../src/ui/dashboard/view/partition";

/** A letter per node: `v` is a voter, `l` a learner, and `x` a voter that does not respond. */
function sidesOf(letters: string, isCut: (from: number, to: number) => boolean) {
  const nodes = [...letters].map((letter, at) => ({
    id: at + 1,
    voter: letter !== "l",
    connectivity: letter === "x" ? ("lost" as const) : ("live" as const),
  }));
  const reaches = (from: number, to: number) => letters[from - 1] !== "x" && !isCut(from, to);
  return findSides(nodes, reaches).map(({ ids, kind }) => `${kind} ${ids}`);
}

const isolating =
  (...ids: number[]) =>
  (from: number, to: number) =>
    ids.includes(from) !== ids.includes(to);

test("lists the majority first", () => {
  expect(sidesOf("vvvvv", isolating(1, 4))).toEqual(["majority 2,3,5", "minority 1,4"]);
});

test("a dead node, one broken link and a one-way fault are not partitions", () => {
  expect(sidesOf("xvv", isolating(1))).toEqual([]);
  expect(sidesOf("vvv", (from, to) => from + to === 3)).toEqual([]);
  expect(sidesOf("vvv", (from) => from === 1)).toEqual([]);
});

test("a majority needs more than half of all voters", () => {
  expect(sidesOf("vvvvl", isolating(1, 2))).toEqual(["minority 1,2", "minority 3,4,5"]);
  expect(sidesOf("vvx", () => true)).toEqual(["minority 1", "minority 2", "lost 3"]);
});

test("a node that only the page cannot reach counts for its side", () => {
  expect(sidesOf("vvx", isolating(1))).toEqual(["majority 2,3", "minority 1"]);
});
