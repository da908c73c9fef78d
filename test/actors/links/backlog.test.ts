/** Which chunks count as contact, keep a link open, or close it. */
import { expect, test } from "bun:test";
import { Backlog } from "../../../src/actors/links/backlog";
import { defaultLinkLimits } from "../../../src/actors/links/link-environment";

/** Returns the signals of 8 s of data without a ping, in chunks 50 ms apart. */
function receive({ kbits, messageBytes, fromMs = 0, toMs = 8000 }) {
  const backlog = new Backlog(defaultLinkLimits, 0);
  const signals = new Set();
  const bytes = (50 * kbits) / 8;
  for (let nowMs = fromMs + 50, received = 0; nowMs <= toMs; nowMs += 50, received += bytes) {
    const signal = backlog.onChunk(bytes, received % messageBytes > 0, nowMs);
    if (signal !== null) signals.add(signal);
    if (signal === "contact" || signal === "keepAlive") backlog.onPongSent(nowMs);
    if ((received % messageBytes) + bytes >= messageBytes) backlog.onFrameCompleted();
  }
  return [...signals];
}

test.each([
  [200, 1_000_000, ["contact"]],
  [192, 1_000_000, ["keepAlive"]],
  [200, 1250, ["keepAlive"]],
  [192, 1200, ["tooSlow"]],
])("at %i kbit/s, messages of %i bytes signal %j", (kbits, messageBytes, signals) => {
  expect(receive({ kbits, messageBytes })).toEqual(signals);
});

test("a pause of either process is not taken for a slow link", () => {
  expect(receive({ kbits: 8, messageBytes: 50, fromMs: 5500 })).toEqual([]);
});

const never = (_) => false;

/** Returns when a link with small messages is closed, or null if it is open after 20 s. */
function closedAtMs({ kbits, isPing = never, isPong = never, isIdle = never, isPaused = never }) {
  const backlog = new Backlog(defaultLinkLimits, 0);
  for (let nowMs = 100; nowMs <= 20_000; nowMs += 100) {
    if (isPaused(nowMs)) continue;
    const signal = backlog.onChunk(isIdle(nowMs) ? 100 : (100 * kbits) / 8, false, nowMs);
    if (signal === "tooSlow") return nowMs;
    backlog.onFrameCompleted();
    if (isPing(nowMs)) backlog.onPing();
    if (signal !== null || isPing(nowMs) || isPong(nowMs)) backlog.onPongSent(nowMs);
  }
  return null;
}

const every = (periodMs) => (nowMs) => nowMs % periodMs === 0;

test("a pong for a burst gives a slow link no more time", () => {
  expect(closedAtMs({ kbits: 180, isPong: every(3000) })).toBe(5100);
});

test("late pings do not keep a slow link open", () => {
  expect(closedAtMs({ kbits: 180, isPing: every(4900) })).toBe(9000);
});

test("late pings do not close a link above the floor", () => {
  expect(closedAtMs({ kbits: 208, isPing: every(4900) })).toBeNull();
});

test("idle time after a late ping does not count against a link above the floor", () => {
  const isIdle = (nowMs) => nowMs % 4900 <= 1500;
  expect(closedAtMs({ kbits: 208, isPing: every(4900), isIdle })).toBeNull();
});

test("repeated pauses do not keep a slow link open", () => {
  expect(closedAtMs({ kbits: 100, isPaused: (nowMs) => nowMs % 4800 > 3600 })).toBe(6300);
});

test.each([1200, 2900])("an idle link with round trips of %i ms stays open", (roundTripMs) => {
  expect(closedAtMs({ kbits: 8, isPing: every(1000 + roundTripMs) })).toBeNull();
});

test("one late ping does not close such a link", () => {
  const isPing = (nowMs) => nowMs >= 4200 && (nowMs - 4200) % 2200 === 0;
  expect(closedAtMs({ kbits: 8, isPing })).toBeNull();
});

test("a slow link is no contact if its packets arrive at uneven intervals", () => {
  const backlog = new Backlog(defaultLinkLimits, 0);
  const signals = new Set();
  // 180 kbit/s: the samples alternate between 160 and 200 kbit/s.
  for (let nowMs = 100; nowMs <= 1500; nowMs += 100) {
    signals.add(backlog.onChunk(nowMs % 200 === 0 ? 2500 : 2000, true, nowMs));
  }
  expect([...signals]).toEqual([null]);
});

test("a link is contact again soon after a long time below the floor", () => {
  const backlog = new Backlog(defaultLinkLimits, 0);
  for (let nowMs = 100; nowMs <= 60_000; nowMs += 100) backlog.onChunk(100, true, nowMs);
  const signals = [1, 2, 3, 4].map((at) => backlog.onChunk(3125, true, 60_000 + 100 * at));
  expect(signals.at(-1)).toBe("contact");
});

test.each([
  ["is closed if small messages still delay its ping", false, ["keepAlive", "tooSlow"]],
  ["stays open if its ping follows", true, ["keepAlive"]],
])("after a large message, a slow link %s", (_, hasPing, expected) => {
  const backlog = new Backlog(defaultLinkLimits, 0);
  const signals = new Set();
  for (let nowMs = 100; nowMs <= 4000; nowMs += 100) {
    const signal = backlog.onChunk(1250, nowMs <= 2500, nowMs);
    if (signal !== null) signals.add(signal);
    if (signal === "keepAlive") backlog.onPongSent(nowMs);
    if (nowMs >= 2500) backlog.onFrameCompleted();
    if (nowMs === 2600 && hasPing) backlog.onPing();
  }
  expect([...signals]).toEqual(expected);
});
