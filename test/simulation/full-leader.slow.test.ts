/** The slow cases of `full-leader.test.ts`. */

import { describe, expect, test } from "bun:test";
import { inspect } from "../support/inspect";
import { contextOf, empty, fill, HUGE, NOTICED_MS, setUntilFull, three } from "./full-leader-setup";

for (const streams of [false, true])
  describe(streams ? "streams" : "messages", () => {
    test("a leader at its disk reserve transfers leadership and rejects no write", () => {
      for (let seed = 1; seed <= 3; seed++) {
        const { sim, leader } = three(seed, { streams });
        fill(leader);
        setUntilFull(sim, leader);
        for (let count = 0; count < 10; count++) {
          for (const on of sim.nodes) sim.set("after", `${count}`, { on }).wait();
        }
        expect(sim.leader().id).not.toBe(leader.id);
        sim.delete("after", { on: leader }).wait();
        const { term } = inspect(sim.leader())?.raft.roleStatus ?? {};
        sim.run(3000);
        expect(inspect(sim.leader())?.raft.roleStatus.term).toBe(term);
      }
    });

    test("a completely full leader transfers leadership and keeps tracking the leader", () => {
      for (let seed = 1; seed <= 3; seed++) {
        const { sim, leader } = three(seed, { streams });
        fill(leader);
        sim.set("huge", HUGE, { on: leader }).wait();
        expect(leader.running?.log.isFull).toBe(true);
        for (let count = 0; count < 10; count++) {
          for (const on of sim.nodes) sim.set("after", `${count}`, { on }).wait();
        }
        sim.run(3000);
        const successor = sim.leader();
        expect(successor.id).not.toBe(leader.id);
        expect(contextOf(leader).leaderId).toBe(successor.id);
        empty(leader);
        sim.run(NOTICED_MS);
        sim.until(() => sim.isAgreed);
        expect(sim.textAt(leader, "after")).toBe("9");
      }
    });
  });
