/** A follower that needs entries that were truncated receives the leader's snapshot. */
import { expect, test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { sameContents, writeBulk } from "../harness/bulk";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { type DiskCall, killingAt, lastDiskOperations } from "../harness/failpoints";
import { foundedWith } from "../harness/founding-data";
import { installsOf, leaveBehind } from "../harness/left-behind";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import type { NodeProcess } from "../harness/node-process";
import { sized } from "../harness/size";
import { withSlowHardware } from "../harness/slow-hardware";
import { BUSY_MACHINE_FLAGS, isTimed } from "../harness/timing";

async function aFollower(cluster: Cluster): Promise<NodeProcess> {
  const [follower] = cluster.others(await cluster.leader());
  if (!follower) throw new Error("a cluster of one");
  return follower;
}

test("a lagging node catches up under load with one snapshot", () =>
  withCluster({ flags: ["--snapshot-entries", "2000", ...BUSY_MACHINE_FLAGS] }, async (cluster) => {
    const follower = await aFollower(cluster);
    await follower.kill();
    await writeBulk(cluster, { writes: sized(10_000, 100_000), keys: 1_000, valueBytes: 256 });
    const history = await underLoad(
      cluster,
      async () => {
        const startMs = performance.now();
        follower.start();
        await cluster.catchesUp(follower);
        console.log(`back within ${Math.round(performance.now() - startMs)} ms`);
      },
      { clients: 16 },
    );
    // On a busy machine, the log can be truncated again during the install.
    expect(installsOf(follower)).toBeGreaterThan(0);
    if (isTimed) expect(installsOf(follower)).toBe(1);
    await cluster.caughtUp();
    await sameContents(cluster);
    expectLinearizable(history);
  }));

test("a node converges after repeated kills during a long snapshot install", () =>
  withSlowHardware(
    foundedWith({ keys: sized(100_000, 1_000_000), valueBytes: 100 }, BUSY_MACHINE_FLAGS),
    async (cluster, setHardware) => {
      const follower = await aFollower(cluster);
      await leaveBehind(cluster, follower);
      const { term } = await cluster.status(await cluster.leader());
      // The transfer must last long enough for its progress to be seen.
      setHardware({ megabitsPerSecond: sized(16, 160) });
      for (const part of [0, 0.3, 0.6]) {
        follower.start();
        await eventually(`${part} of the snapshot`, EVENT_MS_MAX, async () => {
          const { installing } = await cluster.self(follower);
          if (!installing) return null;
          return installing.received_bytes > part * installing.total_bytes ? true : null;
        });
        await follower.kill();
      }
      expect(installsOf(follower)).toBe(0);
      setHardware({});
      follower.start();
      await cluster.catchesUp(follower, 60_000);
      expect(installsOf(follower)).toBe(1);
      expect((await cluster.self(follower)).installing).toBeUndefined();
      await cluster.caughtUp();
      await sameContents(cluster);
      if (isTimed) expect((await cluster.status(follower)).term).toBe(term);
    },
  ));

/** The stages in which the node must be killed, each with the sequence of calls that reaches it. */
const STAGES: readonly (readonly [stage: string, call: DiskCall, firstNth: number])[] = [
  ["pwrite64 incoming snapshot", "pwrite64", 4],
  ["rename incoming snapshot", "rename", 1],
  ["fsync directory, after rename incoming snapshot", "fsync", 1],
  ["unlink snapshot", "unlink", 1],
  ["fsync directory, after rename log", "fsync", 1],
  ["unlink log", "unlink", 1],
  ["fsync directory, after unlink log", "fsync", 1],
];
const TRIES_MAX = 20;

test.skipIf(!hasPrograms({ strace: "strace" }))(
  "a node converges after a kill at each install step",
  () =>
    withCluster(
      { flags: ["--snapshot-entries", "100000", ...BUSY_MACHINE_FLAGS] },
      async (cluster) => {
        const follower = await aFollower(cluster);
        await writeBulk(cluster, { writes: 200, keys: 200, valueBytes: 5_000 });
        const seen = new Set<string>();
        const killAt = async (call: DiskCall, nth: number) => {
          await leaveBehind(cluster, follower);
          const tracePath = `${cluster.folder}/${call}-${nth}.strace`;
          follower.start(killingAt(call, nth, tracePath));
          await eventually(`the end at ${call} ${nth}`, EVENT_MS_MAX, () =>
            follower.isRunning ? null : true,
          );
          const { before, last } = lastDiskOperations(tracePath);
          seen.add(last).add(`${last}, after ${before}`);
          follower.start();
          await cluster.catchesUp(follower);
        };
        const history = await underLoad(
          cluster,
          async () => {
            for (const [stage, call, firstNth] of STAGES) {
              for (let tries = 0; tries < TRIES_MAX && !seen.has(stage); tries++) {
                await killAt(call, firstNth + tries);
              }
              expect([...seen]).toContain(stage);
            }
          },
          { clients: 6, thinkTimeMs: 20 },
        );
        console.log([...seen].sort().join("\n"));
        expect(installsOf(follower)).toBeGreaterThan(0);
        await cluster.caughtUp();
        await sameContents(cluster);
        expectLinearizable(history);
      },
    ),
  // It restarts the node dozens of times.
  3 * TEST_MS_MAX,
);
