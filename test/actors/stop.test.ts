import { expect, test } from "bun:test";
import { simulate } from "../../src/simulation";
import { trusted } from "../../src/simulation/cluster/pending-request";

/** A stopped follower and its pending timers. */
function stoppedFollower() {
  const timersOf = new Map();
  const sim = simulate({
    seed: 1,
    nodes: 3,
    changeActor: (actor) => timersOf.set(actor, trackTimers(actor.handle.options.clock)),
  });
  sim.set("key", "value").wait();
  const leader = sim.leader();
  const { actor } = sim.nodes.find((node) => node !== leader).running;
  const timers = timersOf.get(actor);
  expect(timers.size).toBeGreaterThan(0);
  void actor.stop();
  return { actor, sim, timers };
}

function trackTimers(clock) {
  const timers = new Set();
  const { clearTimeout, setTimeout } = clock;
  clock.setTimeout = (fire, delayMs) => {
    const onDue = () => {
      timers.delete(timer);
      fire();
    };
    const timer = setTimeout.call(clock, onDue, delayMs);
    timers.add(timer);
    return timer;
  };
  clock.clearTimeout = (timer) => {
    timers.delete(timer);
    clearTimeout.call(clock, timer);
  };
  return timers;
}

test("a stopped node keeps no timer running", () => {
  const { sim, timers } = stoppedFollower();
  sim.run(50);
  expect(timers.size).toBe(0);
});

test.each([
  { kind: "awaitMember", id: 6, addedAt: 1_000_000 },
  { kind: "mayRenew", leases: [1] },
  { kind: "catchUp" },
  { kind: "clusterStatus" },
  { kind: "snapshot" },
  { kind: "transferLeadership", to: null },
  { kind: "grant", command: { op: "grant", idempotencyKey: null, lease: 0, ttlMs: 1000 } },
  { kind: "renew", command: { op: "renew", idempotencyKey: null, leases: [1] } },
])("a stopped node responds once to $kind", (request) => {
  const { actor, sim } = stoppedFollower();
  const responses = [];
  actor.handle.execute(request, trusted(100), (response) => responses.push(response));
  sim.run(200);
  expect(responses).toHaveLength(1);
});
