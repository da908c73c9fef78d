/** The cluster stays available when the leader's disk fills up and the others have space. */

import { expect, test } from "bun:test";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { inspect } from "../support/inspect";
import {
  contextOf,
  empty,
  fill,
  HUGE,
  NOTICED_MS,
  SMALL,
  setUntilFull,
  three,
} from "./full-leader-setup";

test("no write is rejected if the disk fills right after a quorum check", () => {
  const { sim, leader } = three(1);
  sim.until(() => contextOf(leader).leadership?.responded.size === 0);
  fill(leader);
  sim.set("huge", HUGE, { on: leader });
  sim.run(5);
  expect(leader.running?.log.isFull).toBe(true);
  sim.set("after", "1", { on: leader }).wait();
  expect(sim.leader().id).not.toBe(leader.id);
});

test("with two of three disks full, sets fail, deletes succeed and leadership stays", () => {
  const { sim, leader, others } = three(1);
  const [other] = others;
  const { currentTerm } = contextOf(leader);
  if (!other) throw new Error("three nodes");
  fill(other);
  setUntilFull(sim, other);
  fill(leader);
  const setOnce = () => sim.set("key", SMALL).wait();
  expect(() => {
    for (let count = 0; count < 100; count++) setOnce();
  }).toThrow("short of disk space");
  sim.delete("key").wait();
  sim.run(5000);
  expect(setOnce).toThrow("short of disk space");
  expect([sim.leader().id, contextOf(leader).currentTerm]).toEqual([leader.id, currentTerm]);
});

test("deletes succeed with a completely full leader if the others can store them", () => {
  const { sim, leader, others } = three(1);
  const [other] = others;
  if (!other) throw new Error("three nodes");
  for (const node of [other, leader]) {
    fill(node);
    setUntilFull(sim, node);
    fill(node);
  }
  // Too little for a reserve.
  other.disk.capacityBytes += 1900;
  const remove = () => sim.delete("key").wait();
  for (let count = 0; !leader.running?.log.isFull; count++) {
    expect(count).toBeLessThan(100);
    remove();
  }
  for (let count = 0; count < 5; count++) remove();
  expect(contextOf(leader).commitIndex).toBeGreaterThan(leader.running?.log.durableIndex ?? 0);
  expect(() => sim.set("key", SMALL, { on: leader }).wait()).toThrow("full");
  empty(leader);
  sim.run(NOTICED_MS);
  sim.until(() => sim.isAgreed && leader.running?.log.isFull === false);
});

test("the transfer moves on to the other follower if the first is unresponsive", () => {
  const { sim, leader } = three(1, { nodes: 5 });
  fill(leader);
  // The first transfer target does not receive the request.
  sim.cluster.observe({
    onChanged(node, { leadership }) {
      const to = leadership?.transferTo;
      if (node === leader && to && !paused) {
        paused = sim.node(to);
        sim.cluster.clock.schedule(0, () => sim.pause(to));
      }
    },
  });
  let paused: SimulatedNode | null = null;
  setUntilFull(sim, leader);
  sim.until(() => sim.leader().id !== leader.id, 20_000);
  expect(paused).not.toBeNull();
  expect(sim.leader()).not.toBe(paused);
});

test("a full node with the only up-to-date log leads until another catches up", () => {
  const { sim, leader, others } = three(1);
  const [behind, ahead] = others;
  if (!behind || !ahead) throw new Error("three nodes");
  fill(ahead);
  sim.isolate(behind);
  setUntilFull(sim, ahead);
  sim.kill(leader);
  sim.heal();
  sim.until(() => inspect(ahead)?.raft.role === "Leader");
  sim.delete("key", { on: behind }).wait();
  sim.boot(leader);
  sim.until(() => sim.leader().id !== ahead.id);
  sim.set("key", "2", { on: ahead }).wait();
});

test("a node detects a full disk at startup", () => {
  const { sim, leader, others } = three(1);
  const [full = leader] = others;
  fill(full);
  setUntilFull(sim, full);
  sim.kill(full);
  sim.boot(full);
  expect(contextOf(full).fullDisks).toEqual(new Set([full.id]));
  empty(full);
  sim.run(NOTICED_MS);
  expect(contextOf(full).fullDisks).toEqual(new Set());
});
