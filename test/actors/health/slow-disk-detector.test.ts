import { describe, expect, test } from "bun:test";
import {
  SlowDiskDetector,
  type SlowDiskDetectorOptions,
} from "../../../src/actors/health/slow-disk-detector";
import { defaultLimits } from "../../../src/actors/limits";
import { FakeClock } from "../../support/fake-clock";

/** A monitored disk and its log lines. */
function watching(change: Partial<SlowDiskDetectorOptions["limits"]> = {}) {
  const clock = new FakeClock();
  const logged: string[] = [];
  const limits = { ...defaultLimits, ...change };
  const watch = new SlowDiskDetector({
    clock,
    limits,
    logger: (level, message) => logged.push(`${level}: ${message}`),
  });
  /** Runs syncs far enough apart that each is sampled. */
  const sync = (count: number, ms: number) => {
    for (let done = 0; done < count; done += 1) {
      const ended = watch.startSample();
      clock.advance(ms);
      ended();
      clock.advance(limits.syncSampleMs);
    }
  };
  return { clock, logged, watch, sync };
}

describe("slow disk detection", () => {
  test("logs once when the disk becomes slow, with its latency, and once when it recovers", () => {
    const { sync, logged, watch } = watching({ slowSamplesToWarn: 5, fastSamplesToClear: 20 });
    sync(100, 9);
    expect([logged, watch.slowMs]).toEqual([[], null]);
    sync(4, 30);
    expect(logged).toEqual([]);
    sync(1, 21);
    expect([logged, watch.slowMs]).toEqual([
      ["warn: the disk of this node is slow: syncs take 21 ms"],
      21,
    ]);
    sync(100, 25);
    sync(19, 1);
    expect(logged).toHaveLength(1);
    sync(1, 1);
    expect(logged.slice(1)).toEqual(["info: the disk of this node is fast again"]);
    expect(watch.slowMs).toBeNull();
  });

  test("ignores occasional slow syncs on a fast disk, and fast syncs on a slow one", () => {
    const { sync, logged } = watching({ slowSamplesToWarn: 5, fastSamplesToClear: 20 });
    for (let round = 0; round < 50; round += 1) {
      sync(4, 50);
      sync(1, 1);
    }
    expect(logged).toEqual([]);
    sync(5, 50);
    for (let round = 0; round < 50; round += 1) {
      sync(19, 1);
      sync(1, 50);
    }
    expect(logged).toEqual(["warn: the disk of this node is slow: syncs take 50 ms"]);
  });

  test("does not blame the disk for a busy event loop", () => {
    const { clock, logged, watch } = watching({ slowSamplesToWarn: 1 });
    for (let turn = 0; turn < 100; turn += 1) {
      const ended = watch.startSample();
      // The timer fires in this turn, and the completion arrives in the next.
      clock.defer(() => clock.defer(ended));
      clock.advance(200);
    }
    expect(logged).toEqual([]);
  });

  test("samples at most once per syncSampleMs", () => {
    const { clock, watch } = watching({ syncSampleMs: 100 });
    const samples: number[] = [];
    for (let sync = 0; sync < 1_000; sync += 1) {
      const ended = watch.startSample();
      if (clock.pending > 0) samples.push(clock.nowMs());
      ended();
      clock.advance(1);
    }
    expect(samples).toEqual([0, 100, 200, 300, 400, 500, 600, 700, 800, 900]);
  });

  test("samples only the first of two concurrent syncs", () => {
    const { clock, logged, watch } = watching({ slowSamplesToWarn: 1, syncSampleMs: 1 });
    const first = watch.startSample();
    clock.advance(5);
    const second = watch.startSample();
    first();
    clock.advance(100);
    second();
    expect(logged).toEqual([]);
  });

  test("stops reporting a slow disk when there is no recent sample", () => {
    const { clock, sync, logged, watch } = watching({
      slowSamplesToWarn: 1,
      syncSampleTtlMs: 10_000,
    });
    sync(1, 30);
    sync(1, 500);
    expect(watch.slowMs).toBe(500);
    clock.advance(9_000);
    expect(watch.slowMs).toBe(500);
    clock.advance(2_000);
    expect(watch.slowMs).toBeNull();
    sync(1, 40);
    expect(watch.slowMs).toBe(40);
    expect(logged).toEqual(["warn: the disk of this node is slow: syncs take 30 ms"]);
  });

  test("reports two syncs of a second for a minute, but not a single one", () => {
    const { clock, sync, watch } = watching();
    sync(1, 8_000);
    sync(1, 1);
    sync(1, 1_000);
    expect(watch.slowMs).toBeNull();
    sync(1, 1_000);
    clock.advance(59_000);
    expect(watch.slowMs).toBe(1_000);
    clock.advance(1_000);
    expect(watch.slowMs).toBeNull();
  });

  test("cancels its timer when the node stops", () => {
    const { clock, watch } = watching();
    watch.startSample();
    expect(clock.pending).toBe(1);
    watch.stop();
    expect(clock.pending).toBe(0);
  });
});

test("only consecutive samples change the reported state, in every order of samples", () => {
  const [toWarn, toClear, length] = [3, 2, 9];
  for (let pattern = 0; pattern < 2 ** length; pattern++) {
    const { sync, watch } = watching({ slowSamplesToWarn: toWarn, fastSamplesToClear: toClear });
    let samples = "";
    let isSlow = false;
    for (let at = 0; at < length; at++) {
      samples += (pattern >> at) & 1 ? "s" : "f";
      sync(1, samples.endsWith("s") ? 30 : 1);
      if (samples.endsWith("s".repeat(toWarn))) isSlow = true;
      if (samples.endsWith("f".repeat(toClear))) isSlow = false;
      expect(watch.slowMs, samples).toBe(isSlow ? 30 : null);
    }
  }
});
