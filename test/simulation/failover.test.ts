/** A dead leader is replaced without an election timeout, and a healthy one stays in office. */
import { describe, expect, test } from "bun:test";
import { PeerLinks } from "../../src/actors/links/peer-links";
import { STABLE_TERMS } from "../checker/check-names";
import {
  brokenLink,
  flappingLink,
  killedLeader,
  resetConnections,
} from "../checker/mutants/failover";
import { replace } from "../checker/mutants/mutant";
import { playScript } from "../checker/mutants/script";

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
