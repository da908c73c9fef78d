import { expect, test } from "bun:test";
import {
  BandwidthMeter,
  NARROW_REPORT_MS,
  RecentRoundTrips,
} from "../../../src/actors/links/link-speed";
import { FakeClock } from "../../support/fake-clock";

function metering() {
  const clock = new FakeClock();
  const meter = new BandwidthMeter(clock);
  /** Receives one frame, with these waits between its chunks. Returns the reported bandwidth. */
  const receive = (chunkBytes: number, waitsMs: readonly number[]) => {
    meter.onChunk(chunkBytes, false);
    for (const waitMs of waitsMs) {
      meter.onChunk(chunkBytes, true);
      clock.advance(waitMs);
    }
    meter.onChunk(chunkBytes, true);
    return meter.narrowBytesPerSecond;
  };
  return { clock, meter, receive };
}

const every10Ms = Array(80).fill(10);

test.each([
  [1_250, 125_000],
  [19_000, 1_900_000],
  [21_000, null],
])("%d bytes every 10 ms are reported as %p", (chunkBytes, reported) => {
  expect(metering().receive(chunkBytes, every10Ms)).toBe(reported);
});

test("a pause within a frame and idle time between frames are not a low bandwidth", () => {
  const { clock, receive } = metering();
  expect(receive(1_400, [1, 1, 1, 5_000, 1, 1, 1])).toBeNull();
  for (let frame = 0; frame < 1_000; frame++) {
    clock.advance(100);
    expect(receive(100, [5, 5])).toBeNull();
  }
});

test("a low bandwidth is reported until it is old or a large frame arrives quickly", () => {
  const { clock, meter, receive } = metering();
  receive(1_250, every10Ms);
  expect(receive(100, [0])).toBe(125_000);
  expect(receive(500_000, [1])).toBeNull();
  receive(1_250, every10Ms);
  clock.advance(NARROW_REPORT_MS);
  expect(meter.narrowBytesPerSecond).toBe(125_000);
  clock.advance(1);
  expect(meter.narrowBytesPerSecond).toBeNull();
});

test("the burst after a pause does not hide a low bandwidth", () => {
  const waitsMs = [...Array(60).fill(100), 3_000, ...Array(29).fill(0)];
  expect(metering().receive(12_500, waitsMs)).toBeWithin(125_000, 200_000);
});

test("the typical round trip follows most of the last five", () => {
  const trips = new RecentRoundTrips();
  const typical = [900, 1, 1, 900, 900, 900, 1, 1, 1].map((ms) => {
    trips.add(ms);
    return trips.typicalMs;
  });
  expect(typical).toEqual([null, null, 1, 1, 900, 900, 900, 900, 1]);
});
