import { describe, expect, test } from "bun:test";
import { Batcher } from "../../../src/actors/requests/batcher";
import { FakeClock } from "../../support/fake-clock";

function batching() {
  const clock = new FakeClock();
  const timeouts = [];
  const onTimeout = () => timeouts.push(clock.nowMs());
  return { batcher: new Batcher({ clock, delayMsMax: 4, onTimeout }), clock, timeouts };
}

describe("a batch", () => {
  test("does not wait while the number of callers holds or grows", () => {
    const { batcher, clock } = batching();
    for (const callers of [1, 1, 2, 5]) expect(batcher.isDue(callers, false)).toBe(true);
    expect(clock.pending).toBe(0);
  });

  test("waits for nothing while only a few callers overlap", () => {
    const { batcher, clock } = batching();
    expect([batcher.isDue(2, true), batcher.isDue(3, true)]).toEqual([true, true]);
    expect(batcher.isDue(1, false)).toBe(true);
    expect(clock.pending).toBe(0);
  });

  test("rarely waits for callers that never return, and waits again once they do", () => {
    const { batcher, clock, timeouts } = batching();
    for (let burst = 0; burst < 1000; burst++) {
      batcher.isDue(6, false);
      if (batcher.isDue(1, false)) continue;
      clock.advance(4);
      expect(batcher.isDue(1, false)).toBe(true);
    }
    expect(timeouts.length).toBeLessThan(15);
    const waits = Array.from({ length: 300 }, () => {
      batcher.isDue(6, false);
      return !batcher.isDue(1, false);
    });
    expect(waits.slice(-40)).not.toContain(false);
  });

  test("waits until most callers have returned", () => {
    const { batcher, clock } = batching();
    expect([20, 1, 15, 16].map((n) => batcher.isDue(n, false))).toEqual([true, false, false, true]);
    expect(clock.pending).toBe(0);
  });

  test("is sent after the delay, and then expects only the callers that returned", () => {
    const { batcher, clock, timeouts } = batching();
    batcher.isDue(40, false);
    expect(batcher.isDue(20, false)).toBe(false);
    clock.advance(10);
    expect(timeouts).toEqual([4]);
    expect([20, 20, 15].map((n) => batcher.isDue(n, false))).toEqual([true, true, false]);
  });

  test("waits for the previous batch, for the same delay at most", () => {
    const { batcher, clock, timeouts } = batching();
    expect(batcher.isDue(4, true)).toBe(false);
    clock.advance(3);
    expect(batcher.isDue(5, true)).toBe(false);
    clock.advance(1);
    expect(timeouts).toEqual([4]);
    expect([batcher.isDue(5, true), batcher.isDue(6, true)]).toEqual([true, false]);
  });

  test("has no timer after a reset", () => {
    const { batcher, clock } = batching();
    batcher.isDue(4, true);
    batcher.reset();
    expect(clock.pending).toBe(0);
  });
});
