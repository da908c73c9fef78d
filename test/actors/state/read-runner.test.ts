/** Runs searches of every size, and checks their turns and that each releases what it has taken. */
import { describe, expect, mock, test } from "bun:test";
import { ReadRunner } from "../../../src/actors/state/read-runner";
import { overloaded, RequestError } from "../../../src/model/errors";
import { LIST_BYTES_MAX, LIST_ITEMS_MAX } from "../../../src/model/limits";
import { FakeClock } from "../../support/fake-clock";

const LIMITS = { readSliceUnits: 100, readCopyItemsMax: 2000, readPinMsMax: 50, smallBytesMax: 64 };

function running() {
  const clock = new FakeClock();
  const held = { bytes: 0, pins: 0, searches: 0 };
  const results = [];
  const responses = {
    tryAcquire: () => () => {},
    acquire: ({ measure }, _: number, admit) =>
      clock.defer(() => {
        let bytes = measure();
        held.bytes += bytes;
        admit(() => {
          held.bytes -= bytes;
          bytes = 0;
        });
      }),
  };
  const runner = new ReadRunner({ clock, limits: LIMITS, responses });
  const searchOf = ({ byteLength = 1, itemCount = 1, units = 0 }) => {
    let isPinned = false;
    const setPinned = (value: boolean) => {
      held.pins += Number(value) - Number(isPinned);
      isPinned = value;
    };
    const found = { byteLength, itemCount, load: (isLazy, release) => ({ isLazy, release }) };
    function* work() {
      held.searches++;
      try {
        for (let unit = 0; unit < units; unit++) yield 1;
        return found;
      } finally {
        held.searches--;
      }
    }
    const view = { pin: () => setPinned(true), release: () => setPinned(false) };
    return { view, work: units === 0 ? found : work() };
  };
  const done = (result) => results.push(result instanceof RequestError ? result.code : result);
  const read = (size: object) => runner.read(() => searchOf(size), { dueMs: 1000 }, done);
  const readResults = (size: object) => runner.readWriteResults(searchOf(size), done);
  const expectIdle = () => {
    expect({ ...held, timers: clock.pending }).toEqual({
      bytes: 0,
      pins: 0,
      searches: 0,
      timers: 0,
    });
  };
  return { clock, done, expectIdle, held, read, readResults, responses, results, runner, searchOf };
}

describe.each([0, 10, 250])("after a search of %d units", (units) => {
  test.each([
    [{ byteLength: 64, itemCount: LIST_ITEMS_MAX }, "small"],
    [{ byteLength: 65 }, "large"],
    [{ itemCount: LIST_ITEMS_MAX + 1 }, "large"],
    [{ byteLength: LIST_BYTES_MAX, itemCount: 2000 }, "large"],
    [{ byteLength: LIST_BYTES_MAX + 1 }, "lazy"],
    [{ itemCount: 2001 }, "lazy"],
  ])("a response with %j is %s", (size, kind) => {
    const { clock, expectIdle, held, read, results } = running();
    read({ ...size, units });
    expect(results).toHaveLength(kind === "small" && units < 100 ? 1 : 0);
    clock.settle();
    expect(results).toMatchObject([{ isLazy: kind === "lazy" }]);
    const large = kind === "large" && units < 100 ? (size.byteLength ?? 1) : LIST_BYTES_MAX;
    const bytes = kind === "small" ? 0 : large;
    expect(held).toEqual({ bytes, pins: kind === "lazy" ? 1 : 0, searches: 0 });
    expect(results[0].release === undefined).toBe(kind === "small");
    results[0].release?.();
    expectIdle();
  });
});

test.each(["timeout", "stop"])("a lazy response loses its pin at the %s", (end) => {
  const { clock, held, read, runner } = running();
  read({ itemCount: 2001 });
  clock.advance(LIMITS.readPinMsMax - 1);
  expect(held.pins).toBe(1);
  if (end === "stop") runner.stop();
  else clock.advance(1);
  expect([held.pins, clock.pending]).toEqual([0, 0]);
});

test("once a turn has done a slice of work, only trivial searches complete in it", () => {
  const { clock, expectIdle, read, results } = running();
  for (let turn = 0; turn < 2; turn++) {
    const counts = [32, 32, 32, 32, 50, 50, 31, 40].map((units) => {
      read({ units });
      return results.splice(0).length;
    });
    expect(counts).toEqual([1, 1, 1, 1, 1, 1, 1, 0]);
    clock.settle();
    expect(results.splice(0)).toHaveLength(1);
    expectIdle();
  }
});

test("postponed reads get a slice per turn, and are dropped if their client has gone", () => {
  const { clock, done, expectIdle, read, results, runner, searchOf } = running();
  for (let count = 0; count < 3; count++) read({ units: 40 });
  const start = mock(() => searchOf({ units: 40 }));
  runner.read(start, { dueMs: 1000, requester: { isAbandonedRead: true } }, done);
  for (let count = 0; count < 6; count++) read({ units: 40 });
  const served = Array(3).fill({ isLazy: false });
  for (const expected of [served, ["invalid_request", ...served], served]) {
    expect(results.splice(0)).toEqual(expected);
    clock.turn();
  }
  expect(start).toHaveBeenCalledTimes(1);
  expectIdle();
});

test("a read fails if it gets no memory, or if its second start fails", () => {
  const { clock, done, expectIdle, read, responses, results, runner, searchOf } = running();
  const starts = [searchOf({ units: 250 }), overloaded("second start")];
  runner.read(() => starts.shift(), 1000, done);
  clock.settle();
  responses.acquire = (_, __, admit) => admit(overloaded("no memory"));
  read({ byteLength: 65 });
  expect(results).toEqual(["overloaded", "overloaded"]);
  expectIdle();
});

test("long searches for the results of writes stay pinned and run one after another", () => {
  const { clock, expectIdle, held, readResults, results } = running();
  for (const search of [{ units: 900, itemCount: 2001 }, { units: 150 }, {}]) readResults(search);
  expect([results.length, held.pins]).toEqual([1, 2]);
  clock.settle();
  readResults({ units: 150 });
  clock.settle();
  expect(results.map(({ isLazy }) => isLazy)).toEqual([false, true, false, false]);
  results[1].release();
  expectIdle();
});

test.each([0, 1, 2, 3])("a stop after %d turns ends each search once", (turns) => {
  const { clock, expectIdle, read, readResults, results, runner } = running();
  read({ units: 1000 });
  readResults({ units: 1000 });
  readResults({ units: 1000 });
  for (let turn = 0; turn < turns; turn++) clock.turn();
  runner.stop();
  readResults({ units: 1000 });
  expect(results.length).toBeGreaterThanOrEqual(3);
  clock.settle();
  runner.stop();
  expect(results).toEqual(Array(4).fill("shutting_down"));
  expectIdle();
});
