/** Lease expiry in a simulated cluster. */
import { describe, expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { simulate } from "../../../src/simulation";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { executed } from "../../support/awaited";
import { inspect } from "../../support/inspect";

const MINUTE_MS = 60_000;

/** A cluster with helpers for lease operations. */
function leasing(seed) {
  const sim = simulate({ seed, nodes: 3 });
  sim.leader();
  sim.until(() => sim.nodes.every(({ running }) => running.projection.level >= 2));
  /** Sends a request to a node and returns the response, which must arrive within a second. */
  const runOn = (node, begin) => {
    const ends = [];
    begin(inspect(node), (end) => ends.push(end));
    sim.until(() => ends.length > 0, 1000);
    return ends[0];
  };
  const submit = (command, node = sim.leader()) =>
    runOn(node, (parts, settle) => parts.proposals.propose(command, trusted(1000), settle));
  return {
    sim,
    /** Grants a lease with the given TTL and attaches a key. */
    hold(key, ttlMs) {
      const { lease } = submit({ op: "grant", idempotencyKey: null, lease: 0, ttlMs });
      const value = { kind: "text", text: "held" };
      const put = { op: "put", key: textToKey(key), value, lease, wantsPrevious: false };
      const txn = { op: "txn", idempotencyKey: null, compares: [], success: [put], failure: [] };
      expect(submit(txn)).toMatchObject({ kind: "txn", changes: 1 });
      return lease;
    },
    renew: (lease, node = sim.leader()) =>
      runOn(node, (parts, settle) => parts.renewals.renew([lease], { timeoutMs: 1000 }, settle))[0],
    /** Returns the milliseconds until the key is deleted. */
    lifeOf(key) {
      const startMs = sim.nowMs;
      sim.until(() => sim.textAt(sim.leader(), key) === null, 2 * MINUTE_MS);
      return sim.nowMs - startMs;
    },
  };
}

const isWithin = (ms, [least, most]) => {
  expect(ms).toBeGreaterThanOrEqual(least);
  expect(ms).toBeLessThanOrEqual(most);
};

describe("a lease expires", () => {
  test("soon after its TTL, whichever node renewed it", () => {
    const { hold, lifeOf, renew, sim } = leasing("lease ends");
    const lease = hold("a", 5000);
    sim.run(4000);
    expect(renew(lease, sim.others(sim.leader())[0])).toBe(5000);
    isWithin(lifeOf("a"), [4900, 6000]);
    expect(renew(lease)).toBe(0);
    sim.until(() => sim.isAgreed);
  });

  test("on time when the leader of an idle cluster fails", () => {
    const { hold, lifeOf, sim } = leasing("leader dies");
    hold("a", 20_000);
    sim.run(15_000);
    const old = sim.leader();
    sim.kill(old);
    sim.leader({ except: [old] });
    isWithin(lifeOf("a"), [4900, 6000]);
  });

  test("after its remaining TTL, despite a leaderless minute or a wall clock change", () => {
    const { hold, lifeOf, sim } = leasing("no leader");
    hold("a", 20_000);
    sim.run(5000);
    // A restarted node may win the election, and it knows only the time of its last entry.
    sim.set("b", "records the time").wait();
    for (const node of sim.nodes) node.wallOffsetMs = 60 * MINUTE_MS;
    const [one, ...others] = sim.nodes;
    for (const node of others) sim.kill(node);
    sim.run(MINUTE_MS);
    expect(sim.textAt(one, "a")).toBe("held");
    for (const node of others) sim.boot(node);
    isWithin(lifeOf("a"), [14_000, 16_500]);
  });
});

test("renewals share entries, and an isolated renewal is not delayed", () => {
  const { hold, renew, sim } = leasing("renewals");
  const leases = Array.from({ length: 20 }, (_, place) => hold(`key-${place}`, 9000));
  sim.run(200);
  const leader = sim.leader();
  const before = leader.witness.lastIndex;
  const startMs = sim.nowMs;
  expect(renew(leases[0])).toBe(9000);
  expect(sim.nowMs - startMs).toBeLessThan(20);
  const ends = [];
  for (const lease of leases) {
    inspect(leader).renewals.renew([lease], { timeoutMs: 1000 }, (end) => ends.push(...end));
    sim.run(2);
  }
  sim.until(() => ends.length === 20);
  expect(new Set(ends)).toEqual(new Set([9000]));
  expect(leader.witness.lastIndex - before).toBe(2);
});

test("a node that has not heard from a leader reports at most the TTL of a lease", async () => {
  const { hold, sim } = leasing("restarted alone");
  const lease = hold("a", 5000);
  const [follower] = sim.others(sim.leader());
  sim.run(500);
  sim.takeSnapshot(follower).wait();
  sim.isolate(follower);
  sim.kill(follower);
  sim.boot(follower);
  const read = executed(follower, { kind: "lease", lease, keysMax: 0, consistency: "stale" });
  sim.run(10);
  isWithin((await read).lease.expiresInMs, [4000, 5000]);
});
