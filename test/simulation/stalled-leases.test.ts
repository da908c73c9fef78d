/** A stall keeps renewals from committing, so it must not count against any TTL. */
import { expect, test } from "bun:test";
import { NO_LEASE } from "../../src/model/types";
import { trusted } from "../../src/simulation/cluster/pending-request";
import { simulate } from "../../src/simulation/cluster/simulation";
import { loseEntries } from "../checker/mutants/stalls";
import { inspect } from "../support/inspect";

const TTL_MS = 4500;
const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };

/** Each starts a fault, and returns the function that repairs it. */
const FAULTS = {
  "the leader's entries do not arrive": (leader, followers) => {
    for (const follower of followers) loseEntries(leader, follower);
    return () => {};
  },
  "all disks are full": (leader, followers) => {
    const disks = [leader, ...followers].map(({ disk }) => disk);
    const { capacityBytes } = leader.disk;
    for (const disk of disks) disk.capacityBytes = disk.usedBytes;
    return () => {
      for (const disk of disks) disk.capacityBytes = capacityBytes;
    };
  },
};

test.each(Object.keys(FAULTS))("a lease that is being renewed survives while %s", (fault) => {
  const kit = simulate({ seed: 1, nodes: 3, timing });
  const leader = kit.leader();
  const followers = kit.others(leader);
  kit.run(2000);
  const propose = (node, command) =>
    kit.cluster.act(() =>
      inspect(node).proposals.propose(
        { ...command, idempotencyKey: null },
        trusted(1000),
        () => {},
      ),
    );
  const leases = () => kit.leader().running.projection.leases.all();
  propose(leader, { op: "grant", lease: NO_LEASE, ttlMs: TTL_MS });
  kit.run(100);
  const [{ id }] = leases();
  const renewFor = (ms) => {
    for (let sinceMs = 0; sinceMs < ms; sinceMs += TTL_MS / 3) {
      propose(followers[0], { op: "renew", leases: [id] });
      kit.run(TTL_MS / 3);
    }
  };

  const repair = FAULTS[fault](leader, followers);
  kit.set("other", "x".repeat(100_000), { on: leader });
  renewFor(4 * TTL_MS);
  repair();
  renewFor(2 * TTL_MS);
  expect(leases()).toHaveLength(1);

  kit.run(TTL_MS);
  expect(leases()).toHaveLength(0);
});
