import { expect, test } from "bun:test";
import { keyHash, routeOf } from "../../../src/dashboard/view/route";

test("an address names a view, and a key of any text", () => {
  expect(routeOf("#statecharts")).toEqual({ view: "statecharts", key: null });
  for (const key of ["config/prod/mail", "50 %", "#1", "日本/🎈", "", null]) {
    expect(routeOf(keyHash(key))).toEqual({ view: "keys", key });
  }
});

test("an address with a broken escape names no key", () => {
  expect(routeOf("#keys/50%")).toEqual({ view: "keys", key: null });
});

test("an address that names no view changes none", () => {
  for (const hash of ["", "#", "#main", "#keysmith", "#cluster?"]) expect(routeOf(hash)).toBeNull();
});
