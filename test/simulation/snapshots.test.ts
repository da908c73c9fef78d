/** Manual and automatic snapshots in the test kit, and their transfer to lagging nodes. */
import { describe, expect, test } from "bun:test";
import { type Simulation, simulate } from "../../src/simulation";
import { trusted } from "../../src/simulation/cluster/pending-request";

function write(sim: Simulation, count: number): void {
  for (let position = 0; position < count; position++) sim.set("key", `${position}`).wait();
}

describe("snapshots", () => {
  test("are taken on request and contain the applied state", () => {
    const sim = simulate({ seed: "snapshots", nodes: 3, snapshotEntries: 1_000_000 });
    const leader = sim.leader();
    write(sim, 3);
    const { lastIndex } = sim.takeSnapshot(leader).wait();
    expect(lastIndex).toBe(leader.witness.lastIndex);
    // The state is unchanged, so no new snapshot is taken.
    expect(sim.takeSnapshot(leader).wait().lastIndex).toBe(lastIndex);
    expect(leader.running?.snapshots.published).toHaveLength(1);
  });

  test("are taken periodically, and the log is truncated up to the previous one", () => {
    const sim = simulate({ seed: "snapshots", nodes: 3, snapshotEntries: 10 });
    for (let stretch = 0; stretch < 6; stretch++) {
      write(sim, 10);
      sim.run(25);
    }
    for (const { running } of sim.nodes) {
      const [newest, older] = running?.snapshots.published ?? [];
      expect(newest?.lastIndex ?? 0).toBeGreaterThan(25);
      expect(running?.log.baseIndex).toBe(older?.lastIndex);
    }
  });

  test("catch up a node that lacks truncated entries", () => {
    const sim = simulate({ seed: "snapshots", nodes: 3, snapshotEntries: 10 });
    const [laggard] = sim.others(sim.leader());
    if (laggard === undefined) throw new Error("three nodes");
    sim.kill(laggard);
    write(sim, 40);
    sim.boot(laggard);
    sim.until(() => sim.isAgreed);
    expect(sim.textAt(laggard, "key")).toBe("39");
    expect(laggard.running?.log.baseIndex).toBeGreaterThan(10);
  });

  test("leave a restarted node with the results of later entries only", () => {
    const sim = simulate({ seed: "snapshots", nodes: 1, snapshotEntries: 1_000_000 });
    const only = sim.leader();
    write(sim, 1);
    const { lastIndex } = sim.takeSnapshot(only).wait();
    sim.delete("absent").wait();
    write(sim, 1);
    sim.losePower(only);
    sim.boot(only);
    expect(sim.get("key").wait()).not.toBeNull();
    const pages = [];
    const request = { kind: "log", from: lastIndex, limit: 3 } as const;
    only.running?.actor.handle.execute(request, trusted(0), (page) => pages.push(page));
    expect(pages[0].items.map(({ outcome }) => outcome)).toEqual([
      null,
      "key_not_found",
      "effective",
    ]);
  });

  test("are restored when a node restarts", () => {
    const sim = simulate({ seed: "snapshots", nodes: 1, snapshotEntries: 10 });
    const only = sim.leader();
    write(sim, 25);
    sim.run(100);
    sim.losePower(only);
    sim.boot(only);
    expect(only.running?.recovered.snapshot?.info.lastIndex).toBeGreaterThan(15);
    expect(sim.get("key").wait()?.value).toEqual({ kind: "text", text: "24" });
  });
});
