import { describe, expect, test } from "bun:test";
import { fitsShare, mayDisplace } from "../../src/model/shares";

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
