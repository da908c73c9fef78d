import { expect, test } from "bun:test";
import {
  CARD_HEIGHT,
  cardWidthMax,
  curveBetween,
  LABEL_HEIGHT,
  labelPosition,
  layOutRing,
} from "../../../../src/ui/dashboard/view/links";
import { layOutSides } from "../../../../src/ui/dashboard/view/partition";

const positionsOf = (ids: number[]) => layOutRing(ids, 600).positions;

test("positions nodes by ID, regardless of input order", () => {
  expect(positionsOf([3, 1, 2]).map(({ id }) => id)).toEqual([1, 2, 3]);
  expect(positionsOf([3, 1, 2])).toEqual(positionsOf([1, 2, 3]));
});

test("centres one node, puts two side by side, and puts the first of three on top", () => {
  expect(positionsOf([7])).toMatchObject([{ id: 7, x: 0.5 }]);
  const [left, right] = positionsOf([1, 2]);
  expect(left?.x).toBeLessThan(0.5);
  expect(right?.x).toBeGreaterThan(0.5);
  expect(left?.y).toBeCloseTo(right?.y ?? 0);
  const [top, ...others] = positionsOf([1, 2, 3]);
  for (const other of others) expect(other.y).toBeGreaterThan(top?.y ?? 1);
});

type Size = { width: number; height: number };
type Box = Size & { name: string; x: number; y: number };

const cardAt = ({ id, x, y }: { id: number; x: number; y: number }, size: Size): Box => ({
  ...{ name: `card ${id}`, x: x * size.width, y: y * size.height },
  ...{ width: cardWidthMax(size.width), height: CARD_HEIGHT },
});

/** Lists the boxes, given by their centres, that overlap each other or leave the figure. */
function findCollisions(boxes: Box[], size: Size): string[] {
  const overlap = (one: Box, other: Box) =>
    Math.abs(one.x - other.x) < (one.width + other.width) / 2 - 0.01 &&
    Math.abs(one.y - other.y) < (one.height + other.height) / 2 - 0.01;
  const isOutside = (box: Box) =>
    Math.abs(box.x - size.width / 2) > (size.width - box.width) / 2 + 0.01 ||
    Math.abs(box.y - size.height / 2) > (size.height - box.height) / 2 + 0.01;
  return boxes.flatMap((box, at) =>
    [
      ...boxes.slice(at + 1).flatMap((other) => (overlap(box, other) ? other.name : [])),
      ...(isOutside(box) ? ["the edge"] : []),
    ].map((name) => `${box.name} overlaps ${name} at ${size.width}×${size.height}`),
  );
}

const COUNTS = [1, 2, 3, 4, 5, 6, 7, 8, 9];
/** From the figure on a small phone to the widest one. */
const WIDTHS = [266, 336, 420, 500, 603, 900, 1_420];

test.each(COUNTS)("no card or label of a ring of %d overlaps another or the edge", (count) => {
  for (const width of WIDTHS) {
    const { heightPx, positions } = layOutRing(COUNTS.slice(0, count), width);
    // The panel beside the figure can stretch it.
    for (const height of [heightPx, Math.max(340, heightPx), 2 * Math.max(340, heightPx)]) {
      const size = { width, height };
      const labels = positions.map((position) => ({
        ...{ name: `label ${position.id}`, ...labelPosition(position, size) },
        ...{ width: cardWidthMax(width), height: LABEL_HEIGHT },
      }));
      const cards = positions.map((position) => cardAt(position, size));
      expect(findCollisions([...cards, ...labels], size)).toEqual([]);
    }
  }
});

test.each(COUNTS.slice(1))("no card of a partition of %d nodes overlaps another", (count) => {
  for (let cut = 1; cut < count; cut++) {
    const { heightPx: height, positions } = layOutSides([
      { kind: "majority", title: "", ids: COUNTS.slice(0, cut) },
      { kind: "minority", title: "", ids: COUNTS.slice(cut, count) },
    ]);
    for (const width of WIDTHS) {
      const cards = positions.map((position) => cardAt(position, { width, height }));
      expect(findCollisions(cards, { width, height })).toEqual([]);
    }
  }
});

test("the two directions of a link have different curves", () => {
  const [one, other] = [
    { id: 1, x: 0, y: 0 },
    { id: 2, x: 1, y: 0 },
  ];
  const size = { width: 120, height: 100 };
  expect(curveBetween(one, other, size)).toBe("M0 0Q60 20 120 0");
  expect(curveBetween(other, one, size)).toBe("M120 0Q60 -20 0 0");
});
