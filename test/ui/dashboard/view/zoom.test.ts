import { expect, test } from "bun:test";
import { SCALE_MIN, scaleToFit, scrollToReveal } from "../../../../src/ui/dashboard/view/zoom";

test("fits the tighter axis, within the limits, and does not enlarge a drawing", () => {
  const frame = { width: 400, height: 300 };
  expect(scaleToFit({ width: 800, height: 300 }, frame)).toBe(0.5);
  expect(scaleToFit({ width: 500, height: 1_200 }, frame)).toBe(0.25);
  expect(scaleToFit({ width: 40, height: 30 }, frame)).toBe(1);
  expect(scaleToFit({ width: 40_000, height: 30 }, frame)).toBe(SCALE_MIN);
});

test("centers a target near or beyond an edge, and shows the start of a large one", () => {
  const scrollFor = (start: number, end: number) =>
    scrollToReveal({ start, end }, { start: 100, end: 500 });
  expect(scrollFor(150, 250)).toBe(0);
  expect(scrollFor(400, 490)).toBe(145);
  expect(scrollFor(-100, 0)).toBe(-350);
  expect(scrollFor(700, 1_300)).toBe(600);
});
