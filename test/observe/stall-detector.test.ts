import { expect, test } from "bun:test";
import { STALL_SAMPLE_MS } from "../../src/model/conditions";
import { logIndex } from "../../src/model/types";
import { StallDetector } from "../../src/observe/stall-detector";
import { FakeClock } from "../support/fake-clock";
import { healthyDiagnostics } from "./static-diagnostics";

/** A stall detector on a node whose disk and clocks the test controls. */
function beating() {
  const clock = new FakeClock();
  const node = { durable: 5, wallOffsetMs: 0, jumpMs: 0 };
  const { disk } = healthyDiagnostics();
  const pulse = new StallDetector({
    clock,
    diagnostics: () => {
      const nowMs = clock.nowMs() + node.jumpMs;
      return healthyDiagnostics({
        nowMs,
        wallMs: nowMs + node.wallOffsetMs,
        disk: { ...disk, durableIndex: logIndex(node.durable) },
      });
    },
  });
  pulse.start();
  return { clock, node, pulse, still: () => pulse.stalledForMs("durable", clock.nowMs()) };
}

test("reports a stall only while entries are pending", () => {
  const { clock, node, still } = beating();
  clock.advance(10_000);
  expect(still()).toBe(0);
  node.durable = 3;
  clock.advance(STALL_SAMPLE_MS);
  clock.advance(3_000);
  expect(still()).toBe(3_000);
  node.durable = 4;
  clock.advance(STALL_SAMPLE_MS);
  expect(still()).toBe(0);
  node.durable = 5;
  clock.advance(STALL_SAMPLE_MS);
  clock.advance(3_000);
  expect(still()).toBe(0);
});

test("detects a process pause and a wall clock jump", () => {
  const { clock, node, pulse } = beating();
  clock.advance(10_000);
  expect(pulse.clockAnomaly).toBeNull();
  node.jumpMs = 7_000;
  clock.advance(STALL_SAMPLE_MS);
  expect(pulse.clockAnomaly).toEqual({ kind: "paused", amountMs: 7_000, atMs: 17_500 });
  node.wallOffsetMs = -60_000;
  clock.advance(STALL_SAMPLE_MS);
  expect(pulse.clockAnomaly).toEqual({ kind: "jumped", amountMs: -60_000, atMs: 18_000 });
});

test("stops sampling when the node stops", () => {
  const { clock, pulse } = beating();
  pulse.stop();
  expect(clock.pending).toBe(0);
});
