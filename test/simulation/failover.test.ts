/** A dead leader is replaced without an election timeout, and a healthy one stays in office. */
import { describe, expect, test } from "bun:test";
import { brokenLink, flappingLink, killedLeader, resetConnections } from "./mutants/failover";
import { playScript } from "./mutants/script";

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
