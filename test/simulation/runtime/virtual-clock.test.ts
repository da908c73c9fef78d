import { describe, expect, test } from "bun:test";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { SimulatedProcess } from "../../../src/simulation/runtime/simulated-process";
import { SIMULATION_EPOCH_MS, VirtualClock } from "../../../src/simulation/runtime/virtual-clock";

const clockOf = (seed: string) => new VirtualClock(new Seeded(seed));

function start(onThrow: (error: unknown) => void = () => {}) {
  const virtual = clockOf("clock");
  const process = new SimulatedProcess(onThrow);
  const clock = virtual.clockOf(process, () => -5);
  const seen: string[] = [];
  const note = (what: string) => () => seen.push(`${what} at ${virtual.nowMs}`);
  const run = (ms: number) => {
    const untilMs = virtual.nowMs + ms;
    while (virtual.step(untilMs));
  };
  return { virtual, process, clock, seen, note, run };
}

describe("virtual time", () => {
  test("a suspension stops timers and the monotonic clock, and passes no other event", () => {
    const { clock, note, process, run, seen, virtual } = start();
    clock.setTimeout(note("suspended"), 10);
    virtual.schedule(105, note("other"));
    virtual.schedule(1, note("cancelled")).isCancelled = true;
    expect(() => virtual.suspend([process], 106)).toThrow("must not pass an event");
    virtual.suspend([process], 100);
    expect([clock.nowMs(), clock.wallMs()]).toEqual([0, SIMULATION_EPOCH_MS + 95]);
    run(10);
    expect(seen).toEqual(["other at 105", "suspended at 110"]);
  });

  test("jumps from event to event, in whole microseconds", () => {
    const { clock, note, run, seen } = start();
    clock.setTimeout(note("second"), 7.00049);
    clock.setTimeout(note("first"), 2.5);
    run(10);
    expect(seen).toEqual(["first at 2.5", "second at 7"]);
  });

  test("runs an event at its due time, not at the target time", () => {
    const { clock, note, run, seen } = start();
    clock.setTimeout(() => clock.setTimeout(note("chained"), 100), 100);
    run(250);
    expect(seen).toEqual(["chained at 200"]);
  });

  test("advances on any positive delay, so that waiting out a remainder terminates", () => {
    const { clock, note, run, seen } = start();
    const waitUntil = (dueMs: number, checksMax: number) => {
      if (clock.nowMs() >= dueMs) note("over")();
      else if (checksMax === 0) note("in vain")();
      else clock.setTimeout(() => waitUntil(dueMs, checksMax - 1), dueMs - clock.nowMs());
    };
    waitUntil(0.1 + 0.2, 5);
    run(1);
    expect(seen).toEqual(["over at 0.301"]);
  });

  test("never runs a cancelled event", () => {
    const { clock, note, run, seen } = start();
    clock.clearTimeout(clock.setTimeout(note("cancelled"), 1));
    clock.clearTimeout(null);
    run(10);
    expect(seen).toEqual([]);
  });

  test("runs simultaneous events in seeded order", () => {
    const orderOf = (seed: string) => {
      const virtual = clockOf(seed);
      const order: number[] = [];
      for (let position = 0; position < 8; position++)
        virtual.schedule(1, () => order.push(position));
      while (virtual.step(1));
      return order.join("");
    };
    expect(orderOf("a")).toBe(orderOf("a"));
    expect(new Set(["a", "b", "c", "d"].map(orderOf)).size).toBe(4);
  });

  test("supports wall-clock skew", () => {
    const { clock, run } = start();
    run(12);
    expect(clock.wallMs()).toBe(SIMULATION_EPOCH_MS + 12 - 5);
    expect(clock.nowMs()).toBe(12);
  });
});

describe("a process on virtual time", () => {
  test("runs no events after it exits", () => {
    const { clock, process, note, run, seen } = start();
    clock.setTimeout(note("too late"), 5);
    clock.defer(note("deferred"));
    process.end();
    run(10);
    process.run(note("asked"));
    expect(seen).toEqual([]);
  });

  test("runs postponed events when it resumes, unless they were cancelled", () => {
    const { clock, process, note, run, seen, virtual } = start();
    clock.setTimeout(note("due"), 5);
    const other = clock.setTimeout(note("cancelled"), 6);
    process.pause();
    run(50);
    expect(seen).toEqual([]);
    clock.clearTimeout(other);
    virtual.resume(process);
    run(0);
    expect(seen).toEqual(["due at 50"]);
  });

  test("reports uncaught errors, except after its exit", () => {
    const thrown: unknown[] = [];
    const { clock, process, run } = start((error) => thrown.push(error));
    clock.setTimeout(() => {
      throw new Error("uncaught");
    }, 1);
    clock.setTimeout(() => {
      process.end();
      throw new Error("on its way down");
    }, 2);
    run(10);
    expect(thrown.map(String)).toEqual(["Error: uncaught"]);
  });
});
