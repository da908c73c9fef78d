/** Watches that break together share one pause, one endpoint and one request. */
import { expect, test } from "bun:test";
import { Reopenings } from "../../../src/client/calls/reopenings";
import { Endpoints } from "../../../src/client/http/endpoints";
import { REOPEN_MS_MAX } from "../../../src/client/model/limits";
import { FakeNetwork } from "../fake-network";
import { A, B, C } from "../three-endpoints";

function setUp() {
  const network = new FakeNetwork();
  const reopenings = new Reopenings(network.surroundings);
  const breakAt = async (failedEndpoint, signal) => {
    const endpoints = new Endpoints([A, B, C]);
    endpoints.moveTo(failedEndpoint);
    endpoints.failOver(failedEndpoint);
    const isShared = await reopenings.wait({ endpoints, failedEndpoint }, signal);
    return [endpoints.current, isShared, network.now];
  };
  return { breakAt, network, delayMs: network.chance * REOPEN_MS_MAX };
}

test.each([
  { failed: [A], next: [B] },
  { failed: [A, A], next: [B, B] },
  { failed: [A, B], next: [C, C] },
  { failed: [A, C], next: [B, B] },
  { failed: [A, B, C], next: [B, C, A] },
])("streams that broke at $failed reopen at $next", async ({ failed, next }) => {
  const { breakAt, delayMs, network } = setUp();
  const results = await network.settle(Promise.all(failed.map((endpoint) => breakAt(endpoint))));
  expect(results).toEqual(next.map((endpoint) => [endpoint, failed.length > 1, delayMs]));
});

test("a later break joins the pause without extending it, and the next has its own", async () => {
  const { breakAt, delayMs, network } = setUp();
  const both = Promise.all([breakAt(A), network.passes(100).then(() => breakAt(A))]);
  expect(await network.settle(both)).toEqual(Array(2).fill([B, true, delayMs]));
  expect(await network.settle(breakAt(B))).toEqual([C, false, 2 * delayMs]);
});

test("an aborted stream leaves at once, and the last one cancels the timer", async () => {
  const { breakAt, delayMs, network } = setUp();
  const [first, second] = [new AbortController(), new AbortController()];
  const both = Promise.all([breakAt(B, first.signal), breakAt(A)]);
  first.abort();
  expect(await network.settle(both)).toEqual([
    [C, false, 0],
    [B, false, delayMs],
  ]);
  const alone = breakAt(A, second.signal);
  second.abort();
  await alone;
  expect(Reflect.get(network, "clock").fireNext()).toBeFalsy();
});
