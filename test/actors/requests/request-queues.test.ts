/** Rules that hold for every queue of requests: when a waiting request is sent, and sent again. */
import { describe, expect, test } from "bun:test";
import { MemberChanges } from "../../../src/actors/members/member-changes";
import { Transfers } from "../../../src/actors/members/transfers";
import { Reads } from "../../../src/actors/requests/reads";
import { Proposals } from "../../../src/actors/writes/proposals";
import { WriteAdmission } from "../../../src/actors/writes/write-admission";
import { noLeader } from "../../../src/model/errors";
import { describeResult, LEADER, waitingWorld } from "../waiting-world";

const QUEUES = {
  writes: [Proposals, { command: Uint8Array.of(1), isRepeatable: false }],
  reads: [Reads, {}],
  "membership changes": [MemberChanges, { change: { kind: "promote", id: 4 } }],
  transfers: [Transfers, { to: 3 }],
};

describe.each(Object.keys(QUEUES))("the queue of %s", (name) => {
  /** A follower with one request, which has found no leader or no open link. */
  function waiting(obstacle: object, origin = "client") {
    const { parts, world } = waitingWorld();
    const [Queue, request] = QUEUES[name];
    const queue = new Queue({
      ...parts,
      admission: new WriteAdmission(parts, () => queue),
      projection: { level: 0 },
      operators: { accountFor: () => undefined },
    });
    const ends = [];
    Object.assign(world, obstacle);
    const settle = (end) => ends.push(describeResult(end));
    queue.submit({ ...request, origin, timeoutMs: 5000, settle });
    world.clock.advance(3 * world.limits.retryDelayMs);
    const sentWithin = (ms: number) => {
      Object.assign(world, { route: LEADER, isLinkOpen: true });
      const before = world.sentRequests.length;
      world.clock.advance(ms);
      return world.sentRequests.length - before;
    };
    return { ends, queue, sentWithin, world, delayMs: world.limits.retryDelayMs };
  }
  const OBSTACLES = [{ route: null }, { route: LEADER, isLinkOpen: false }];

  test.each(OBSTACLES)("polls while it has %j", (obstacle) => {
    const { delayMs, sentWithin } = waiting(obstacle);
    expect([sentWithin(delayMs - 1), sentWithin(1), sentWithin(100)]).toEqual([0, 1, 0]);
  });

  test.each(["onRoleChanged", "onPeerHello"])(
    "does not wait for the next poll after %s",
    (hook) => {
      const { queue, sentWithin } = waiting({ route: null });
      queue[hook]({ state: "follower", leaderId: LEADER, transferTo: null });
      expect(sentWithin(0)).toBe(1);
    },
  );

  test("sends a request again after a delay if the receiver no longer leads", () => {
    const { delayMs, sentWithin, world } = waiting({ route: LEADER });
    const { code, facts } = noLeader("stepped down");
    world.response({ type: "failed", code, facts });
    expect([sentWithin(delayMs - 1), sentWithin(1)]).toEqual([0, 1]);
  });

  test.each(["peer", "leader"])("never forwards a request of origin %s", (origin) => {
    const { ends, world } = waiting({ route: LEADER }, origin);
    expect([ends, world.sentRequests]).toEqual([[expect.stringMatching(/^no_leader/)], []]);
  });

  test.each(OBSTACLES)("leaves no timer when it stops with %j", (obstacle) => {
    const { ends, queue, world } = waiting(obstacle);
    queue.stop();
    world.deadlines.stop();
    expect([ends, world.clock.pending]).toEqual([[expect.stringMatching(/^shutting_down/)], 0]);
  });
});
