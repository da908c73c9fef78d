/** The time that a key or a lease has lived counts, even if an idle cluster restarts. */
import { describe, expect, test } from "bun:test";
import { NO_LEASE } from "../../src/model/types";
import { trusted } from "../../src/simulation/cluster/pending-request";
import { simulate } from "../../src/simulation/cluster/simulation";
import { inspect } from "../support/inspect";

const TTL_MS = 8000;
const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };
const value = { kind: "text", text: "secret" };
const put = { op: "put", key: "key", value, lease: NO_LEASE, wantsPrevious: false, ttl: TTL_MS };

const KINDS = {
  key: {
    command: { op: "txn", idempotencyKey: null, compares: [], success: [put], failure: [] },
    exists: (projection) => projection.size > 0,
  },
  lease: {
    command: { op: "grant", idempotencyKey: null, lease: NO_LEASE, ttlMs: TTL_MS },
    exists: (projection) => projection.leases.size > 0,
  },
};

function start(nodes, command) {
  const kit = simulate({ seed: 1, nodes, timing });
  kit.leader();
  kit.run(2000);
  const { proposals } = inspect(kit.leader());
  if (command) kit.cluster.act(() => proposals.propose(command, trusted(1000), () => {}));
  return kit;
}

/** Stops nodes at once, so that no transfer of leadership can complete. */
function stopAll(kit, nodes = kit.nodes) {
  for (const { process, running } of nodes) {
    process.run(() => {
      running.actor.handOver().catch(() => {});
      running.actor.stop().catch(() => {});
    });
  }
  kit.run(50);
  for (const node of nodes) kit.losePower(node);
}

function stopLeaderLast(kit) {
  const leader = kit.leader();
  for (const follower of kit.others(leader)) {
    kit.kill(follower);
    kit.run(50);
  }
  stopAll(kit, [leader]);
}

const crashAll = (kit) => kit.nodes.map((node) => kit.losePower(node));

/** Restarts the cluster until the item expires, and returns its lifetime under a leader. */
function measureLifetime({ command, exists }, { nodes, stop, uptimeMs }) {
  const kit = start(nodes, command);
  let livedMs = 0;
  while (livedMs < 4 * TTL_MS) {
    for (let upMs = 0; upMs < uptimeMs; upMs += 100) {
      kit.run(100);
      livedMs += 100;
      if (!exists(kit.leader().running.projection)) return livedMs;
    }
    stop(kit);
    kit.run(60_000);
    for (const node of kit.nodes) kit.boot(node);
    kit.leader();
  }
  return Number.POSITIVE_INFINITY;
}

describe.each(Object.keys(KINDS))("a %s", (kind) => {
  test("expires on time across clean restarts of one node", () => {
    const livedMs = measureLifetime(KINDS[kind], { nodes: 1, stop: stopAll, uptimeMs: 1500 });
    expect(livedMs).toBeGreaterThanOrEqual(TTL_MS);
    expect(livedMs).toBeLessThanOrEqual(TTL_MS + 600);
  });

  test("expires on time if three nodes stop in turn, and the leader is the last", () => {
    const restarts = { nodes: 3, stop: stopLeaderLast, uptimeMs: 1500 };
    // The leader's clock also runs during the five stops, for 150 ms each.
    expect(measureLifetime(KINDS[kind], restarts)).toBeWithin(TTL_MS - 750, TTL_MS + 600);
  });

  test.each([
    ["clean restarts", 3, stopAll],
    ["crashes", 1, crashAll],
    ["crashes", 3, crashAll],
  ])("loses at most 3 s at each of the %s of %d nodes", (_, nodes, stop) => {
    const livedMs = measureLifetime(KINDS[kind], { nodes, stop, uptimeMs: 7000 });
    expect(livedMs).toBeGreaterThanOrEqual(TTL_MS);
    expect(livedMs).toBeLessThanOrEqual(TTL_MS + 3600);
  });
});

test("an idle cluster appends nothing unless something can expire", () => {
  const kit = start(1, null);
  const { running } = kit.leader();
  const { lastIndex } = running.log;
  kit.run(10_000);
  stopAll(kit);
  expect(running.log.lastIndex).toBe(lastIndex);
});

test("a node whose disk is full does not spend its reserve on the time", () => {
  const kit = start(1, KINDS.lease.command);
  const leader = kit.leader();
  kit.run(100);
  inspect(leader).raft.step({ type: "disk.filled", node: leader.id });
  const { lastIndex } = leader.running.log;
  kit.run(5000);
  expect(leader.running.log.lastIndex).toBe(lastIndex);
});
