import { describe, expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { noLeader, outOfSpace } from "../../../src/model/errors";
import { LEADER, OTHER } from "../waiting-world";
import { resultAt, writing } from "../writing-world";

const { retryDelayMs } = defaultLimits;

describe("writes on a follower", () => {
  test("are forwarded to the leader and return its response", () => {
    const { ends, proposals, submit, world } = writing();
    world.route = LEADER;
    submit();
    world.clock.settle();
    const command = new Uint8Array([1]);
    expect(world.sentRequests).toMatchObject([
      { to: LEADER, request: { type: "propose", command } },
    ]);
    world.response({ type: "proposed", result: resultAt(8) });
    expect(ends).toEqual([resultAt(8)]);
    expect(proposals.inFlight).toBe(0);
  });

  test("are rejected if another node forwarded them, with or without a leader", () => {
    for (const route of [null, LEADER]) {
      const { ends, submit, world } = writing();
      world.route = route;
      submit({ origin: "peer" });
      world.clock.settle();
      expect(ends).toEqual(["no_leader, not_applied"]);
      expect(world.sentRequests).toEqual([]);
    }
  });

  test("wait for a leader, and time out as not applied if there is none", () => {
    const { ends, proposals, submit, world } = writing();
    submit({ timeoutMs: 100 });
    submit();
    world.clock.advance(100);
    expect(ends).toEqual(["no_leader, not_applied"]);
    world.route = LEADER;
    proposals.onRoleChanged();
    world.clock.settle();
    expect(world.sentRequests.length).toBe(1);
  });

  test("wait while the link is closed, and are tried again every retryDelayMs", () => {
    const { ends, submit, world } = writing();
    world.route = LEADER;
    world.isLinkOpen = false;
    submit({ timeoutMs: 100 });
    submit();
    world.clock.advance(100);
    expect(ends).toEqual(["timeout, not_applied"]);
    world.isLinkOpen = true;
    world.clock.advance(retryDelayMs);
    expect(world.sentRequests.length).toBe(1);
  });

  test("are retried on the next leader if they were rejected as not applied", () => {
    const { ends, fail, submit, world } = writing();
    world.route = LEADER;
    submit();
    world.clock.settle();
    world.route = OTHER;
    fail(noLeader("node 3 leads now"));
    world.clock.advance(retryDelayMs);
    expect(ends).toEqual([]);
    expect(world.sentRequests.map(({ to }) => to)).toEqual([LEADER, OTHER]);
  });

  test("have an unknown outcome if a retry is forbidden", () => {
    const { ends, submit, world } = writing();
    const refused = { ...resultAt(8), kind: "refused", reason: "forbidden" } as const;
    world.route = LEADER;
    submit();
    world.clock.settle();
    world.response({ type: "proposed", result: refused });
    expect(ends).toEqual([refused]);
    submit({ isRepeatable: true });
    world.clock.settle();
    world.requests.onPeerLost(LEADER);
    world.clock.advance(1000);
    world.response({ type: "proposed", result: refused });
    expect(ends.slice(1)).toEqual(["outcome_unknown, unknown"]);
  });

  test("are never resent without an idempotency key", () => {
    const { ends, submit, world } = writing();
    world.route = LEADER;
    submit();
    world.clock.settle();
    world.requests.onPeerLost(LEADER);
    world.clock.advance(1000);
    expect(ends).toEqual(["outcome_unknown, unknown"]);
    expect(world.sentRequests.length).toBe(1);
  });

  test("are resent with an idempotency key, and then never reported as not applied", () => {
    const { ends, fail, submit, world } = writing();
    world.route = LEADER;
    submit({ isRepeatable: true, timeoutMs: 500 });
    submit({ isRepeatable: true });
    world.clock.settle();
    world.requests.onPeerLost(LEADER);
    world.clock.advance(retryDelayMs);
    expect(world.sentRequests.length).toBe(4);
    fail(outOfSpace("full"));
    expect(ends).toEqual(["outcome_unknown, unknown"]);
    world.requests.onPeerLost(LEADER);
    world.route = null;
    world.clock.advance(1000);
    expect(ends).toEqual(Array(2).fill("outcome_unknown, unknown"));
  });

  test("have an unknown outcome if they time out after being sent", () => {
    const { ends, submit, world } = writing();
    world.route = LEADER;
    submit({ timeoutMs: 100 });
    world.clock.advance(200);
    world.response({ type: "proposed", result: resultAt(1) });
    expect(ends).toEqual(["timeout, unknown"]);
  });
});
