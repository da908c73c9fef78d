/** `bun run bench` before it starts anything. */
import { describe, expect, test } from "bun:test";
import { findScenarios } from "../../bench/find-scenarios";
import { readFlags } from "../../bench/flags";
import { resolveRunSettings } from "../../bench/lab";
import { findFileSystemType, parseVersion } from "../../bench/machine-facts";
import { checkDisk, checkRequirements, REQUIREMENTS } from "../../bench/preflight";
import { rotated, runInterleaved } from "../../bench/rounds";

describe("benchmark flags", () => {
  const known = ["set", "get"];
  test("have defaults", () => {
    const all = {
      only: null,
      against: null,
      rounds: 5,
      seconds: null,
      isQuick: false,
      jsonFile: null,
      isListing: false,
    };
    expect(readFlags([], known)).toEqual(all);
    expect(readFlags(["--quick"], known)).toEqual({ ...all, rounds: 1, isQuick: true });
    expect(readFlags(["--quick", "--rounds", "3"], known).rounds).toBe(3);
  });
  test("select scenarios and an output file", () => {
    const { jsonFile, only } = readFlags(["--only", "get,set", "--json", "x.json"], known);
    expect(only).toEqual(["get", "set"]);
    expect(jsonFile).toBe("x.json");
  });
  test("select a base commit and the measurement duration", () => {
    const flags = readFlags(["--against", "main", "--rounds", "3", "--seconds", "1"], known);
    expect(flags).toMatchObject({ against: "main", rounds: 3, seconds: 1 });
    expect(resolveRunSettings(flags)).toEqual({
      rounds: 3,
      isQuick: false,
      seconds: 1,
      warmUpSeconds: 12,
    });
    expect(resolveRunSettings(readFlags([], known))).toMatchObject({
      seconds: 5,
      warmUpSeconds: 60,
    });
    expect(resolveRunSettings(readFlags(["--quick"], known))).toMatchObject({
      seconds: 2,
      warmUpSeconds: 4,
    });
  });
  test("are rejected if invalid", () => {
    const senseless = ["--rounds 0", "--rounds two", "--seconds 0.5", "--fast", "set"];
    for (const words of senseless) {
      expect(() => readFlags(words.split(" "), known)).toThrow();
    }
    expect(() => readFlags(["--against", "main", "--only", "set"], known)).toThrow("--only");
    expect(() => readFlags(["--only", "got"], known)).toThrow("there are set, get");
  });
});

describe("preflight checks", () => {
  test("report a missing program and how to install it", () => {
    const missing = new Set(["wrk", "redis-cli", "redis-benchmark"]);
    expect(checkRequirements(REQUIREMENTS, (program) => !missing.has(program))).toBe(
      "missing: redis-benchmark, redis-cli, wrk; install: apt-get install redis-tools wrk",
    );
  });
  test("reject an in-memory file system", () => {
    expect(checkDisk("/tmp", "tmpfs")).toContain("set TMPDIR");
    expect(checkDisk("/tmp", "ext4")).toBeNull();
    expect(findFileSystemType("/proc")).toBe("proc");
    expect(findFileSystemType("/proc/self")).toBe("proc");
  });
  test("report nothing if everything is installed", () => {
    expect(checkRequirements(REQUIREMENTS, () => true)).toBeNull();
  });
});

describe("measurement order", () => {
  test("rotates which contestant goes first", () => {
    expect(rotated(["a", "b", "c"], 4)).toEqual(["b", "c", "a"]);
    expect(rotated([], 3)).toEqual([]);
  });
  test("runs compared measurements back to back", async () => {
    const seen: string[] = [];
    const plan = { rounds: 2, variants: [1, 64], systems: ["a", "b"] };
    await runInterleaved(plan, async ({ round, variant, system }) => {
      seen.push(`${round}:${variant}${system}`);
    });
    expect(seen).toEqual([
      ...["1:1a", "1:1b", "1:64b", "1:64a"],
      ...["2:1b", "2:1a", "2:64a", "2:64b"],
    ]);
  });
});

test("discovers every scenario in order, with columns and a description", async () => {
  const scenarios = await findScenarios();
  expect(scenarios.map(({ name }) => name).slice(0, 3)).toEqual(["client", "set", "get"]);
  for (const { about, columns, plots, title } of scenarios) {
    expect([about, title].every((text) => text.length > 0)).toBe(true);
    expect(Math.min(columns.length, plots.length)).toBeGreaterThan(0);
  }
});

test("extracts a version number from a line of text", () => {
  expect(parseVersion("etcd Version: 3.4.23")).toBe("3.4.23");
  expect(parseVersion("Redis server v=7.0.15 sha=00000000:0 malloc=jemalloc-5.3.0")).toBe("7.0.15");
  expect(parseVersion("wrk debian/4.1.0-3+b2 [epoll]")).toBe("4.1.0");
  expect(parseVersion("unknown")).toBe("unknown");
});
