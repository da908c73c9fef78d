/** Staleness bounds on leaders and followers. */
import { describe, expect, test } from "bun:test";
import { RoundClock } from "../../../src/actors/raft/round-clock";
import { logIndex } from "../../../src/model/types";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { SimulatedProcess } from "../../../src/simulation/runtime/simulated-process";
import { VirtualClock } from "../../../src/simulation/runtime/virtual-clock";

function started() {
  const virtual = new VirtualClock(new Seeded("rounds"));
  const rounds = new RoundClock(virtual.clockOf(new SimulatedProcess(() => {}), () => 0));
  return {
    rounds,
    pass: (ms: number) => virtual.step(virtual.nowMs + ms),
    /** The leader confirmed `commitIndex` `ageMs` ago, and this node has applied `applied`. */
    receiveAge: (ageMs: number | null, commitIndex: number, applied: number) =>
      rounds.onLeaderConfirmation(ageMs, logIndex(commitIndex), logIndex(applied)),
    /** A quorum acknowledged the round, at the given commit and applied indexes. */
    confirm: (round: number, commitIndex = 0, applied = commitIndex) =>
      rounds.onConfirmed(round, logIndex(commitIndex), logIndex(applied)),
    staleness: (applied: number) => rounds.stalenessMs(logIndex(applied)),
  };
}

describe("staleness on a leader", () => {
  test("is unknown before the first confirmed round", () => {
    const { pass, rounds, staleness } = started();
    rounds.onLeading();
    rounds.onOpened(1);
    pass(10);
    expect(rounds.confirmedAgeMs()).toBeNull();
    expect(staleness(0)).toBeNull();
  });

  test("is measured from when the round was sent, not acknowledged", () => {
    const { confirm, pass, rounds, staleness } = started();
    rounds.onLeading();
    rounds.onOpened(1);
    pass(40);
    confirm(1);
    expect(rounds.confirmedAgeMs()).toBe(40);
    pass(60);
    expect(rounds.confirmedAgeMs()).toBe(100);
    expect(staleness(0)).toBe(100);
  });

  test("uses a round only once its commit index is applied", () => {
    const { confirm, pass, rounds, staleness } = started();
    rounds.onLeading();
    rounds.onOpened(1);
    pass(40);
    confirm(1, 18, 15);
    expect(rounds.confirmedAgeMs()).toBe(40);
    expect(staleness(17)).toBeNull();
    expect(staleness(18)).toBe(40);
  });

  test("ignores earlier rounds after a later one is confirmed", () => {
    const { confirm, pass, rounds } = started();
    rounds.onLeading();
    rounds.onOpened(1);
    pass(10);
    rounds.onOpened(2);
    pass(10);
    confirm(2);
    confirm(1);
    expect(rounds.confirmedAgeMs()).toBe(10);
  });

  test("survives an election, although the new leader has no confirmed round", () => {
    const { confirm, pass, rounds, staleness } = started();
    rounds.onLeading();
    rounds.onOpened(1);
    confirm(1);
    rounds.onOpened(2);
    pass(50);
    rounds.onLeading();
    expect(rounds.confirmedAgeMs()).toBeNull();
    // Rounds of the previous term are discarded.
    confirm(2);
    expect(rounds.confirmedAgeMs()).toBeNull();
    expect(staleness(0)).toBe(50);
  });
});

describe("staleness on a follower", () => {
  test("starts at the age that the leader reports and grows until the next report", () => {
    const { pass, staleness, receiveAge } = started();
    receiveAge(30, 5, 5);
    expect(staleness(5)).toBe(30);
    pass(100);
    expect(staleness(5)).toBe(130);
    receiveAge(20, 6, 6);
    expect(staleness(6)).toBe(20);
  });

  test("is unaffected by a leader without a confirmed round", () => {
    const { pass, staleness, receiveAge } = started();
    receiveAge(null, 5, 5);
    expect(staleness(5)).toBeNull();
    receiveAge(30, 5, 5);
    pass(10);
    receiveAge(null, 6, 6);
    expect(staleness(6)).toBe(40);
  });

  test("uses a confirmation only once its commit index is applied", () => {
    const { pass, staleness, receiveAge } = started();
    receiveAge(10, 5, 5);
    pass(100);
    receiveAge(10, 7, 5);
    expect(staleness(5)).toBe(110);
    expect(staleness(6)).toBe(110);
    expect(staleness(7)).toBe(10);
  });

  test("keeps growing if confirmations arrive but nothing is applied", () => {
    const { pass, staleness, receiveAge } = started();
    receiveAge(0, 5, 5);
    for (let beat = 1; beat <= 500; beat++) {
      pass(100);
      receiveAge(0, 5 + beat, 5);
      expect(staleness(5)).toBe(100 * beat);
    }
  });

  test("is unknown before the first catch-up", () => {
    const { staleness, receiveAge } = started();
    receiveAge(10, 5, 4);
    expect(staleness(4)).toBeNull();
    expect(staleness(5)).toBe(10);
  });

  test("uses the latest confirmation that is applied", () => {
    const { pass, staleness, receiveAge } = started();
    for (const commitIndex of [6, 7, 8]) {
      receiveAge(0, commitIndex, 5);
      pass(10);
    }
    expect(staleness(7)).toBe(20);
    expect(staleness(8)).toBe(10);
  });

  test("is not increased by an older confirmation", () => {
    const { staleness, receiveAge } = started();
    receiveAge(10, 5, 5);
    receiveAge(500, 5, 5);
    expect(staleness(5)).toBe(10);
  });

  test("replaces the newest confirmation when 64 are pending", () => {
    const { pass, staleness, receiveAge } = started();
    for (let word = 1; word <= 100; word++) {
      receiveAge(0, word, 0);
      pass(10);
    }
    // The 63rd confirmation is 380 ms old. Of the later ones, only the last was kept.
    expect(staleness(63)).toBe(380);
    expect(staleness(99)).toBe(380);
    expect(staleness(100)).toBe(10);
  });
});
