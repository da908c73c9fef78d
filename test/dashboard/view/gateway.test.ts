import { expect, test } from "bun:test";
import { chooseGateway } from "../../../src/dashboard/view/gateway";

const OWN = "";
const SECOND = "http://two";
const THIRD = "http://three";
const heard = (...origins: readonly string[]) =>
  [OWN, SECOND, THIRD].map((origin, at) => ({
    id: at + 1,
    origin,
    isFresh: origins.includes(origin),
  }));

test("chooses the page's own node while it is fresh", () => {
  expect(chooseGateway(heard(OWN, SECOND), OWN, false)).toBe(OWN);
  expect(chooseGateway(heard(OWN, SECOND), SECOND, false)).toBe(OWN);
});

test("fails over to another gateway and keeps it while it responds", () => {
  expect(chooseGateway(heard(SECOND, THIRD), OWN, false)).toBe(SECOND);
  expect(chooseGateway(heard(SECOND, THIRD), THIRD, false)).toBe(THIRD);
});

test("skips a gateway whose last request failed, even if its stream is recent", () => {
  expect(chooseGateway(heard(OWN, SECOND), OWN, true)).toBe(SECOND);
});

test("tries each node in turn if none is fresh", () => {
  expect(chooseGateway(heard(), OWN, false)).toBe(OWN);
  expect(chooseGateway(heard(), OWN, true)).toBe(SECOND);
  expect(chooseGateway(heard(), THIRD, true)).toBe(OWN);
});
