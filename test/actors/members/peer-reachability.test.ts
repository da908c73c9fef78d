/** Diagnostics about peer reachability. */
import { expect, test } from "bun:test";
import { simulate } from "../../../src/simulation";
import { executed } from "../../support/awaited";

for (const streams of [false, true]) {
  const kind = streams ? "streams" : "messages";
  test(`raises no alarm about a healthy follower at a fail-over, over ${kind}`, () => {
    const lines: string[] = [];
    const onLogLine = (_: unknown, __: unknown, line: string) => lines.push(line);
    const sim = simulate({ seed: "fail-over", nodes: 3, streams, onLogLine });
    const dead = sim.leader();
    sim.run(10_000);
    lines.length = 0;
    sim.kill(dead);
    sim.leader({ except: [dead] });
    const [, reached = ""] = lines.join("\n").match(/no leader: (.*)/) ?? [];
    expect(reached).toMatch(/^this node is requesting pre-votes/);
    const named = [...reached.matchAll(/node (\d)/g)].map(([, id]) => Number(id));
    expect(named.filter((id) => id !== dead.id)).toEqual([]);
  });
}

test("names an unresponsive peer and how long it has been silent", () => {
  const sim = simulate({ seed: "frozen", nodes: 3, streams: true });
  const leader = sim.leader();
  const [observer, frozen] = sim.others(leader);
  if (!observer || !frozen) throw new Error("three nodes");
  sim.run(10_000);
  sim.pause(frozen);
  sim.pause(leader);
  sim.run(1_000);
  const reason = observer.running?.actor.handle.status.notReadyReason();
  expect(reason).toContain("2 voters needed, 1 reachable");
  expect(reason).toMatch(
    new RegExp(`node ${frozen.id} silent for \\d+ ms: its connection is open`),
  );
});

test("an unreachable node is reported without a role", async () => {
  const sim = simulate({ seed: "roles", nodes: 3 });
  const dead = sim.leader();
  const [via] = sim.others(dead);
  const roleOfDead = () => {
    const status = executed(via, { kind: "clusterStatus" }, 1000);
    sim.run(1000);
    return status.then(({ nodes }) => nodes.find(({ id }) => id === dead.id)?.role);
  };
  expect(await roleOfDead()).toBe("Leader");
  sim.kill(dead);
  sim.leader({ except: [dead] });
  expect(await roleOfDead()).toBe(null);
});

test("metrics show a missing voter in a cluster of any size", () => {
  const sim = simulate({ seed: "missing voter", nodes: 4 });
  const leader = sim.leader();
  const voters = () => {
    const metrics = leader.running?.actor.handle.status.metrics() ?? [];
    const gaugeOf = (name: string) => metrics.find((one) => one.name === name)?.samples[0]?.value;
    return [gaugeOf("balsa_voters_reachable"), gaugeOf("balsa_voters")];
  };
  sim.run(1_000);
  expect(voters()).toEqual([4, 4]);
  for (const other of sim.others(leader).slice(0, 1)) sim.kill(other);
  sim.run(2_000);
  expect(voters()).toEqual([3, 4]);
});
