/** Callers without an account, at a node whose copy is too old to know that they need one. */
import { drainMicrotasks } from "bun:jsc";
import { expect, test } from "bun:test";
import { GuardedNode } from "../../src/service/guarded-node";
import { simulate } from "../../src/simulation";
import { ACCESS_LEVEL } from "../../src/store/kv-state";
import { NOBODY } from "../../src/types";

const TIMEOUT_MS = 3_000;
const rights = { read: [""], write: [""], cluster: "administer" };
const administrator = { ...rights, id: 1, name: "admin", proof: { kind: "certificate" } };

/** A cluster with a lease, and a follower that reaches its leader but applies nothing more. */
function withLaggard({ isEnabled }) {
  const sim = simulate({ seed: 1, nodes: 3 });
  const leader = sim.leader();
  const [follower] = sim.others(leader);
  const settled = (promise) => {
    const ends = [];
    promise.catch((error) => error).then((end) => ends.push(end));
    for (drainMicrotasks(); ends.length === 0; drainMicrotasks()) sim.run(10);
    return ends[0];
  };
  const propose = (command) =>
    settled(leader.running.actor.handle.propose({ ...command, idempotencyKey: null }, TIMEOUT_MS));
  sim.until(() => follower.running.projection.level >= ACCESS_LEVEL);
  const { lease } = propose({ op: "grant", lease: 0, ttlMs: 60_000 });
  for (const value of ["old", "new"]) sim.set("a", value).wait();
  const { handle } = follower.running.actor;
  handle.parts.applier.stop();
  propose({ op: "access", basis: 0, access: { isEnabled, lastId: 1, accounts: [administrator] } });
  return { guarded: new GuardedNode(handle, NOBODY, () => false), leader, lease, settled, sim };
}

test("a lagging node renews no lease for a caller who needs an account", () => {
  const { guarded, leader, lease, settled } = withLaggard({ isEnabled: true });
  const deadlineMs = () => leader.running.projection.leases.get(lease).deadlineMs;
  const before = deadlineMs();
  expect(settled(guarded.renewLeases([lease], { timeoutMs: TIMEOUT_MS })).code).toBe("timeout");
  expect(deadlineMs()).toBe(before);
});

test("a lagging node compacts no history for a caller who needs an account", () => {
  const { guarded, settled } = withLaggard({ isEnabled: true });
  expect(settled(guarded.compactHistory(2, TIMEOUT_MS))).toMatchObject({ reason: "forbidden" });
});

test("a lagging node passes on no change of members or leader", () => {
  const { guarded, leader, settled, sim } = withLaggard({ isEnabled: true });
  const change = { kind: "add", id: 4, peerAddress: "127.0.0.1:9084", stays: true };
  const refusal = { code: "timeout", facts: { outcome: "not_applied", retryable: true } };
  expect(settled(guarded.changeMembers(change, TIMEOUT_MS))).toMatchObject(refusal);
  expect(settled(guarded.transferLeadership(null, TIMEOUT_MS))).toMatchObject(refusal);
  expect(sim.leader().id).toBe(leader.id);
});

test("a lagging node renews and compacts where no account is needed", () => {
  const { guarded, lease, settled } = withLaggard({ isEnabled: false });
  expect(settled(guarded.renewLeases([lease], { timeoutMs: TIMEOUT_MS }))).toEqual([60_000]);
  expect(settled(guarded.compactHistory(2, TIMEOUT_MS))).toMatchObject({ kind: "compacted" });
});
