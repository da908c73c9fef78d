/** Tests the startup and shutdown transitions, and that event names match the statecharts. */
import { describe, expect, test } from "bun:test";
import { charts } from "../../src/machines/chart/charts";
import { defineChart } from "../../src/machines/chart/definition";
import type { ExitEvent } from "../../src/observe/recorder";
import { SimulatedDisk } from "../../src/simulation/disk/disk";
import { FakeClock } from "../support/fake-clock";
import { stubMonitor } from "./static-diagnostics";
import { WatchedCluster } from "./watched-cluster";

describe("the startup transition", () => {
  const startAfter = (event: ExitEvent | null) => {
    const clock = new FakeClock();
    const disk = new SimulatedDisk();
    const process = () => {
      const options = { clock, files: disk.mount(clock) };
      return stubMonitor(options).monitor;
    };
    const before = process();
    if (event !== null) before.end(event, "for a reason");
    clock.settle();
    const page = process().transitions({ machine: null, from: null }, 100);
    return page.items.map(({ event: recorded, reason, seq }) => `${seq} ${recorded}: ${reason}`);
  };

  test("reports that the previous run crashed", () => {
    expect(startAfter(null)).toEqual([
      "1 started: start 2: found 0 log entries, term 3",
      "2 started: start 2, after a crash or kill: found 0 log entries, term 3",
    ]);
  });
  test("reports that the previous run stopped cleanly or failed", () => {
    expect(startAfter("stopped").slice(1)).toEqual([
      "2 stopped: for a reason",
      "3 started: start 2, after a clean stop: found 0 log entries, term 3",
    ]);
    expect(startAfter("failed").at(-1)).toContain("after a failure");
  });
});

describe("a node that lost acknowledged entries", () => {
  test("is quarantined until its log has them again", () => {
    const cluster = new WatchedCluster({ seed: 1, nodes: 3 });
    const { sim } = cluster;
    const leader = sim.leader();
    const [away = leader] = sim.others(leader);
    for (let count = 0; count < 60; count++) sim.set(`${count}`, "x".repeat(900)).wait();
    sim.run(3000);
    sim.losePower(away);
    const log = away.disk.list().filter((name) => name.startsWith("log-"));
    for (const name of log.slice(1)) away.disk.lose(name);
    sim.boot(away);
    sim.until(() => sim.isAgreed);
    sim.run(200);
    const recorded = cluster.transitions(away, "recovery");
    expect(recorded.slice(-2).map(({ from, to }) => [from, to])).toEqual([
      [null, "quarantined"],
      ["quarantined", "recovered"],
    ]);
    expect(recorded.at(-2)?.reason).toContain("it cannot vote until it has recovered them");
    expect(recorded.at(-1)?.reason).toBe(
      "the log has recovered every entry that this node may have acknowledged",
    );
  });
});

test("recorded events have the same names as in the statecharts", () => {
  const cluster = new WatchedCluster({ seed: 5, nodes: 3, snapshotEntries: 30 });
  const { sim } = cluster;
  for (let round = 0; round < 2; round++) {
    const leader = sim.leader();
    for (let count = 0; count < 20; count++) sim.set(`${count}`, "value").wait();
    sim.transfer(null);
    sim.run(300);
    sim.isolate(leader);
    sim.run(2000);
    sim.heal();
    sim.run(1000);
    sim.kill(sim.leader());
    sim.run(1000);
    sim.cluster.boot();
  }
  // A leader's step can also be triggered by the completion of an append.
  const ours = new Set(["started", "stopped"]);
  for (const chart of ["raft", "replicator", "compaction"]) {
    const { transitions } = defineChart(charts[chart] ?? expect.unreachable());
    const triggers = new Set(transitions.map(({ event }) => event));
    const recorded = sim.nodes.flatMap((node) => cluster.transitions(node, chart));
    const events = new Set(recorded.map(({ event }) => event));
    expect(recorded.length).toBeGreaterThan(10);
    expect([...events].filter((event) => !triggers.has(event) && !ours.has(event))).toEqual([]);
  }
});
