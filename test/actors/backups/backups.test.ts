/** The backup schedule, its metrics, and backups at an earlier revision. */

import { describe, expect, test } from "bun:test";
import { findFork } from "../../../src/actors/backups/backup-names";
import { RequestError } from "../../../src/model/errors";
import { textToKey } from "../../../src/model/key";
import type { Backup } from "../../../src/model/request";
import { revision } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { INTERVAL_MS, scheduled } from "./backups-setup";

const metric = ({ running }: SimulatedNode, name: string) =>
  running?.actor.handle.status.metrics().find((one) => one.name === `balsa_backup_${name}`)
    ?.samples[0]?.value;

const problemsOf = ({ running }: SimulatedNode) =>
  inspect(running?.actor ?? expect.unreachable())
    .backupMonitor.problems()
    .join();

describe("missing backups", () => {
  test("every node reports the leader's failure until a backup succeeds", () => {
    const { change, kit, store } = scheduled(3);
    store.fault = (call) => (call === "commit" ? "fail" : null);
    change("a");
    kit.run(2500);
    expect(kit.nodes.map(problemsOf)).toEqual(
      Array(3).fill("scheduled backups are failing: commit failed"),
    );
    store.fault = () => null;
    kit.run(INTERVAL_MS + 2500);
    expect(kit.nodes.map(problemsOf)).toEqual(["", "", ""]);
  });

  test("a backup fails until it is listed, and is not repeated meanwhile", () => {
    const { change, kit, revisions, store } = scheduled(3);
    change("a");
    store.listingLagMs = () => INTERVAL_MS - 1000;
    kit.set("key", "b").wait();
    kit.until(() => store.uploads.length === 3, 2 * INTERVAL_MS);
    kit.run(2500);
    for (const node of kit.nodes) expect(problemsOf(node)).toMatch(/failing: .* is not listed/);
    expect(revisions()).toEqual([2, 1, 0]);
    expect(metric(kit.leader(), "age_seconds")).toBeGreaterThan(0);
    kit.run(2 * INTERVAL_MS);
    expect([kit.nodes.map(problemsOf).join(""), store.uploads.length]).toEqual(["", 3]);
    expect(revisions()).toEqual([2, 1]);
  });

  test("a backup that is never listed is replaced, even in an idle cluster", () => {
    const { change, kit, store } = scheduled();
    store.listingLagMs = () => Number.POSITIVE_INFINITY;
    change("a");
    expect(problemsOf(kit.leader())).toContain("is not listed");
    store.listingLagMs = () => 0;
    kit.run(2 * INTERVAL_MS);
    expect([problemsOf(kit.leader()), store.uploads.length]).toEqual(["", 3]);
  });

  test("every node reports a voter without a schedule", () => {
    const { kit, store } = scheduled(3);
    store.unscheduled.add(2);
    kit.kill(2);
    kit.boot(2);
    kit.run(3000);
    for (const node of kit.nodes) expect(problemsOf(node)).toContain("is missing on node 2");
  });
});

describe("a cluster that is behind its own backup", () => {
  function behind() {
    const rig = scheduled();
    for (const text of "ab") rig.change(text);
    const ahead = rig.store.backups.map(({ name }) => name);
    rig.kit.wipe(1);
    rig.kit.boot(1);
    rig.kit.run(2000);
    return { ...rig, ahead };
  }

  test("names that backup, also after a restart, until its series is moved away", () => {
    const { ahead, kit, store } = behind();
    const expected = `has lost writes that are in its backup ${ahead[0]}`;
    expect(problemsOf(kit.leader())).toContain(expected);
    kit.kill(1);
    kit.boot(1);
    kit.run(2000);
    expect(problemsOf(kit.leader())).toContain(expected);
    for (const name of ahead) store.files.delete(name);
    kit.run(INTERVAL_MS + 500);
    expect(problemsOf(kit.leader())).toBe("");
  });

  test("stops reporting once all its retained backups are ahead", () => {
    const { change, kit } = behind();
    for (const text of "cdefg") change(text);
    expect(problemsOf(kit.leader())).toBe("");
  });
});

describe("a cloned disk", () => {
  test("does not delete the backups of the original", () => {
    const { change, kit, revisions, store } = scheduled();
    for (const text of "ab") change(text);
    store.site = "clone";
    kit.kill(1);
    kit.boot(1);
    for (const text of "cdef") change(text);
    expect(revisions()).toEqual([6, 5, 2, 1]);
    expect(problemsOf(kit.leader())).toBe("");
  });

  test("is reported by the original, which does not rely on its backups", () => {
    const { change, kit, store } = scheduled();
    change("a");
    const name = store.backups[0]?.name.replace(/-000002-.*/, "-000003-19700101T000000Z-r2-i3");
    store.files.set(`${name}-wclone.backup`, new Uint8Array());
    change("b");
    expect(store.backups[0]).toMatchObject({ revision: 2, writer: "home1" });
    expect(problemsOf(kit.leader())).toContain("probably on a cloned disk");
    store.files.delete(`${name}-wclone.backup`);
    change("c");
    expect(problemsOf(kit.leader())).toBe("");
  });

  test("that is ahead makes an idle original store one backup, which reveals the fork", () => {
    const { change, kit, store } = scheduled();
    change("a");
    const name = store.backups[0]?.name.replace(/-000002-.*/, "-000003-19700101T000000Z-r50-i60");
    store.files.set(`${name}-wclone.backup`, new Uint8Array());
    kit.run(3 * INTERVAL_MS);
    expect(store.uploads).toHaveLength(3);
    expect(findFork(store.backups)).toMatchObject({
      ahead: { writer: "clone" },
      behind: { writer: "home1", revision: 1 },
    });
  });
});

