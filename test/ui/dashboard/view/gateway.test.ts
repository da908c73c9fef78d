import { expect, test } from "bun:test";
import { chooseGateway } from "../../../../src/ui/dashboard/view/gateway";

const OWN = "";
const SECOND = "http://two";
const THIRD = "http://three";
const gatewayWith = (...origins: readonly string[]) =>
  [OWN, SECOND, THIRD].map((origin, at) => ({
    id: at + 1,
    origin,
    isFresh: origins.includes(origin),
  }));

test("chooses the page's own node while it is fresh", () => {
  expect(chooseGateway(gatewayWith(OWN, SECOND), OWN, false)).toBe(OWN);
  expect(chooseGateway(gatewayWith(OWN, SECOND), SECOND, false)).toBe(OWN);
});

test("fails over to another gateway and keeps it while it responds", () => {
  expect(chooseGateway(gatewayWith(SECOND, THIRD), OWN, false)).toBe(SECOND);
  expect(chooseGateway(gatewayWith(SECOND, THIRD), THIRD, false)).toBe(THIRD);
});

test("skips a gateway whose last request failed, even if its stream is recent", () => {
  expect(chooseGateway(gatewayWith(OWN, SECOND), OWN, true)).toBe(SECOND);
});

test("tries each node in turn if none is fresh", () => {
  expect(chooseGateway(gatewayWith(), OWN, false)).toBe(OWN);
  expect(chooseGateway(gatewayWith(), OWN, true)).toBe(SECOND);
  expect(chooseGateway(gatewayWith(), THIRD, true)).toBe(OWN);
});
