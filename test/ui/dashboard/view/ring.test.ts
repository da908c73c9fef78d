import { expect, test } from "bun:test";
import { curveBetween, layOutRing } from "../../../../src/ui/dashboard/view/links";

test("positions nodes by ID, regardless of input order", () => {
  expect(layOutRing([3, 1, 2]).map(({ id }) => id)).toEqual([1, 2, 3]);
  expect(layOutRing([3, 1, 2])).toEqual(layOutRing([1, 2, 3]));
});

test("centres one node, puts two side by side, and puts the first of three on top", () => {
  expect(layOutRing([7])).toEqual([{ id: 7, x: 0.5, y: 0.5 }]);
  const [left, right] = layOutRing([1, 2]);
  expect(left?.x).toBeLessThan(0.5);
  expect(right?.x).toBeGreaterThan(0.5);
  expect(left?.y).toBeCloseTo(right?.y ?? 0);
  const [top, ...others] = layOutRing([1, 2, 3]);
  for (const other of others) expect(other.y).toBeGreaterThan(top?.y ?? 1);
});

test("every ring fits in the figure and is centred", () => {
  for (let size = 1; size <= 9; size++) {
    const ys = layOutRing(Array.from({ length: size }, (_, at) => at + 1)).map(({ y }) => y);
    expect(Math.min(...ys)).toBeGreaterThan(0.1);
    expect(Math.max(...ys)).toBeLessThan(0.9);
    expect(Math.min(...ys) + Math.max(...ys)).toBeCloseTo(1);
  }
});

test("the two directions of a link have different curves", () => {
  const [one, other] = [
    { id: 1, x: 0, y: 0 },
    { id: 2, x: 1, y: 0 },
  ];
  const size = { width: 120, height: 100 };
  const there = curveBetween(one, other, size);
  expect(there).toEqual({ path: "M0 0Q60 20 120 0", label: { x: 60, y: 20, anchor: "middle" } });
  expect(curveBetween(other, one, size).label.y).toBe(-20);
  const down = { id: 3, x: 0, y: 1 };
  expect(curveBetween(one, down, size).label.anchor).toBe("end");
  expect(curveBetween(down, one, size).label.anchor).toBe("start");
});
