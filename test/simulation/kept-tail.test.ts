/**
 * A follower keeps the entries after a snapshot if its log contains the snapshot's last entry (Raft
 * figure 13, step 6). Random runs rarely reach this: the snapshot must finish while a new leader
 * with a stale commit index sends the same entries.
 */
import { expect, test } from "bun:test";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { checkLiveness } from "../checker/liveness/liveness";
import { installs } from "../checker/marks";
import { compact } from "../checker/mutants/lagging";
import { playScript } from "../checker/mutants/script";
import { inspect } from "../support/inspect";

/** Long enough for an election, and for what the next leader sends. Units: ms. */
const SNAPSHOT_SYNC_MS = 600;
const LOG_SYNC_MS = 3000;

/** Keeps votes fast, but slows snapshot syncs and, even more, log syncs. */
function slowDown(node: SimulatedNode): void {
  let file = "";
  node.diskFault = ({ name }) => {
    file = name;
    return null;
  };
  node.disk.syncDelayMs = () => {
    if (file.startsWith("log-")) return LOG_SYNC_MS;
    return file.startsWith("snapshot-") ? SNAPSHOT_SYNC_MS : 0;
  };
}

test("a follower keeps the log entries after an installed snapshot", () => {
  const kept: number[] = [];
  const play: Parameters<typeof playScript>[0]["play"] = ({ kit, run }) => {
    const old = kit.leader();
    kit.run(1000);
    const [follower, next] = kit.others(old);
    if (follower === undefined || next === undefined) throw new Error("three nodes");
    run.cluster.observe({
      onChanged(node, after, before) {
        if (node !== follower || !installs(node, after, before)) return;
        kept.push(after.log.lastIndex - (after.snapshot?.lastIndex ?? 0));
      },
    });
    kit.isolate(follower);
    // Wait, because the leader retains entries for recently active followers.
    kit.run(1000);
    compact(kit, old);
    const lastIndex = next.running.log.lastIndex;
    const written = kit.set("key", "held by two", { on: old });
    // The link is cut before the commit notification can cross it.
    kit.until(() => next.running.log.lastIndex > lastIndex);
    kit.cut(old, next);
    written.wait();
    kit.takeSnapshot(old).wait();

    // The next leader has all entries, but has not learned that they are committed.
    kit.heal();
    kit.cut(old, next);
    slowDown(follower);
    kit.until(() => inspect(follower)?.context.receiving !== null);
    kit.run(50);
    kit.kill(old);
    kit.heal();
    expect(kit.leader()).toBe(next);
    kit.run(LOG_SYNC_MS);
    follower.diskFault = () => null;
    run.useOwnDisk(follower);
    checkLiveness(run);
  };
  playScript({ seedsMax: 1, play }, "kept tail", {});
  expect(kept).toEqual([1]);
});
