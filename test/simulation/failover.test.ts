/** A dead leader is replaced without an election timeout, and a healthy one stays in office. */
import { describe, expect, test } from "bun:test";
import { PeerLinks } from "../../src/actors/links/peer-links";
import { STABLE_TERMS } from "../checker/check-names";
import {
  brokenLink,
  deafFollower,
  distantFollowers,
  flappingLink,
  killedLeader,
  resetConnections,
} from "../checker/mutants/failover";
import { replace } from "../checker/mutants/mutant";
import { playScript } from "../checker/mutants/script";
import { slowRivals } from "../checker/mutants/slow-hardware";

const cases = [
  ["a write succeeds within 100 ms after the leader is killed", killedLeader],
  ["a broken link does not depose the leader", brokenLink],
  ["a flapping link does not depose the leader", flappingLink],
  ["a reset of all its connections does not depose the leader", resetConnections],
];

describe.each([
  [3, false],
  [3, true],
  [5, true],
])("%d nodes, production links: %p", (nodes, streams) => {
  test.each(cases)("%s", (_, script) => {
    const setup = { ...script.setup, nodes, streams };
    expect(() => playScript({ ...script, setup }, "failover", {})).not.toThrow();
  });
});

test.each([3, 5])("a failover between %d sites takes one term", (nodes) => {
  const setup = { ...distantFollowers.setup, nodes };
  expect(() => playScript({ ...distantFollowers, setup }, "failover", {})).not.toThrow();
});

test.each(["1", "2"])("five voters with slow disks and links fail over, seed %s", (seed) => {
  expect(() => playScript(slowRivals, seed, {})).not.toThrow();
});

test.each([
  ["does not delay a local failover", deafFollower(1, 100)],
  ["delays a failover between sites by at most one timeout", deafFollower(80, 1400)],
])("a follower with one-way links %s", (_, script) => {
  expect(() => playScript(script, "failover", {})).not.toThrow();
});

test("detects a follower that gives up on its leader without reconnecting", () => {
  function reportUnreachable(peer) {
    this.handlers.onUnreachable(peer);
  }
  const restore = replace(PeerLinks.prototype, "redial", () => reportUnreachable);
  const script = { ...resetConnections, setup: { ...resetConnections.setup, streams: true } };
  try {
    expect(() => playScript(script, "failover", {})).toThrow(STABLE_TERMS);
  } finally {
    restore();
  }
});
