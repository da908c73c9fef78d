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
