import { expect, test } from "bun:test";
import {
  CALL_BYTES,
  CALLS_MIN,
  CALLS_USUAL,
  CreditPool,
  Intake,
  NARROW_WINDOW,
  WIDE_WINDOW_BYTES,
} from "../../../../src/api/grpc/h2/intake";

/** A connection whose node answers each call at once, so that it never holds more than one. */
function connect(pool = new CreditPool()) {
  /** For each ping, how many calls arrive before its acknowledgement. */
  let callsUntilAck = Number.POSITIVE_INFINITY;
  let inFlight = 0;
  const frame = () => {
    callsUntilAck = inFlight;
  };
  const streams = new Map();
  const intake = new Intake({ out: { settings() {}, frame }, schedule() {} }, streams, pool);
  /** A client that wants this many calls in flight. */
  const run = (wanted: number, calls: number) => {
    for (let call = 0; call < calls; call++) {
      inFlight = Math.min(wanted, intake.streamsMax);
      if (--callsUntilAck === 0) intake.onProbeAcknowledged();
      streams.set(call, {});
      intake.onStreamOpened();
      streams.delete(call);
      intake.onStreamRemoved(false);
    }
  };
  return { intake, run };
}

test("a connection starts with 100 calls while most of the pool is free, and returns them", () => {
  const pool = new CreditPool(1_000 * CALL_BYTES);
  const intakes = Array.from({ length: 6 }, () => connect(pool).intake);
  const limits = intakes.map(({ streamsMax }) => streamsMax);
  expect(limits).toEqual([...Array(3).fill(CALLS_USUAL), ...Array(3).fill(CALLS_MIN)]);
  for (const intake of intakes) intake.close();
  expect(pool.freeBytes).toBe(pool.capacity);
});

test("the limit follows the calls that a distant client has in flight", () => {
  const { intake, run } = connect();
  run(10, 5_000);
  expect(intake.streamsMax).toBe(CALLS_USUAL);
  run(1_000, 5_000);
  expect(intake.streamsMax).toBeWithin(1_000, 4_000);
  intake.trim();
  intake.trim();
  expect(intake.streamsMax).toBe(CALLS_USUAL);
});

test("a client that slows down after a burst returns its credit", () => {
  const { intake, run } = connect();
  run(1_000, 5_000);
  for (let interval = 0; interval < 3; interval++) {
    run(1, 5);
    intake.trim();
  }
  expect(intake.streamsMax).toBe(CALLS_USUAL);
});

test("wide windows get half of the pool, however many connections are idle", () => {
  const pool = new CreditPool(40 * WIDE_WINDOW_BYTES);
  const intakes = Array.from({ length: 100 }, () => connect(pool).intake);
  for (const intake of intakes) intake.widen();
  expect(intakes.filter(({ window }) => window > NARROW_WINDOW)).toHaveLength(20);
  for (const intake of intakes) intake.close();
  expect(pool).toMatchObject({ freeBytes: pool.capacity, windowBytes: 0 });
});
