/** The slow cases of `leadership.test.ts`. */

import { describe, expect, test } from "bun:test";
import { planMemory } from "../../src/program/config/memory-plan";
import { MEGABIT } from "../checker/conditions";
import { unequalLinks } from "../checker/mutants/lasting-faults";
import { playScript } from "../checker/mutants/script";
import { start, termOf } from "./leadership-setup";

describe("a leader whose links are slow", () => {
  function slowDown(bytesPerMs, options = {}) {
    const { followers, kit, leader } = start({ streams: true, storeLimits: {}, ...options });
    kit.cluster.network.speedOf = (...hosts) =>
      hosts.includes(leader.host) ? { bytesPerMs, latencyMs: 0 } : null;
    return { followers, kit, leader };
  }

  function send(kit, on, { count, bytes }) {
    for (let at = 0; at < count; at++) {
      kit.set(`key/${at}`, "x".repeat(bytes), { on });
      kit.run(10);
    }
  }

  test.each([
    [1, 1_000_000],
    [300, 1000],
  ])("is replaced at 100 kbit/s, with %i values of %i bytes to send", (count, bytes) => {
    const { followers, kit, leader } = slowDown(MEGABIT / 10);
    send(kit, leader, { count, bytes });
    const read = kit.get("key", { on: followers[0], timeoutMs: 8000 });
    // The old leader can still answer the read, over a link that has just reopened.
    kit.until(() => followers.includes(kit.cluster.leader()), 8000);
    read.wait();
    expect(kit.leader()).not.toBe(leader);
  });

  test("is replaced at 100 kbit/s with the full window of a node that has little memory", () => {
    const { limits } = planMemory(128 * 1024 * 1024, null);
    const { kit, leader } = slowDown(MEGABIT / 10, { limits });
    send(kit, leader, { count: 300, bytes: Math.ceil(limits.window.bytesMax / 200) });
    // The limit is 13 s, of which `send` used 3 s.
    kit.run(10_000);
    expect(kit.others(leader).includes(kit.cluster.leader())).toBe(true);
  });

  test.each(["2", "4"])("is replaced at 100 and 180 kbit/s with mixed values, seed %s", (seed) => {
    expect(() => playScript(unequalLinks, seed, {})).not.toThrow();
  });

  test.each([
    [1, 300_000],
    [300, 1000],
  ])("stays at 250 kbit/s, with %i values of %i bytes to send", (count, bytes) => {
    const { kit, leader } = slowDown(MEGABIT / 4);
    const term = termOf(leader);
    send(kit, leader, { count, bytes });
    kit.set("key", "last", { on: leader, timeoutMs: 15_000 }).wait();
    expect(termOf(leader)).toBe(term);
  });
});
