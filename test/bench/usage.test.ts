import { expect, test } from "bun:test";
import {
  parseCpuSeconds,
  parseStatusBytes,
  readTotalUsage,
  withCpuTime,
} from "../../bench/peers/usage";

test("parses user and system CPU time after a process name with spaces and parentheses", () => {
  const stat = "17 (a (bad) name) S 1 17 17 0 -1 4194560 900 0 0 0 250 150 0 0 20 0 5 0 777";
  expect(parseCpuSeconds(stat)).toBe(4);
  expect(() => parseCpuSeconds("17 (x) S 1")).toThrow("no times");
});

test("parses memory sizes in KiB", () => {
  const status = "Name:\tx\nVmHWM:\t    2048 kB\nVmRSS:\t    1024 kB\n";
  expect(parseStatusBytes(status, "VmRSS")).toBe(1024 * 1024);
  expect(parseStatusBytes(status, "VmHWM")).toBe(2 * 1024 * 1024);
  expect(() => parseStatusBytes(status, "VmSwap")).toThrow("no VmSwap");
});

test("sums the usage of a peer's processes", () => {
  const [one, two] = [readTotalUsage([process.pid]), readTotalUsage([process.pid, process.pid])];
  expect(one.residentBytes).toBeGreaterThan(1024 * 1024);
  expect(one.peakBytes).toBeGreaterThanOrEqual(one.residentBytes);
  expect(two.residentBytes).toBeGreaterThan(one.residentBytes * 1.5);
});

test("reports the CPU time used during a load", async () => {
  const times = [10, 12.5];
  const usage = () => ({ cpuSeconds: times.shift() ?? 0, residentBytes: 0, peakBytes: 0 });
  expect(await withCpuTime(usage, async () => ({ requests: 5 }))).toEqual({
    requests: 5,
    cpuSeconds: 2.5,
  });
});
