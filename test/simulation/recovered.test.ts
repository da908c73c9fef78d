/** `balsa recover` on the wrong node. */
import { expect, test } from "bun:test";
import { diskId } from "../../src/model/types";
import { applyRecovery, planRecovery } from "../../src/program/recover";
import { tinyStore } from "../../src/simulation/cluster";
import { SimulatedProcess } from "../../src/simulation/simulated-process";
import { simulate } from "../../src/simulation/simulation";
import { openStore } from "../../src/store/directory/open-store";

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
    const process = new SimulatedProcess(() => {});
    const clock = sim.cluster.clock.clockOf(process, () => 0);
    let onDurable = () => {};
    const opened = openStore(stale.disk.mount(clock), {
      nodeId: stale.id,
      clusterId: null,
      founders: null,
      generateDiskId: () => diskId("x"),
      onDurable: () => onDurable(),
      onFatal: (e) => {
        throw e;
      },
      limits: tinyStore,
    });
    let done = false;
    applyRecovery(planRecovery(opened, null), opened, {
      wallMs: 1,
      whenDurable: (then) => {
        onDurable = then;
      },
      done: () => {
        done = true;
      },
    });
    sim.run(1000);
    expect(done).toBe(true);
    stale.disk.kill();
    sim.boot(stale);
    sim.run(10_000);
    expect([leader.end, other.end]).toEqual([null, null]);
  });
