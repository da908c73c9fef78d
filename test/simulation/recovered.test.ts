/** `balsa recover` on the wrong node. */
import { expect, test } from "bun:test";
import { simulate } from "../../src/simulation/cluster/simulation";
import { playFailover, playRecovery, recoverNode } from "../checker/recovery";

for (const streams of [false, true])
  test(`recovering one stale node does not disrupt a live majority (streams: ${streams})`, () => {
    const sim = simulate({ seed: 1, nodes: 3, streams });
    const leader = sim.leader();
    const [stale, other] = sim.others(leader);
    if (!stale || !other) throw new Error("three");
    sim.set("key", "1").wait();
    sim.run(1000);
    sim.kill(stale);
    sim.set("key", "2").wait();
    recoverNode(sim, stale);
    sim.boot(stale);
    sim.run(10_000);
    expect([leader.end, other.end]).toEqual([null, null]);
  });

test("old nodes that boot after a failover name the recovery, and advise no other", () => {
  expect(() => playFailover("1")).not.toThrow();
});

test.each([
  ["names", true],
  ["IDs", false],
])("the two sides of a recovery stay apart and report each other (%s)", (_, isNamed) => {
  expect(() => playRecovery("3", isNamed)).not.toThrow();
});
