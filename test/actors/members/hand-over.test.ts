/** How long a node that is about to stop waits for a successor. */
import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { simulate } from "../../../src/simulation";
import { applyConditions, DEFAULT_TIMING } from "../../checker/conditions";

/** Starts the hand-over of a node, and returns the virtual time until it is over. */
async function handOver(nodes: number, choose: (sim) => unknown): Promise<number> {
  const sim = simulate({ seed: 1, nodes, limits: defaultLimits });
  sim.set("key", "value").wait();
  sim.run(100);
  const { actor } = choose(sim).running;
  const ends: string[] = [];
  const sink = ({ reason }) => reason === undefined || ends.push(reason);
  actor.handle.watch({ spans: [{ key: "key", end: null }], from: 1 }, 1000, sink, () => {});
  const startMs = sim.nowMs;
  let endMs = null;
  void actor.handOver().then(() => {
    endMs = sim.nowMs;
  });
  const { status } = actor.handle;
  expect([status.leaving, status.stopping]).toEqual([true, false]);
  for (await null; endMs === null && sim.nowMs < startMs + 5000; await null) sim.run(10);
  expect(ends).toEqual(["shutting_down"]);
  void actor.stop();
  expect(status.notReadyReason()).toBe("this node is shutting down");
  return Math.round((endMs ?? Infinity) - startMs);
}

test("a follower and a lone leader do not wait", async () => {
  expect(await handOver(3, (sim) => sim.others(sim.leader())[0])).toBe(0);
  expect(await handOver(1, (sim) => sim.leader())).toBe(0);
});

test("a leader waits until another node leads", async () => {
  expect(await handOver(3, (sim) => sim.leader())).toBeWithin(1, 100);
});

test.each([
  ["a leader", (sim) => sim.leader()],
  ["a follower", (sim) => sim.others(sim.leader())[0]],
])("%s closes its watches as soon as another node leads", (role, choose) => {
  const sim = simulate({ seed: 1, nodes: 3, limits: defaultLimits });
  sim.set("key", "value").wait();
  sim.run(100);
  const node = choose(sim);
  const { actor } = node.running;
  const leaderIds = [];
  const sink = ({ reason }) => !reason || leaderIds.push(actor.raft.roleStatus.leaderId);
  actor.handle.watch({ spans: [{ key: "key", end: null }], from: 1 }, 1000, sink, () => {});
  void actor.handOver();
  expect(leaderIds).toHaveLength(role === "a leader" ? 0 : 1);
  sim.run(100);
  expect(sim.leader()).not.toBe(node);
  expect(leaderIds).toEqual([sim.leader().id]);
});

test("a leader opens watches during its transfer, and refuses them afterwards", () => {
  const sim = simulate({ seed: 1, nodes: 3, limits: defaultLimits });
  sim.set("key", "value").wait();
  sim.run(100);
  const { actor } = sim.leader().running;
  const results = [];
  const request = { spans: [{ key: "key", end: null }], from: 1 };
  const record = (result) => results.push(result.code ?? "open");
  void actor.handOver();
  actor.handle.watch(request, 1000, () => true, record);
  sim.run(100);
  actor.handle.watch(request, 1000, () => true, record);
  expect(results).toEqual(["open", "shutting_down"]);
});

test("a leader whose followers do not respond waits until the timeout", async () => {
  const waitedMs = await handOver(3, (sim) => {
    for (const node of sim.others(sim.leader())) sim.pause(node);
    return sim.leader();
  });
  expect(waitedMs - defaultLimits.handOverTimeoutMs).toBeWithin(0, 20);
});

test("a leader hands over after a write that takes longer than an election timeout", () => {
  const sim = simulate({ seed: 1, nodes: 3, limits: defaultLimits, timing: DEFAULT_TIMING });
  sim.set("key", "value").wait();
  sim.run(1000);
  const leader = sim.leader();
  applyConditions(sim.cluster, { fromMs: 0, syncMs: 700 });
  const write = sim.set("key", "slow", { on: leader });
  sim.run(10);
  void leader.running.actor.handOver();
  sim.run(defaultLimits.handOverTimeoutMs);
  write.wait();
  expect(leader.running.actor.raft.role).not.toBe("Leader");
  sim.run(3000);
  expect(sim.leader().id).not.toBe(leader.id);
});
