/** `bun run bench` before it starts anything. */
import { describe, expect, test } from "bun:test";
import { balsaAndEtcd } from "../../bench/contenders";
import { readFlags } from "../../bench/flags";
import { findFileSystemType, parseVersion } from "../../bench/machine-facts";
import { withoutTuning } from "../../bench/peers/daemon";
import { checkDisk, checkPrograms } from "../../bench/preflight";
import { SCENARIO_NAMES } from "../../bench/results";
import { orderOfRound, rotatedBothWays } from "../../bench/rounds";
import { requires } from "../support/requirements";

const isLinux = requires(process.platform === "linux", "not Linux");

describe("benchmark flags", () => {
  const read = (line: string) => readFlags(line.split(" "));
  test("select a complete run without the native binary by default", () => {
    const flags = { against: null, passes: 3, isQuick: false, jsonFile: null, instances: null };
    expect(readFlags([])).toEqual({ ...flags, hasNative: false, scenarios: SCENARIO_NAMES });
  });
  test("add the native binary on request", () => {
    expect(read("--native").hasNative).toBe(true);
    expect(() => read("--native --against main")).toThrow("cannot be combined");
    const names = (binary) => balsaAndEtcd(binary).map(({ name }) => name);
    expect(names(null)).toEqual(["balsa", "etcd"]);
    expect(names("dist/balsa-native")).toEqual(["balsa", "native", "etcd"]);
  });
  test("select a part of it", () => {
    expect(read("--only fleet --instances 500").instances).toBe(500);
    expect(() => read("--instances 500")).toThrow("needs --only fleet");
    expect(read("--quick")).toMatchObject({ passes: 1, isQuick: true });
    expect(read("--only queue,calls --passes 2 --json x.json")).toMatchObject({
      scenarios: ["queue", "calls"],
      passes: 2,
      jsonFile: "x.json",
    });
    expect(read("--against main")).toMatchObject({ against: "main", scenarios: ["calls"] });
    expect(read("--against main --only quiet")).toMatchObject({ scenarios: ["quiet"] });
  });
  test("are rejected if invalid", () => {
    for (const line of ["--passes 0", "--passes two", "--fast", "calls"]) {
      expect(() => read(line)).toThrow();
    }
    expect(() => read("--only got")).toThrow("there are calls, kubernetes");
  });
});

describe("preflight checks", () => {
  test("report a missing program and where to get it", () => {
    expect(checkPrograms(["redis-server", "redis-server"], () => null)).toBe(
      "redis-server is not on the PATH; get it from Debian's redis-server",
    );
  });
  test("reject etcd before 3.4", () => {
    expect(checkPrograms(["etcd"], () => "3.3.25")).toContain("too old");
    for (const version of ["3.4.0", "3.10.1"]) {
      expect(checkPrograms(["etcd", "node"], () => version)).toBeNull();
    }
  });
  test("reject an in-memory file system", () => {
    expect(checkDisk("/tmp", "tmpfs")).toContain("set TMPDIR");
    expect(checkDisk("/tmp", "ext4")).toBeNull();
  });
  test.if(isLinux)("find the file system of a path, also through a symbolic link", () => {
    expect(findFileSystemType("/proc")).toBe("proc");
    expect(findFileSystemType("/proc/self")).toBe("proc");
    expect(findFileSystemType("/proc/self/cwd")).toBe(findFileSystemType(process.cwd()));
  });
});

test("servers inherit no variable that changes their defaults", () => {
  const tuning = { MIMALLOC_PURGE_DELAY: "-1", BALSA_LOG_LEVEL: "warn", ETCD_NAME: "a", GOGC: "9" };
  expect(withoutTuning({ ...tuning, PATH: "/bin" })).toEqual({ PATH: "/bin" });
});

test("the systems of a load run back to back, in changing order", () => {
  const order = (round: number) =>
    orderOfRound(round, [1, 64], () => ["a", "b"]).map(({ load, system }) => load + system);
  expect(order(0)).toEqual(["1a", "1b", "64b", "64a"]);
  expect(order(1)).toEqual(["1b", "1a", "64a", "64b"]);
});

test("three systems take every order within six turns", () => {
  const orders = [0, 1, 2, 3, 4, 5].map((turn) => rotatedBothWays([..."abc"], turn).join(""));
  expect(orders.toSorted()).toEqual(["abc", "acb", "bac", "bca", "cab", "cba"]);
});

test("extracts a version number from a line of text", () => {
  expect(parseVersion("etcd Version: 3.4.23")).toBe("3.4.23");
  expect(parseVersion("Redis server v=7.0.15 sha=00000000:0 malloc=jemalloc-5.3.0")).toBe("7.0.15");
  expect(parseVersion("unknown")).toBe("unknown");
});