describe("the schedule", () => {
  test("takes one backup per interval and keeps the newest", () => {
    const { change, kit, revisions, store } = scheduled();
    for (let count = 0; count < 4; count++) {
      kit.set("key", "early").wait();
      kit.run(500);
    }
    expect(revisions()).toEqual([0]);
    change("a");
    change("b");
    expect(revisions()).toEqual([6, 5]);
    expect(store.load(store.backups[0]?.name ?? "").get(textToKey("key"))?.version).toBe(6);
  });

  test("takes none while nothing changes, and reports an age of 0", () => {
    const { kit, store } = scheduled(3);
    kit.run(2 * INTERVAL_MS);
    const first = kit.leader();
    kit.kill(first);
    const leader = kit.leader({ except: [first] });
    kit.run(INTERVAL_MS + 1000);
    expect(store.uploads).toHaveLength(1);
    expect(metric(leader, "age_seconds")).toBe(0);
    expect(metric(leader, "last_success_timestamp_seconds")).toBe(
      (store.backups[0]?.wallMs ?? 0) / 1000,
    );
    const [follower = leader] = kit.others(first, leader);
    expect([metric(follower, "age_seconds"), metric(follower, "failures_total")]).toEqual([
      undefined,
      0,
    ]);
    store.fault = () => "fail";
    kit.set("key", "new").wait();
    kit.run(2000);
    expect(metric(leader, "age_seconds")).toBe(2);
  });

  test("does not restart its interval when the node restarts", () => {
    const { kit, revisions } = scheduled();
    kit.set("key", "a").wait();
    const restartAndRun = () => {
      kit.kill(1);
      kit.boot(1);
      kit.run(1500);
    };
    restartAndRun();
    expect(revisions()).toEqual([0]);
    for (let count = 0; count < 3; count++) restartAndRun();
    expect(revisions()).toEqual([1, 0]);
  });

  test("counts failed uploads, deletes nothing, and recovers", () => {
    const { change, kit, revisions, store } = scheduled();
    change("a");
    store.fault = (call) => (call === "commit" ? "fail" : null);
    change("b");
    change("c");
    expect(revisions()).toEqual([1, 0]);
    expect(metric(kit.leader(), "failures_total")).toBe(2);
    expect(metric(kit.leader(), "age_seconds")).toBe(11);
    store.fault = () => null;
    kit.run(INTERVAL_MS + 500);
    expect(revisions()).toEqual([3, 1]);
    expect(store.files.size).toBe(2);
    expect(metric(kit.leader(), "age_seconds")).toBe(0);
  });

  test("never deletes the backups of a lost cluster that had the same ID", () => {
    const { change, kit, revisions } = scheduled();
    change("a");
    change("b");
    kit.wipe(1);
    kit.boot(1);
    kit.run(2000);
    for (const text of "cdef") change(text);
    expect(revisions()).toEqual([4, 3, 2, 1]);
  });

  test("discards an upload when the node stops", () => {
    const { kit, store } = scheduled();
    kit.set("key", "a").wait();
    kit.until(() => store.files.size === 2, 2 * INTERVAL_MS);
    void kit.leader().running?.actor.stop();
    kit.run(1000);
    expect(store.uploads).toHaveLength(1);
  });
});

test("a backup at an earlier revision is unaffected by later writes and compaction", () => {
  const { kit, store } = scheduled();
  for (let at = 0; at < 40; at++) kit.set(`key/${at}`, "old").wait();
  for (let at = 0; at < 40; at += 2) kit.delete(`key/${at}`).wait();
  const { actor } = kit.leader().running ?? expect.unreachable();
  let opened = undefined as Backup | RequestError | undefined;
  inspect(actor).backupSource.open(revision(40), 1000, (backup) => {
    opened = backup;
  });
  kit.until(() => opened !== undefined);
  if (opened === undefined || opened instanceof RequestError) throw opened;
  kit.set("key/1", "new").wait();
  const compact = { op: "compact", idempotencyKey: null, revision: 61 } as const;
  inspect(actor).proposals.proposeAsLeader(compact, 1000, () => {});
  kit.run(500);
  expect(kit.leader().running?.projection.compactedRevision).toBe(revision(61));
  const { chunks } = opened;
  store.files.set("past", Buffer.concat([...{ [Symbol.iterator]: () => chunks }]));
  const state = store.load("past");
  expect([state.revision, state.size]).toEqual([40, 40]);
  expect(state.get(textToKey("key/1"))?.value).toEqual({ kind: "text", text: "old" });
});
