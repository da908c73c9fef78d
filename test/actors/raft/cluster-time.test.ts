/** Wall clock changes and outages must not affect expiry by cluster time. */
import { describe, expect, test } from "bun:test";
import { ClusterTime } from "../../../src/actors/raft/cluster-time";
import { simulate } from "../../../src/simulation";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Remembers an idempotency key for 10 seconds or 5 newer ones, whichever is longer. */
const idempotencyLimits = { ageMsMin: 10_000, newerKeysMin: 5, evictionsPerEntryMax: 4 };

function paidOnce() {
  const sim = simulate({ seed: "clocks", nodes: 3, idempotencyLimits });
  let keys = 0;
  sim.leader();
  return {
    sim,
    pay: () => sim.set("paid", "once", { idempotencyKey: "order-17" }).wait().index,
    useKeys() {
      for (let count = 0; count < 10; count++) {
        sim.set("load", "x", { idempotencyKey: `key-${++keys}` }).wait();
      }
    },
  };
}

describe("an idempotency key", () => {
  test("is retained when the leader's wall clock jumps an hour ahead", () => {
    const { pay, sim, useKeys } = paidOnce();
    const first = pay();
    sim.leader().wallOffsetMs = HOUR_MS;
    useKeys();
    expect(pay()).toBe(first);
  });

  test("is retained when the next leader's wall clock is a day ahead", () => {
    const { pay, sim, useKeys } = paidOnce();
    const first = pay();
    const old = sim.leader();
    for (const other of sim.others(old)) other.wallOffsetMs = DAY_MS;
    sim.kill(old);
    sim.leader({ except: [old] });
    useKeys();
    expect(pay()).toBe(first);
  });

  test("is retained after an hour-long outage", () => {
    const { pay, sim, useKeys } = paidOnce();
    const first = pay();
    for (const node of sim.nodes) sim.kill(node);
    sim.run(HOUR_MS);
    for (const node of sim.nodes) sim.boot(node);
    useKeys();
    expect(pay()).toBe(first);
  });

  test("expires on time after the leader's wall clock was briefly a day ahead", () => {
    const { pay, sim, useKeys } = paidOnce();
    const leader = sim.leader();
    leader.wallOffsetMs = DAY_MS;
    const first = pay();
    leader.wallOffsetMs = 0;
    sim.run(11_000);
    useKeys();
    expect(pay()).toBeGreaterThan(first);
  });
});

describe("cluster time", () => {
  function timeOf(lastTimeMs: number) {
    const clock = { now: 1000.5, wall: 5_000_000 };
    const time = new ClusterTime(
      {
        nowMs: () => clock.now,
        wallMs: () => clock.wall,
        setTimeout: () => null,
        clearTimeout() {},
        defer() {},
      },
      100,
    );
    time.begin(2, { term: 1, timeMs: lastTimeMs });
    return { clock, time };
  }

  test("starts at the wall clock for an empty log, and otherwise at the last entry", () => {
    expect(timeOf(0).time.advance()).toBe(5_000_000);
    expect(timeOf(77).time.advance()).toBe(77);
  });

  test("resumes from the last leader's time, even if an earlier leader's was higher", () => {
    const { clock, time } = timeOf(1000);
    time.onLeaderTime(9000, 3);
    time.onLeaderTime(3000, 4);
    // A follower does not advance the time.
    clock.now += 50;
    expect(time.timeMs).toBe(3000);
    time.begin(5, { term: 4, timeMs: 2000 });
    expect(time.advance()).toBe(3000);
    time.onLeaderTime(3000, 6);
    time.begin(7, { term: 6, timeMs: 4000 });
    expect(time.advance()).toBe(4000);
  });

  test("resumes from its own time when the same node leads again", () => {
    const { clock, time } = timeOf(1000);
    clock.now += 50;
    time.advance();
    time.begin(3, { term: 2, timeMs: 1000 });
    expect(time.advance()).toBe(1050);
  });

  test("ignores the time of a leader that did not write the last entry", () => {
    const { time } = timeOf(1000);
    time.onLeaderTime(9000, 3);
    time.begin(4, { term: 2, timeMs: 1000 });
    expect(time.advance()).toBe(1000);
  });

  test("accumulates fractions of a millisecond", () => {
    const { clock, time } = timeOf(1000);
    for (let step = 0; step < 40; step++) {
      clock.now += 0.25;
      time.advance();
    }
    expect(time.advance()).toBe(1010);
  });

  test("advances by at most one step during a process pause", () => {
    const { clock, time } = timeOf(1000);
    clock.now += 3_600_000;
    expect(time.advance()).toBe(1100);
  });
});
