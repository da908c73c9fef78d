/** What clients ask of a cluster before all of its commands are in use. */
import { expect, test } from "bun:test";
import type { NodeHandle } from "../../src/actors/node-handle";
import { keyOfText } from "../../src/model/key";
import { leaseId, NO_LEASE } from "../../src/model/types";
import { type Simulation, simulate } from "../../src/simulation";
import { EarlierVersion } from "../simulation/earlier-version";

const key = keyOfText("a");
const value = { kind: "text", text: "1" } as const;
const put = { op: "put", key, value, lease: NO_LEASE, wantsPrevious: false } as const;
const txn = { compares: [], success: [put], failure: [] };
const grant = { op: "grant", idempotencyKey: null, lease: leaseId(7), ttlMs: 60_000 } as const;
const watched = { spans: [{ key, end: null }], from: null, wantsPrevious: false };

const timeoutMs = 5_000;

/** A transaction, a lease and a watch; how each ends. */
const askAll = (sim: Simulation) =>
  ask(sim, (handle) => [
    handle.transact(txn, { idempotencyKey: null, timeoutMs }),
    handle.changeLease(grant, timeoutMs),
    handle.watch(watched, timeoutMs, () => true),
  ]);

/** How each request to a node that does not lead ends. */
async function ask(
  sim: Simulation,
  begin: (handle: NodeHandle) => readonly Promise<unknown>[],
): Promise<readonly unknown[]> {
  const handle = sim.node(2).running?.actor.handle;
  if (handle === undefined) throw new Error("the node does not run");
  const ends = Promise.allSettled(begin(handle));
  const look = () => new Promise<null>((resolve) => setTimeout(resolve, 0, null));
  while ((await Promise.race([ends, look()])) === null) sim.run(10);
  return (await ends).map((end) => (end.status === "fulfilled" ? end.value : end.reason));
}

test("a new cluster does them as soon as it can", async () => {
  const sim = simulate({ seed: "new", nodes: 3 });
  expect(await askAll(sim)).toMatchObject([
    { result: { kind: "txn", changes: 1 } },
    { kind: "granted", lease: 7 },
    { cancel: expect.any(Function) },
  ]);
});

test("a cluster with a member of an earlier version names it at once", async () => {
  const sim = simulate({ seed: "old", nodes: 3, ...new EarlierVersion(1).recipe({}) });
  sim.set("a", "1").wait();
  const startedAtMs = sim.nowMs;
  const detail = "this needs a later version of Balsa on node 1";
  const refusal = { code: "not_enabled", facts: { detail, outcome: "not_applied" } };
  expect(await askAll(sim)).toMatchObject([refusal, refusal, refusal]);
  expect(sim.nowMs - startedAtMs).toBeLessThan(200);
});
