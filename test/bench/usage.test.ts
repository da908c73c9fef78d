import { expect, test } from "bun:test";
import {
  parseCpuSeconds,
  parseStatusBytes,
  readCpuSeconds,
  readMemoryMiB,
  waitUntilIdle,
} from "../../bench/peers/usage";
import { requires } from "../support/requirements";

const isLinux = requires(process.platform === "linux", "not Linux");

test("parses user and system CPU time after a process name with spaces and parentheses", () => {
  const stat = "17 (a (bad) name) S 1 17 17 0 -1 4194560 900 0 0 0 250 150 0 0 20 0 5 0 777";
  expect(parseCpuSeconds(stat)).toBe(4);
  expect(() => parseCpuSeconds("17 (x) S 1")).toThrow("no times");
});

test("counts the CPU time of children that have exited", () => {
  const stat = "17 (redis-server) S 1 17 17 0 -1 4194560 900 0 0 0 250 150 70 30 20 0 5 0 777";
  expect(parseCpuSeconds(stat)).toBe(5);
});

test("parses memory sizes in KiB", () => {
  const status = "Name:\tx\nVmHWM:\t    2048 kB\nVmRSS:\t    1024 kB\n";
  expect(parseStatusBytes(status, "VmRSS")).toBe(1024 * 1024);
  expect(parseStatusBytes(status, "VmHWM")).toBe(2 * 1024 * 1024);
  expect(() => parseStatusBytes(status, "VmSwap")).toThrow("no VmSwap");
});

test.if(isLinux)("reads the usage of running processes", () => {
  const [one, two] = [readCpuSeconds([process.pid]), readCpuSeconds([process.pid, process.pid])];
  expect(one).toBeGreaterThan(0);
  expect(two).toBeGreaterThanOrEqual(2 * one);
  expect(readMemoryMiB(process.pid, "VmRSS")).toBeGreaterThan(1);
});

test("waits for background work, and counts its CPU time", async () => {
  const readings = [10, 10.05, 10.1, 10.11, 99];
  expect(await waitUntilIdle(() => readings.shift() ?? 0)).toBe(10.11);
});
