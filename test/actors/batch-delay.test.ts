import { describe, expect, test } from "bun:test";
import { BatchDelay } from "../../src/actors/requests/batch-delay";
import { StillClock } from "../still-clock";

const delaying = (waitMsMax = 1) => {
  const clock = new StillClock();
  let timeouts = 0;
  const onTimeout = () => {
    timeouts++;
  };
  const delay = new BatchDelay({ clock, waitMsMax, onTimeout });
  return { delay, clock, timeouts: () => timeouts };
};

describe("a batch", () => {
  test("waits for nobody who was never there", () => {
    const { delay, clock } = delaying();
    for (const present of [1, 2, 5]) expect(delay.isOver(present)).toBe(true);
    expect(clock.pending).toBe(0);
  });

  test("waits for those who were here a moment ago, and goes once most are back", () => {
    const { delay, clock, timeouts } = delaying();
    expect(delay.isOver(10)).toBe(true);
    expect(delay.isOver(1)).toBe(false);
    expect(delay.isOver(7)).toBe(false);
    expect(clock.pending).toBe(1);
    expect(delay.isOver(8)).toBe(true);
    expect(clock.pending).toBe(0);
    clock.advance(10);
    expect(timeouts()).toBe(0);
  });

  test("goes without them after waitMsMax, once, and expects no more than came", () => {
    const { delay, clock, timeouts } = delaying(3);
    delay.isOver(10);
    expect(delay.isOver(4)).toBe(false);
    clock.advance(2);
    expect(timeouts()).toBe(0);
    clock.advance(1);
    expect(timeouts()).toBe(1);
    expect(delay.isOver(4)).toBe(true);
    expect(delay.isOver(4)).toBe(true);
    expect(delay.isOver(3)).toBe(false);
  });

  test("a lone client, or one that left for good, costs the next at most one wait", () => {
    const { delay, clock } = delaying();
    expect(delay.isOver(2)).toBe(true);
    expect(delay.isOver(1)).toBe(false);
    clock.advance(1);
    for (let request = 0; request < 5; request++) expect(delay.isOver(1)).toBe(true);
  });

  test("leaves no timer behind when it stops", () => {
    const { delay, clock, timeouts } = delaying();
    delay.isOver(10);
    delay.isOver(1);
    delay.stop();
    expect(clock.pending).toBe(0);
    clock.advance(10);
    expect(timeouts()).toBe(0);
  });
});
