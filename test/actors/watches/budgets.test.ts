/** The budgets of watches at their exact bounds: what is sent at once, and what in each turn. */
import { expect, test } from "bun:test";
import { below, one, watching } from "./watching";

const KIB_VALUE = "x".repeat(1023);

function putAll(keys: string) {
  const put = { op: "put", value: { kind: "text", text: "" }, lease: 0, wantsPrevious: false };
  const success = [...keys].map((key) => ({ ...put, key }));
  return { op: "txn", idempotencyKey: null, compares: [], success, failure: [] };
}

/** Returns the number of messages of each watch now, and after each of the next turns. */
function countsByTurn({ clock }, watchers, turns: number): string[] {
  return Array.from({ length: turns + 1 }, (_, turn) => {
    if (turn > 0) clock.turn();
    return watchers.map(({ messages }) => messages.splice(0).length).join(" ");
  });
}

/** Starts watches of these spans, and waits until they are current. */
function current(limits: object, ...spans: object[]) {
  const world = watching(limits);
  const watchers = spans.map((span) => world.watch([span]));
  for (const { drain } of watchers) drain();
  return { ...world, watchers };
}

test.each([
  ["changes", { watchWorkPerTurn: 2 }, "", ["1 1 0", "0 0 1"]],
  ["bytes", { watchWorkPerTurn: 4 }, "x".repeat(2047), ["1 1 0", "0 0 1"]],
])("current watches get a turn's %s at once, in every turn", (_, limits, value, counts) => {
  const world = current(limits, one("a"), one("a"), one("a"));
  for (let round = 0; round < 2; round++) {
    world.log.set("a", value);
    expect(countsByTurn(world, world.watchers, 1)).toEqual(counts);
    world.clock.settle();
  }
});

test("the entries of one turn share its budget of bytes", () => {
  const world = current({ watchWorkPerTurn: 4 }, one("a"));
  for (let count = 0; count < 3; count++) world.log.set("a", "x".repeat(2047));
  expect(countsByTurn(world, world.watchers, 1)).toEqual(["2", "1"]);
});

test.each([
  ["abc", ["1", "0"]],
  ["abcd", ["0", "1", "1"]],
])("a revision of the keys %s is sent at once only if it fits in a message", (keys, counts) => {
  const world = current({ watchMessageChanges: 3, watchWorkPerTurn: 4 }, below(""));
  world.log.command(putAll(keys));
  expect(countsByTurn(world, world.watchers, counts.length - 1)).toEqual(counts);
});

test.each([
  ["abcde", "1"],
  ["abcdef", "0"],
])("the keys %s are looked up at once only within the budget of lookups", (keys, count) => {
  const world = current({ watchWorkPerTurn: 1 }, one("a"));
  world.log.command(putAll(keys));
  expect(countsByTurn(world, world.watchers, 0)).toEqual([count]);
  expect(world.watchers[0].drain()).toHaveLength(1 - Number(count));
});

test.each([
  ["changes", { watchMessageChanges: 2, watchWorkPerTurn: 3 }, "", ["2 0", "0 2", "2 0"]],
  ["changes", { watchMessageChanges: 2, watchWorkPerTurn: 4 }, "", ["2 2", "2 2", "2 2"]],
  ["bytes", { watchWorkPerTurn: 3 }, KIB_VALUE, ["3 0", "0 3", "3 0"]],
])("lagging watches take turns within the budget of %s: %j", (_, limits, value, counts) => {
  const world = watching(limits);
  for (let count = 0; count < 9; count++) world.log.set("a", value);
  const watchers = [1, 1].map((from) => world.watch([one("a")], { from }));
  expect(countsByTurn(world, watchers, 3)).toEqual(["0 0", ...counts]);
});

test("a full watch ends at the first check at its stall limit, and then no timer is left", () => {
  const { clock, watch, watches } = watching({ watchProgressMs: 100, watchStallMs: 300 });
  const { drain } = watch([one("a")], { room: 1 });
  clock.advance(299);
  expect([drain(), watches.count]).toEqual([["progress 0"], 1]);
  clock.advance(1);
  expect([drain(), watches.count, clock.pending]).toEqual([["too_slow"], 0, 0]);
});
