import { expect, test } from "bun:test";
import { NO_PLACE, splitPlace, withPlace } from "../../../../src/ui/dashboard/view/place";
import { keyHash } from "../../../../src/ui/dashboard/view/route";

test("a fragment carries the pinned node and the log's search beside any route", () => {
  const place = { node: 2, prefix: "a b/?&=#+%", account: "ann" };
  for (const route of ["#cluster", keyHash("what?node=3")]) {
    expect(splitPlace(withPlace(route, place))).toEqual({ route, place });
    expect(splitPlace(withPlace(route, NO_PLACE))).toEqual({ route, place: null });
  }
  expect(withPlace("", { ...NO_PLACE, node: 1 })).toBe("#cluster?node=1");
});

test("a typed fragment may be incomplete", () => {
  expect(splitPlace("#keys/why?")).toEqual({ route: "#keys/why?", place: null });
  expect(splitPlace("#cluster?node=x&prefix=%").place).toEqual({ ...NO_PLACE, prefix: "%" });
});
