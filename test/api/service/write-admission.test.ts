/** Which writes wait for the node's admission, for how long, and that they release it. */
import { expect, test } from "bun:test";
import { SMALL_BODY_BYTES_MAX as SMALL } from "../../../src/model/limits";
import { setTxn } from "../../../src/model/single-key";
import { bunClock } from "../../../src/platform/clock";
import { codeOf, command, range, testService, text } from "./test-service";

const WRITE = command("txn", setTxn("key", text(""), undefined, 0));

/** A service whose node takes `delayMs` to admit a write. `steps` lists its admissions. */
function admitting(isOpen: boolean, delayMs = 0) {
  let nowMs = 0;
  const clock = Object.create(bunClock, { nowMs: { value: () => nowMs } });
  const steps: string[] = [];
  const admit = (bytes, waitMs, _holder, _isGrowing, done) => {
    steps.push(`${bytes} bytes within ${waitMs} ms`);
    nowMs += delayMs;
    done(() => steps.push("released"));
  };
  const awaitSlot = (waitMs, requester, done) => admit(0, waitMs, requester, {}, done);
  const { call, node } = testService({ clock, timeoutMs: 1000 });
  Object.assign(node.overrides, { admit, awaitSlot, admitsWrites: isOpen });
  return { call, steps };
}

test.each([
  [SMALL, true, null],
  [SMALL + 1, true, 500],
  [0, false, 1000],
  [SMALL + 1, false, 500],
])("a write of %i bytes, with open admission %p, may wait %p ms", async (bytes, isOpen, waitMs) => {
  const { call, steps } = admitting(isOpen);
  expect(await codeOf(call(WRITE, { bodyBytes: bytes }))).toBe("ok");
  expect(steps).toEqual(waitMs === null ? [] : [`${bytes} bytes within ${waitMs} ms`, "released"]);
});

test("a read does not wait", async () => {
  const { call, steps } = admitting(false);
  await call(range("key"), { bodyBytes: SMALL + 1 });
  expect(steps).toEqual([]);
});

test.each([
  ["its time is used up", 1000, new AbortController().signal, "timeout"],
  ["its connection has closed", 0, AbortSignal.abort(), "invalid_request"],
])("an admitted write is released and not applied if %s", async (_, delayMs, signal, code) => {
  const { call, steps } = admitting(false, delayMs);
  expect(await codeOf(call(WRITE, { connection: { signal } }))).toBe(code);
  expect(steps).toEqual(["0 bytes within 1000 ms", "released"]);
  expect((await call(range("key"))).items).toEqual([]);
});
