import { describe, expect, mock, test } from "bun:test";
import { Budget, SHORTAGE_REPORT_MS } from "../../../src/actors/admission/budget";
import { Reads } from "../../../src/actors/requests/reads";
import { BatchPace, OPERATIONS_PER_TURN_MAX } from "../../../src/api/rest/batch/pace";
import { fitsShare, mayDisplace } from "../../../src/model/shares";
import { FakeClock } from "../../support/fake-clock";
import { seededRandom } from "../../support/seeded-random";
import { waitingWorld } from "../waiting-world";

describe("mayDisplace", () => {
  test("evens out two callers, and then lets neither take from the other", () => {
    let [first, second] = [101, 0];
    while (mayDisplace(second, 1, first)) [first, second] = [first - 1, second + 1];
    expect([first, second]).toEqual([51, 50]);
    expect(mayDisplace(first, 1, second)).toBe(false);
  });
});

describe("fitsShare", () => {
  test("gives one caller the capacity, and each later one half of the remaining reserve", () => {
    let used = 0;
    const fill = (): number => {
      let held = 0;
      for (; fitsShare({ capacity: 100, reserve: 16, used, held, wanted: 1 }); held++) used++;
      return held;
    };
    expect([fill(), fill(), fill(), fill()]).toEqual([100, 8, 4, 2]);
  });
});

describe("a budget", () => {
  test.each([Infinity, -Infinity, NaN])("refuses the amount %p, and stays intact", (amount) => {
    const budget = new Budget("watch_buffers", 20, new FakeClock());
    const abort = mock();
    const hold = budget.take("a", 5, abort);
    for (const method of ["claim", "take", "force"]) {
      expect(() => budget[method]("b", amount, abort)).toThrow("finite");
    }
    expect(() => budget.resize(hold, amount)).toThrow("finite");
    expect(budget.usage()).toMatchObject({ used: 5, holders: [{ holder: "a", amount: 5 }] });
    expect(abort).not.toHaveBeenCalled();
  });

  test("stays within its capacity, and refuses only a caller that has nearly the most", () => {
    const { random } = seededRandom();
    const budget = new Budget("watches", 20, new FakeClock());
    const open = new Map<object, string>();
    const countOf = (holder: string) => [...open.values()].filter((one) => one === holder).length;
    for (let step = 0; step < 2_000; step++) {
      const holder = "aaaabbcd"[Math.floor(8 * random())];
      const released = [...open.keys()][Math.floor(80 * random())];
      if (released !== undefined) {
        budget.release(released);
        budget.release(released);
        open.delete(released);
      }
      const most = Math.max(...[..."abcd"].map(countOf));
      const hold = budget.claim(holder, 1, () => {
        expect(countOf(holder)).toBe(Math.max(...[..."abcd"].map(countOf)));
        expect([...open].findLast(([, one]) => one === holder)?.[0]).toBe(hold);
        open.delete(hold);
      });
      if (hold instanceof Error)
        expect([open.size, countOf(holder) >= most - 1]).toEqual([20, true]);
      else open.set(hold, holder);
      expect([budget.used, budget.heldBy(holder)]).toEqual([open.size, countOf(holder)]);
      expect(budget.used).toBeLessThanOrEqual(20);
    }
  });

  test("does not visit its holders for each refusal", () => {
    const budget = new Budget("watches", 100, new FakeClock());
    budget.release(budget.take("large", 50));
    const holds = Array.from({ length: 100 }, (_, at) => budget.claim(`${at}`, 1, () => {}));
    const get = mock(() => 1);
    Object.defineProperty(holds[50].list, "amount", { get });
    for (let at = 0; at < 100; at++) expect(budget.claim("new", 1, () => {})).toBeInstanceOf(Error);
    expect(get).toHaveBeenCalledTimes(1);
  });

  test("reports a shortage for a while after a refusal", () => {
    const clock = new FakeClock();
    const budget = new Budget("watches", 2, clock);
    budget.claim("a", 1, () => {});
    expect(budget.usage().isShort).toBe(false);
    const second = budget.claim("a", 1, () => {});
    budget.claim("a", 1, () => {});
    budget.release(second);
    expect(budget.usage()).toMatchObject({ isShort: true, holders: [{ holder: "a", amount: 1 }] });
    clock.advance(SHORTAGE_REPORT_MS);
    expect(budget.usage().isShort).toBe(false);
  });
});

test("a full queue of reads rejects the newest reads of the caller with the most", () => {
  const { parts } = waitingWorld({ readsMax: 4 });
  const reads = new Reads(parts);
  const rejected: string[] = [];
  for (const name of ["a1", "a2", "a3", "a4", "a5", "b1", "b2", "b3"]) {
    const settle = ({ code }) => rejected.push(`${name} ${code}`);
    reads.submit({ origin: "client", timeoutMs: 5000, requester: { holder: name[0] }, settle });
  }
  expect(rejected).toEqual(["a5", "a4", "a3", "b3"].map((name) => `${name} overloaded`));
  expect(reads.usage("reads").holders.map(({ amount }) => amount)).toEqual([2, 2]);
});

test("batches start a limited number of operations per turn", () => {
  const clock = new FakeClock();
  const pace = new BatchPace(clock);
  expect([pace.tryStart(OPERATIONS_PER_TURN_MAX), pace.tryStart(1)]).toEqual([true, false]);
  clock.turn();
  expect(pace.tryStart(1)).toBe(true);
});
