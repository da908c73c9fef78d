/** The reported and actual outcomes of leadership transfers. */
import { describe, expect, test } from "bun:test";
import type { RequestError } from "../../../src/model/errors";
import { simulate } from "../../../src/simulation";
import { inspect } from "../../support/inspect";

const outcomeOf = (error: unknown) => (error as RequestError | null)?.facts?.outcome;

/** A cluster whose members have been bound to their disks, and the leader with a follower. */
function settled(seed: string, nodes = 3) {
  const sim = simulate({ seed, nodes });
  const leader = sim.leader();
  sim.set("key", "before").wait();
  sim.run(2000);
  const [target] = sim.others(leader);
  if (target === undefined) throw new Error("several nodes");
  return { sim, leader, target };
}

describe("a transfer to a frozen node", () => {
  const sleeps = [10, 300, 5000];
  for (const frozenMs of sleeps) {
    test(`fails, and does not take effect when the node resumes ${frozenMs} ms later`, () => {
      const { leader, sim, target } = settled("frozen target");
      sim.pause(target);
      const transfer = sim.transfer(target, { on: leader });
      sim.until(() => transfer.isAnswered);
      expect(outcomeOf(transfer.error)).toBe("not_applied");
      sim.run(frozenMs);
      sim.resume(target);
      for (let passed = 0; passed < 1000; passed += 5) {
        expect(inspect(leader)?.raft.role).toBe("Leader");
        sim.run(5);
      }
    });
  }

  test("names the leader in the error that a follower passes on", () => {
    const { leader, sim, target } = settled("forwarded");
    const [via] = sim.others(leader, target);
    sim.pause(target);
    const transfer = sim.transfer(target, { on: via });
    expect(() => transfer.wait()).toThrow(`node ${leader.id} remains the leader`);
  });

  test("leaves no write with an unknown outcome", () => {
    const { leader, sim, target } = settled("writes meanwhile");
    sim.pause(target);
    const transfer = sim.transfer(target, { on: leader });
    const writes = Array.from({ length: 100 }, (_, at) => {
      if (at === 60) sim.resume(target);
      sim.run(10);
      return sim.set("key", `${at}`, { on: leader });
    });
    sim.until(() => transfer.isAnswered && writes.every(({ isAnswered }) => isAnswered));
    expect(writes.map(({ error }) => error)).toEqual(writes.map(() => null));
  });

  test("has an unknown outcome while no majority confirms the current leader", () => {
    const { leader, sim, target } = settled("nobody to ask");
    for (const other of sim.others(leader)) sim.pause(other);
    const transfer = sim.transfer(target, { on: leader });
    sim.until(() => transfer.isAnswered);
    expect(outcomeOf(transfer.error)).toBe("unknown");
  });

  test("has an unknown outcome if the leader crashes", () => {
    const { leader, sim, target } = settled("dead leader");
    const [via = target] = sim.others(leader, target);
    sim.pause(target);
    const transfer = sim.transfer(target, { on: via, timeoutMs: 1000 });
    sim.run(20);
    sim.kill(leader);
    sim.until(() => transfer.isAnswered);
    expect(outcomeOf(transfer.error)).toBe("unknown");
  });
});

test.each([true, false])(
  "a waiting change is dropped only if its client has gone: %p",
  (isDisconnected) => {
    const { leader, sim, target } = settled("abandoned");
    sim.isolate(target);
    sim.run(2000);
    const requester = { holder: 0, isDisconnected: false };
    const results = [];
    const change = { kind: "add", id: 9, peerAddress: "nine:9080", stays: true };
    for (const request of [
      { kind: "transferLeadership", to: null },
      { kind: "changeMembers", change },
    ]) {
      const context = { account: 0, timeoutMs: 30_000, requester };
      sim.cluster.act(() =>
        target.running.actor.handle.execute(request, context, (one) => results.push(one)),
      );
    }
    sim.run(500);
    requester.isDisconnected = isDisconnected;
    sim.heal();
    sim.run(10_000);
    const hasChanged = [
      sim.leader() !== leader,
      inspect(leader).raft.configuration.learners.length > 0,
    ];
    expect([results.length, ...hasChanged]).toEqual([2, !isDisconnected, !isDisconnected]);
  },
);
