/** Requests that arrive before a cluster has raised its command level. */
import { expect, test } from "bun:test";
import { textToKey } from "../../src/model/key";
import { LEVEL_MAX } from "../../src/model/levels";
import { leaseId, NO_LEASE } from "../../src/model/types";
import { type Simulation, simulate } from "../../src/simulation";
import { EarlierVersion } from "../checker/environment/earlier-version";
import { awaited, executed, handleOf, promised } from "../support/awaited";

const key = textToKey("a");
const value = { kind: "text", text: "1" } as const;
const put = { op: "put", key, value, lease: NO_LEASE, wantsPrevious: false } as const;
const txn = { compares: [], success: [put], failure: [] };
const grant = { op: "grant", idempotencyKey: null, lease: leaseId(7), ttlMs: 60_000 } as const;
const watched = { spans: [{ key, end: null }], from: null, wantsPrevious: false };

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
  expect(await requestFromAll(sim)).toMatchObject([
    { kind: "txn", changes: 1 },
    { kind: "granted", lease: 7 },
    { cancel: expect.any(Function) },
  ]);
});

test("a cluster with an outdated member rejects such requests and names the member", async () => {
  const sim = simulate({ seed: "old", nodes: 3, ...new EarlierVersion(1).recipe({}) });
  sim.set("a", "1").wait();
  const startedAtMs = sim.nowMs;
  const detail = "this feature needs a newer version of Balsa on node 1";
  const refusal = { code: "not_enabled", facts: { detail, outcome: "not_applied" } };
  expect(await requestFromAll(sim)).toMatchObject([refusal, refusal, refusal]);
  expect(sim.nowMs - startedAtMs).toBeLessThan(200);
});

test.each([
  ["an empty cluster raises its level without", false, LEVEL_MAX],
  ["a cluster with a key holds its level for", true, 0],
])("%s an old member that is down", (_, hasKey, level) => {
  const earlier = new EarlierVersion(3);
  const sim = simulate({ seed: "absent", nodes: 3, ...earlier.recipe({}) });
  sim.leader();
  if (hasKey) sim.set("first", "1").wait();
  for (const id of [1, 2, 3]) sim.kill(id);
  const upgrade = (id: number) => {
    earlier.upgrade(sim.node(id));
    sim.boot(id);
  };
  upgrade(1);
  upgrade(2);
  sim.set("a", "1").wait();
  sim.run(3000);
  expect(sim.leader().running?.projection.level).toBe(level);

  upgrade(3);
  sim.run(5000);
  const { level: finalLevel, stateHash } = sim.leader().running?.projection ?? {};
  expect(finalLevel).toBe(LEVEL_MAX);
  expect(sim.node(3).running?.projection.stateHash).toBe(stateHash);
});
