import { expect, test } from "bun:test";
import { percentiles, RequestCounter } from "../../src/observe/requests";

test("percentiles cover the requests between two readings, accurate to an eighth", () => {
  const latencies = new RequestCounter();
  for (let count = 0; count < 100; count++) latencies.observe(60, null);
  const before = latencies.read().latencies;
  for (let ms = 1; ms <= 1_000; ms++) latencies.observe(ms / 1_000, null);
  const found = percentiles(before, latencies.read().latencies);
  for (const [part, ms] of Object.entries({ p50_ms: 500, p90_ms: 900, p99_ms: 990 })) {
    const value = found[part as "p50_ms"] ?? 0;
    expect(Math.abs(value - ms) / ms).toBeLessThan(1 / 8);
  }
});

test("percentiles are null without requests", () => {
  const counts = new RequestCounter().read().latencies;
  expect(percentiles(counts, counts).p50_ms).toBeNull();
});

test("every duration falls into a latency bucket", () => {
  const latencies = new RequestCounter();
  const none = latencies.read().latencies;
  for (const seconds of [0, 1e-9, 4e-6, 1, 130, 1e9, Number.POSITIVE_INFINITY]) {
    latencies.observe(seconds, null);
  }
  const total = latencies.read().latencies.reduce((sum, count) => sum + count, 0);
  expect(total).toBe(7);
  expect(percentiles(none, latencies.read().latencies).p99_ms).toBeGreaterThan(100_000);
});
