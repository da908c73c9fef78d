/** Membership changes that are interrupted by faults. */
import { describe, expect, test } from "bun:test";
import { SimulatedCluster } from "../../src/simulation/cluster/cluster";
import { simulate } from "../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { inspect } from "../support/inspect";

/** How many voters there are by the log of a node. */
const votersIn = ({ running }: SimulatedNode) =>
  inspect(running)?.context.configurations.at(-1)?.configuration.voters.length;

/** Four nodes: a leader, two followers and one that the leader has detected as dead. */
function threeOfFour(streams: boolean) {
  const sim = simulate({ seed: 1, nodes: 4, streams });
  const leader = sim.leader();
  const [b, c, d] = sim.others(leader);
  if (!b || !c || !d) throw new Error("four nodes");
  sim.set("key", "1").wait();
  sim.run(1000);
  sim.kill(d);
  sim.run(2000);
  return { sim, leader, b, c };
}

for (const streams of [false, true])
  describe(streams ? "streams" : "messages", () => {
    test("with two nodes, a leader whose removal is only in its own log is still needed", () => {
      const sim = simulate({ seed: 1, nodes: 2, streams });
      const leader = sim.leader();
      const [other] = sim.others(leader);
      if (!other) throw new Error("two nodes");
      sim.set("key", "1").wait();
      sim.run(1000);
      sim.cut(leader, other);
      sim.removeMember(leader);
      sim.run(50);
      expect(votersIn(leader)).toBe(1);
      sim.kill(leader);
      sim.heal();
      sim.boot(leader);
      sim.run(30_000);
      sim.set("key", "2", { on: other }).wait();
    });

    test("with one of four dead, a removed leader is still needed after a restart", () => {
      const { sim, leader, b, c } = threeOfFour(streams);
      sim.cut(leader, b);
      sim.cut(leader, c);
      sim.removeMember(leader);
      sim.run(50);
      expect(votersIn(leader)).toBe(3);
      sim.kill(leader);
      sim.heal();
      sim.boot(leader);
      sim.run(30_000);
      sim.set("key", "2", { on: b }).wait();
    });

    test("with one of four dead, a removed leader is still needed after a partition", () => {
      const { sim, leader, b } = threeOfFour(streams);
      sim.isolate(leader);
      sim.removeMember(leader, { on: leader });
      sim.run(5000);
      sim.heal();
      sim.run(30_000);
      sim.set("key", "2", { on: b }).wait();
    });

    test.each([
      ["elsewhere:1", "before"],
      ["elsewhere:1", "after"],
      ["elsewhere", "before"],
      ["elsewhere", "after"],
    ])("the cluster records a move to %s %s the node's first start", (address, when) => {
      const cluster = new SimulatedCluster({ seed: 1, nodes: 3, streams });
      const [first, , mover] = cluster.nodes;
      const bootAndRun = () => {
        for (const node of cluster.nodes) cluster.act(() => node.boot());
        const untilMs = cluster.clock.nowMs + 10_000;
        while (cluster.step(untilMs));
      };
      if (when === "after") bootAndRun();
      cluster.act(() => mover.kill());
      cluster.rehouse(mover, address);
      bootAndRun();
      const { voters } = inspect(first.running).context.configurations.at(-1).configuration;
      expect(voters.at(-1).peerAddress).toBe(address);
    });

    test("two nodes that swap addresses reconnect without the third", () => {
      const sim = simulate({ seed: 1, nodes: 3, streams });
      const leader = sim.leader();
      const [b, c] = sim.others(leader);
      if (!b || !c) throw new Error("three nodes");
      sim.set("key", "1").wait();
      sim.run(1000);
      const addressOfB = sim.cluster.network.addressOf(b.id);
      const addressOfC = sim.cluster.network.addressOf(c.id);
      sim.kill(b);
      sim.kill(c);
      sim.cluster.rehouse(b, "spare:1");
      sim.cluster.rehouse(c, addressOfB);
      sim.cluster.rehouse(b, addressOfC);
      sim.boot(b);
      sim.boot(c);
      sim.run(10_000);
      sim.set("key", "2").wait();
      sim.kill(leader);
      sim.run(20_000);
      sim.set("key", "3", { on: b }).wait();
    });
  });

test("a learner detects that there is no leader", () => {
  const sim = simulate({ seed: 1, nodes: 3 });
  sim.leader();
  sim.set("key", "1").wait();
  const four = sim.join();
  sim.addMember(four, { stays: true }).wait();
  sim.run(3000);
  for (const node of sim.others(four)) sim.kill(node);
  sim.run(60_000);
  const handle = four.running?.actor.handle;
  const write = sim.set("key", "2", { on: four, timeoutMs: 2000 });
  sim.run(5000);
  expect(handle?.status.notReadyReason()).toContain("no leader");
  expect(write.error).toMatchObject({ code: "no_leader" });
});
