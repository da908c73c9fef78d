/** The log, `why` and errors describe a node's condition with the same sentences. */
import { expect, test } from "bun:test";
import type { NodeId } from "../../src/model/types";
import { WatchedCluster } from "./watched-cluster";

/** Three nodes, and the last line that each has logged about its leader or its disk. */
function logging() {
  const lastLine = new Map<NodeId, string>();
  const isOfCondition = (line: string) => /\b(leader|disk)\b/.test(line);
  const cluster = new WatchedCluster({
    seed: 1,
    nodes: 3,
    streams: true,
    onLogLine: ({ id }, _, line) => isOfCondition(line) && lastLine.set(id, line),
  });
  const { sim } = cluster;
  const leader = sim.leader();
  sim.run(1000);
  const [one = leader, other = leader] = sim.others(leader);
  return { cluster, lastLine, leader, one, other, sim };
}

const withoutTimes = (text = "") => text.replaceAll(/\d[\d.]* (ms|s)\b/g, "…");

test("the log and the diagnosis name the leader in the same words", () => {
  const { cluster, lastLine, sim } = logging();
  for (const { id } of sim.nodes) {
    const line = lastLine.get(id) ?? "nothing was logged";
    expect(line).toMatch(/is the leader of term 1$/);
    expect(cluster.why(id).leader.says).toStartWith(line);
  }
});

test("the log, why, readiness and a rejected write explain a missing leader identically", () => {
  const { cluster, lastLine, leader, one, other, sim } = logging();
  for (const node of [leader, one, other]) sim.kill(node);
  sim.boot(one);
  sim.run(5000);
  const write = sim.set("key", "value", { on: one, timeoutMs: 500 });
  sim.run(600);
  const why = withoutTimes(cluster.why(one).summary);
  expect(why).toStartWith("no leader: 2 voters needed, 1 reachable; node ");
  expect(withoutTimes(lastLine.get(one.id))).toBe(why);
  expect(withoutTimes(one.running?.actor.handle.status.notReadyReason() ?? "")).toBe(why);
  expect(withoutTimes(`no leader: ${write.error?.message}`)).toBe(why);
});

test("the log and the diagnosis describe a full disk in the same words", () => {
  const { cluster, lastLine, one, sim } = logging();
  one.disk.capacityBytes = one.disk.usedBytes;
  while (one.running?.log.hasFreeSpace) sim.set("key", "x".repeat(500)).wait();
  sim.run(1000);
  expect(cluster.why(one).summary).toBe(lastLine.get(one.id) ?? "nothing was logged");
});
