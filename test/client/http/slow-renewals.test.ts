import { expect, test } from "bun:test";
import { SlowRenewals } from "../../../src/client/http/slow-renewals";

test("keeps one connection at a time for each node", () => {
  const renewals = new SlowRenewals(3);
  expect(["a", "a", "b"].map((node) => renewals.tryKeep(node, {}))).toEqual([true, false, true]);
  renewals.onWaitEnded("a");
  expect(["a", "b"].map((node) => renewals.tryKeep(node, {}))).toEqual([true, false]);
});

test("keeps no connection to a single endpoint, which may be a balancer", () => {
  expect(new SlowRenewals(1).tryKeep("a", {})).toBe(false);
});

test("keeps a connection again only after a timely response or a failure to connect", () => {
  const [renewals, connection] = [new SlowRenewals(3), {}];
  const timeOut = () => {
    const isKept = renewals.tryKeep("a", connection);
    if (isKept) renewals.onWaitEnded("a");
    return isKept;
  };
  expect([timeOut(), timeOut()]).toEqual([true, false]);
  renewals.onNoConnection();
  expect([timeOut(), timeOut()]).toEqual([true, true]);
  renewals.onTimelyResponse();
  expect([timeOut(), timeOut()]).toEqual([true, false]);
});
