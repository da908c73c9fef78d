/** What a cluster does while one entry is applied over many turns. */
import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { spanOfPrefix } from "../../../src/model/txn";
import { NO_ACCOUNT } from "../../../src/model/types";
import { simulate } from "../../../src/simulation";

const limits = { ...defaultLimits, applySliceUnits: 2, applyPauseMs: 10 };
const value = { kind: "text", text: "" };
const put = (key, lease = 0) => ({ op: "put", key, value, lease, wantsPrevious: false });
const txn = (success) => ({
  kind: "txn",
  command: { op: "txn", idempotencyKey: null, compares: [], success, failure: [] },
});
const read = (span, consistency = "linearizable") => ({ kind: "range", ...span, consistency });
const one = (key) => ({ key, end: null });
const DELETE = txn([{ op: "delete", ...spanOfPrefix("d/"), wantsPrevious: false }]);
const REVOKE = {
  kind: "revoke",
  command: { op: "revoke", idempotencyKey: null, leases: [7], isExpiry: false },
};

/** Starts to remove 100 keys of lease 7, which takes every node at least half a second. */
function removing(request, limitsOf = () => ({})) {
  const sim = simulate({ seed: "unfinished", nodes: 3, limits, limitsOf });
  const leader = sim.leader();
  const send = (node, sent) => {
    const call = { result: undefined };
    node.running.actor.handle.execute(sent, { account: NO_ACCOUNT, timeoutMs: 9000 }, (result) => {
      call.result = result;
    });
    return call;
  };
  const wait = (call) => {
    sim.until(() => call.result !== undefined);
    return call.result;
  };
  const grant = { op: "grant", idempotencyKey: null, lease: 7, ttlMs: 60_000 };
  wait(send(leader, { kind: "grant", command: grant }));
  const puts = Array.from({ length: 100 }, (_, at) => put(`d/${at}`, 7));
  const { revision } = wait(send(leader, txn([...puts, put("other")])));
  const removal = send(leader, request);
  const laterWrite = send(leader, txn([put("later")]));
  const isUnfinished = () =>
    sim.nodes.every(({ running }) => running.projection.hasUnfinishedEntry);
  sim.until(isUnfinished);
  return { sim, leader, send, wait, revision, removal, laterWrite, isUnfinished };
}

test.each([
  ["a prefix delete", DELETE],
  ["a revocation", REVOKE],
])("only linearizable reads of other keys overtake %s", (_, request) => {
  const { isUnfinished, laterWrite, removal, revision, send, sim, wait } = removing(request);
  const affected = sim.nodes.map((node) => send(node, read(one("d/99"))));
  for (const node of sim.nodes) {
    const other = wait(send(node, read(one("other"))));
    expect(other).toMatchObject({ items: [{ key: "other" }], revision: revision + 1 });
    const stale = wait(send(node, read(spanOfPrefix("d/"), "stale")));
    expect([stale.items.length, stale.revision]).toEqual([100, revision]);
  }
  expect(isUnfinished()).toBe(true);
  for (const call of affected) expect(wait(call).items).toHaveLength(0);
  expect(wait(removal)).toMatchObject({ changes: 100, revision: revision + 1 });
  expect(wait(laterWrite)).toMatchObject({ revision: revision + 2 });
});

test("hashes, backups, snapshots and reads of leases see whole entries", () => {
  const { leader, revision, send, sim, wait } = removing(DELETE);
  sim.run(100);
  const lease = { kind: "lease", lease: 7, keysMax: 100, consistency: "stale" };
  const [hash, backup, snapshot, status] = [
    { kind: "hash" },
    { kind: "backup" },
    { kind: "snapshot" },
    lease,
  ].map((request) => send(leader, request));
  expect(wait(status).lease.keyCount).toBe(0);
  expect(wait(hash)).toBeString();
  expect(wait(backup).revision).toBe(revision + 1);
  backup.result.release();
  expect(wait(snapshot).lastIndex).toBeGreaterThanOrEqual(backup.result.lastIndex);
  sim.kill(leader);
  sim.boot(leader);
  sim.until(() => sim.isAgreed);
  expect(leader.running.projection.size).toBe(2);
});

test("a node that crashes within an entry applies it again from the start", () => {
  const { leader, removal, sim, wait } = removing(DELETE);
  const [follower] = sim.others(leader);
  sim.run(100);
  sim.kill(follower);
  sim.boot(follower);
  wait(removal);
  sim.until(() => sim.isAgreed);
  expect(follower.running.projection.size).toBe(2);
});

test("a read at an earlier revision waits, because etcd's header has the current one", () => {
  const { leader, revision, send, wait } = removing(DELETE);
  expect(wait(send(leader, read(one("other")))).revision).toBe(revision + 1);
  expect(wait(send(leader, { ...read(one("other")), revision })).items).toHaveLength(1);
  expect(leader.running.projection.revision).toBeGreaterThan(revision);
});

test.each([
  ["beside", Number.POSITIVE_INFINITY],
  ["in place of", 1],
])("a snapshot is loaded %s a state with an unfinished entry", (_, installBytesMax) => {
  const limitsOf = ({ id }) => ({ installBytesMax, applyPauseMs: id === 3 ? 500 : 10 });
  const { laterWrite, leader, send, sim, wait } = removing(DELETE, limitsOf);
  const slow = sim.node(3);
  const ownSnapshot = send(slow, { kind: "snapshot" });
  sim.isolate(slow);
  wait(laterWrite);
  for (const key of ["a", "b", "c"]) {
    wait(send(leader, txn([put(key)])));
    for (const node of sim.others(slow)) wait(send(node, { kind: "snapshot" }));
    sim.run(500);
  }
  expect(slow.running.projection.hasUnfinishedEntry).toBe(true);
  sim.heal();
  sim.until(() => sim.isAgreed, 3000);
  expect(wait(ownSnapshot).lastIndex).toBeGreaterThan(laterWrite.result.index);
  wait(send(sim.leader(), txn([put("d")])));
  sim.losePower(slow);
  sim.boot(slow);
  sim.until(() => sim.isAgreed);
  expect(slow.running.projection.size).toBe(6);
});
