/** The budget for unread events counts a shared event once, and aborts stalled streams first. */
import { expect, test } from "bun:test";
import { STALL_MS } from "../../../src/actors/admission/budget";
import { defaultStreamLimits, StreamBudgets } from "../../../src/actors/watches/stream-budgets";
import { FakeClock } from "../../support/fake-clock";

function buffers() {
  const clock = new FakeClock();
  const budgets = new StreamBudgets({
    clock,
    limits: { ...defaultStreamLimits, watchBufferBytesMax: 1000 },
  });
  const aborted = [];
  const open = (name, holder = name) => budgets.meterBuffer(holder, () => aborted.push(name));
  const used = () => budgets.usage().find(({ name }) => name === "watch_buffers").used;
  return { aborted, clock, open, used };
}

test("an event counts once until its last stream has sent it", () => {
  const { aborted, open, used } = buffers();
  const event = new Uint8Array(400);
  const meters = [..."abcdef"].map((name) => open(name));
  for (const meter of meters) meter(10, [event]);
  for (const [at, meter] of meters.entries()) {
    expect(used()).toBe(800 + 10 * (meters.length - at));
    meter(0);
  }
  expect([used(), aborted]).toEqual([0, []]);
});

test("separate events exhaust the budget, and an aborted stream releases its event", () => {
  const { aborted, open, used } = buffers();
  for (const name of "ab") open(name, "hog")(10, [new Uint8Array(300)]);
  open("other")(10, [new Uint8Array(100)]);
  expect([aborted, used()]).toEqual([["b"], 820]);
});

test("a stalled stream gives way to a new one, but one that reads does not", () => {
  const { aborted, clock, open } = buffers();
  const [stalled, reading, late] = ["stalled", "reading", "late"].map((name) => open(name, "a"));
  for (const meter of [stalled, reading]) meter(500);
  clock.advance(STALL_MS);
  reading(500);
  late(500);
  expect(aborted).toEqual(["stalled"]);
});
