/**
 * A node with a full disk rejects sets, accepts deletes, and recovers when space is freed (promise
 * 5).
 */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX, realMs } from "../../support/timeouts";
import type { Cluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { mayMount, resizeDisk, withSmallDisks } from "../harness/small-disks";
import { BUSY_MACHINE_FLAGS, isTimed } from "../harness/timing";

/** The reserve of 16 MiB, and a few MiB of log. */
const SMALL_DISK = "size=28m";
const LARGE_DISK = "size=128m";
const VALUE = "x".repeat(256 * 1024);
const SETS_MAX = 100;
const flags = BUSY_MACHINE_FLAGS;
/** Maximum duration of a set during a leadership transfer. */
const SET_MS_MAX = 4_000;

/**
 * Sets keys until one is rejected. Returns the number accepted, the error and the longest duration.
 */
async function fill(cluster: Cluster) {
  // The sets go to all nodes in turn, so every node must have started.
  await cluster.caughtUp();
  let slowestMs = 0;
  for (let taken = 0; taken < SETS_MAX; taken++) {
    const startMs = performance.now();
    const reply = await cluster.withClient(cluster.inTurn(), (client) =>
      client.set(`k${taken}`, VALUE),
    );
    if (!reply.ok) return { taken, refusal: reply, slowestMs };
    slowestMs = Math.max(slowestMs, performance.now() - startMs);
  }
  return { taken: SETS_MAX, refusal: null, slowestMs };
}

test.skipIf(!mayMount)("one full follower does not stop the cluster", () =>
  withSmallDisks({ ids: [1], size: SMALL_DISK, flags }, async (cluster) => {
    const { taken } = await fill(cluster);
    expect(taken).toBe(SETS_MAX);
    await cluster.writable();
  }),
);

test.skipIf(!mayMount)("a leader with a full disk hands over and rejects no set", () =>
  withSmallDisks({ ids: [1, 2, 3], size: LARGE_DISK, flags }, async (cluster) => {
    await cluster.writable();
    const full = await cluster.leader();
    expect(resizeDisk(full, SMALL_DISK)).toBe(true);
    // Fill the disk up to the reserve first, and then completely.
    for (const _ of ["reserve", "last byte"]) {
      const { refusal, slowestMs, taken } = await fill(cluster);
      expect([taken, refusal]).toEqual([SETS_MAX, null]);
      if (isTimed) expect(slowestMs).toBeLessThan(realMs(SET_MS_MAX));
    }
    expect(full.logTail()).toMatch(/transfers leadership to node \d.*its own disk is full/);
    const successor = await cluster.leader();
    expect(successor.id).not.toBe(full.id);
    expect(await cluster.self(full)).toMatchObject({ role: "Follower", healthy: true });

    const deleted = await cluster.withClient(full, (client) => client.delete("k1"));
    expect(deleted.ok && deleted.body.deleted).toBe(true);
    expect(resizeDisk(full, LARGE_DISK)).toBe(true);
    await cluster.caughtUp();
    expect((await cluster.leader()).id).toBe(successor.id);
  }),
);

test.skipIf(!mayMount)(
  "with a quorum of full disks, sets get 507 and deletes work until space is freed",
  () =>
    withSmallDisks({ ids: [1, 2, 3], size: SMALL_DISK, flags }, async (cluster) => {
      const { taken, refusal } = await fill(cluster);
      expect(taken).toBeGreaterThan(1);
      expect(refusal).toMatchObject({ status: 507, code: "out_of_space", outcome: "not_applied" });
      expect(cluster.running).toHaveLength(3);

      for (const node of cluster.nodes) {
        const kept = await cluster.withClient(node, (client) => client.get("k0"));
        expect(kept.ok && kept.body.value).toBe(VALUE);
      }
      const deleted = await cluster.withClient(cluster.inTurn(), (client) => client.delete("k1"));
      expect(deleted.ok && deleted.body.deleted).toBe(true);

      for (const node of cluster.nodes) {
        expect(resizeDisk(node, LARGE_DISK)).toBe(true);
      }
      await eventually("sets to be taken again", EVENT_MS_MAX, async () => {
        const reply = await cluster.withClient(cluster.inTurn(), (client) =>
          client.set("after", VALUE),
        );
        return reply.ok ? true : null;
      });
      await cluster.caughtUp();
    }),
);
