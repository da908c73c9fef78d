/** Requests that arrive before a cluster has raised its command level. */
import { expect, test } from "bun:test";
import { textToKey } from "../../src/model/key";
import { leaseId, NO_LEASE } from "../../src/model/types";
import { type Simulation, simulate } from "../../src/simulation";
import { awaited, executed, handleOf, promised } from "../support/awaited";
import { holdLevel } from "../support/held-level";

const key = textToKey("a");
const value = { kind: "text", text: "1" } as const;
const put = { op: "put", key, value, lease: NO_LEASE, wantsPrevious: false } as const;
const txn = { compares: [], success: [put], failure: [] };
const grant = { op: "grant", idempotencyKey: null, lease: leaseId(7), ttlMs: 60_000 } as const;
const watched = { spans: [{ key, end: null }], from: null, wantsPrevious: false };
const EXECUTED = [
  { kind: "txn", changes: 1 },
  { kind: "granted", lease: 7 },
  { cancel: expect.any(Function) },
];

/** Sends a transaction, a grant and a watch to node 2. Returns the response or error of each. */
function requestFromAll(sim: Simulation) {
  const node = sim.node(2);
  const requests = [
    executed(node, { kind: "txn", command: { op: "txn", idempotencyKey: null, ...txn } }),
    executed(node, { kind: "grant", command: grant }),
    promised((done) => handleOf(node).watch(watched, 5000, () => true, done)),
  ];
  return awaited(sim, Promise.all(requests.map((request) => request.catch((error) => error))));
}

test("a new cluster executes requests as soon as it reaches their command level", async () => {
  const sim = simulate({ seed: "new", nodes: 3 });
  expect(await requestFromAll(sim)).toMatchObject(EXECUTED);
});

/** A cluster with a key at level 0. Node 2 follows, and is the only one that is not held. */
function heldCluster() {
  for (let seed = 1; ; seed++) {
    const sim = simulate({ seed, nodes: 3 });
    const hold = { isOn: true };
    holdLevel(sim.cluster, ({ id }) => hold.isOn && id !== 2);
    const leader = sim.leader();
    if (leader.id === 2) continue;
    sim.set("old", "1", { on: leader }).wait();
    sim.run(500);
    return { hold, sim };
  }
}

test("a follower of a held leader serves only reads, until the upgrade is finished", async () => {
  const { sim } = heldCluster();
  const { status } = handleOf(sim.node(2));
  const detail = "the cluster is still at level 0";
  const refusal = { code: "not_enabled", facts: { detail, outcome: "not_applied" } };
  expect(await requestFromAll(sim)).toMatchObject([refusal, refusal, refusal]);
  expect(status.notReadyReason()).toBe(detail);
  expect(sim.get("old", { on: 2 }).wait()).not.toBeNull();
  await awaited(sim, executed(sim.node(2), { kind: "finishUpgrade" }));
  expect(await requestFromAll(sim)).toMatchObject(EXECUTED);
  expect(status.notReadyReason()).toBeNull();
});

test("old data accepts requests right after the start, although a member is down", async () => {
  const { hold, sim } = heldCluster();
  for (const id of [1, 2, 3]) sim.kill(id);
  hold.isOn = false;
  for (const id of [1, 2]) sim.boot(id);
  expect(await requestFromAll(sim)).toMatchObject(EXECUTED);
  expect(sim.textAt(2, "old")).toBe("1");
});
