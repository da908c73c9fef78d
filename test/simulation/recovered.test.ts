/** `balsa recover` on the wrong node. */
import { expect, test } from "bun:test";
import { simulate } from "../../src/simulation/cluster/simulation";
import { playLostRelease } from "../checker/lost-release";
import { Fork, playFailover, recoverNode } from "../checker/recovery";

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

test("a lock whose release was lost ends after one TTL, although it is renewed", () => {
  expect(() => playLostRelease("1")).not.toThrow();
});

test("an old node that joins the recovered cluster warns of the writes in its old files", () => {
  const fork = new Fork("1", true);
  const { old, recovered, sim } = fork;
  const [[returning], [survivor]] = [old, recovered];
  const warnings: string[] = [];
  Object.assign(sim.cluster.recipe, {
    onLogLine(node, level, message) {
      if (node === returning && level === "warn") warnings.push(message);
    },
  });
  for (const node of sim.nodes) sim.kill(node);
  recoverNode(sim, survivor);
  sim.boot(survivor);
  fork.write(recovered, "recovered");
  sim.boot(returning);
  fork.write([survivor, returning], "joined");
  expect(returning.disk.has("removed-identity.balsa")).toBe(true);
  expect(warnings.join("\n")).toMatch(/removed-\*.*may hold writes that the recovered cluster/);
});
