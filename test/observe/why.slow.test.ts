/** The slow cases of `why.test.ts`. */

import { drainMicrotasks } from "bun:jsc";
import { expect, test } from "bun:test";
import { BackupStore } from "../checker/environment/backup-store";
import { settled } from "./why-setup";

test("why explains that a node cut off from the leader gets no votes", () => {
  const { cluster, pickFollower, leader, one, other, sim } = settled();
  sim.cut(leader, one);
  sim.cut(one, leader);
  sim.run(8000);
  const link = `node ${one.id} unreachable for 8 s: no connection within 4 s`;
  expect(pickFollower(leader, one)).toMatchObject({ ok: false, code: "link_down", says: link });
  expect(cluster.why(leader)).toMatchObject({ summary: link, writes: { code: "flowing" } });
  expect(cluster.why(other).ok).toBe(true);
  const [first, second] = cluster.why(one).summary.split("; node ").slice(1);
  const sides = [first, second].sort((a) => (a?.startsWith(`${leader.id}`) ? -1 : 1));
  expect(cluster.why(one).summary).toStartWith("no leader: 2 voters needed, 1 reachable; ");
  expect(sides[0]).toBe(`${leader.id} unreachable for 8 s: no connection within 4 s`);
  expect(sides[1]).toMatch(
    new RegExp(`^${other.id} silent for .*: its connection is open, so its process is stopped`),
  );
});

test("why says when the last backup was stored, also while backups fail", () => {
  const { factOf, leader, sim } = settled();
  expect(factOf(leader, "backups/last").says).toContain("no backups are scheduled");
  sim.cluster.runMicrotasks = drainMicrotasks;
  const store = new BackupStore(sim.cluster, { intervalMs: 5000, keep: 2, keepDays: 0 });
  store.fault = () => "fail";
  for (const node of sim.nodes) sim.kill(node);
  for (const node of sim.nodes) sim.boot(node);
  const next = sim.leader();
  const last = (node = next) => factOf(node, "backups/last");
  sim.run(1000);
  expect(last()?.says).toContain("no stored one has been found");
  store.fault = () => null;
  sim.run(60_000);
  const [{ revision, wallMs }] = store.backups;
  expect(last()).toMatchObject({ ok: true, numbers: { revision, stored_ms: wallMs } });
  expect(last()?.says).toMatch(
    /^the last backup was stored 5\d s ago .*; nothing has changed since$/,
  );
  const [follower] = sim.others(next);
  expect(last(follower)).toEqual(last());
  store.fault = () => "fail";
  sim.set("key", "changed").wait();
  sim.run(10_000);
  expect(last(follower)).toEqual(last());
  expect(factOf(next, "backups")?.ok).toBe(false);
  expect(last()?.says).toMatch(/stored 6\d s ago .*, at revision \d+$/);
});
