/** The load generators' command lines and output parsing. */
import { describe, expect, test } from "bun:test";
import { benchmarkCommand, readBenchmark } from "../../bench/load/etcd-benchmark";
import { setsOfNewKeys } from "../../bench/load/load";
import { runToCompletion } from "../../bench/load/programs";
import { readRedis, redisCommand } from "../../bench/load/redis-benchmark";
import { readWrk, wrkCommand } from "../../bench/load/wrk";
import { createKeySequence, preloadSequence, presentKey } from "../../bench/peers/key-sequences";

const url = "http://127.0.0.1:1";
const present = { ...setsOfNewKeys, keys: { kind: "present", count: 500 } } as const;

describe("wrk", () => {
  test("runs one thread and passes the script's arguments last", () => {
    const sequence = { prefix: "abcdefghi", order: "sequential", from: 0 } as const;
    const command = wrkCommand({ url, dialect: "etcd", load: setsOfNewKeys, sequence });
    const [own, script] = [command.slice(0, command.indexOf("--")), command.join(" ")];
    expect(own.slice(0, 9)).toEqual(["wrk", "-t", "1", "-c", "64", "-d", "5s", "--timeout", "20s"]);
    expect(own.at(-1)).toBe(url);
    expect(script).toMatch(/ dialect=\S+\/etcd\.lua prefix=abcdefghi sets=100 value=256 keys=0 /);
    expect(script).toEndWith("order=sequential from=0 stale=no");
  });
  test("receives the number of preloaded keys", () => {
    const sequence = createKeySequence(present);
    const stale = { ...present, isStale: true };
    const command = wrkCommand({ url, dialect: "balsa", load: stale, sequence }).join(" ");
    expect(command).toContain(" prefix=present00 ");
    expect(command).toEndWith("keys=500 order=random from=0 stale=yes");
  });
  test("reports errors separately from successful requests", () => {
    const output = [
      "Running 5s test @ http://127.0.0.1:1",
      'result {"seconds":5.0,"requests":100,"refused":7,"broken":3,' +
        '"p50Ms":1.5,"p99Ms":9,"p999Ms":12,"nextKey":101}',
    ].join("\n");
    expect(readWrk({ output, cpuSeconds: 0.25 })).toEqual({
      seconds: 5,
      requests: 93,
      refused: 7,
      broken: 3,
      p50Ms: 1.5,
      p99Ms: 9,
      p999Ms: 12,
      nextKey: 101,
      clientCpuSeconds: 0.25,
    });
  });
  test("throws with the output if there is no result line", () => {
    const nothing = { output: "unable to connect", cpuSeconds: 0 };
    expect(() => readWrk(nothing)).toThrow("unable to connect");
  });
});

describe("redis-benchmark", () => {
  const output = [
    "SET: rps=0.0 (overall: -nan) avg_msec=-nan (overall: -nan)\r",
    '"test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms",' +
      '"p99_latency_ms","max_latency_ms"',
    '"SET","20000.00","1.1","0.5","1.000","2.0","3.500","9.9"',
  ].join("\n");

  test("draws new keys from a range much larger than the run", () => {
    const command = redisCommand({ port: 1, load: setsOfNewKeys, requests: 1000 }).join(" ");
    expect(command).toContain("-t set -c 64 -n 1000 -r 1000000000 -d 256");
    const gets = redisCommand({ port: 1, load: { ...present, setPercent: 0 }, requests: 9 });
    expect(gets.join(" ")).toContain("-t get -c 64 -n 9 -r 500 ");
  });
  test("rejects a mixed load", () => {
    const load = { ...present, setPercent: 50 };
    expect(() => redisCommand({ port: 1, load, requests: 9 })).toThrow("does not mix");
  });
  test("parses the one-row result table", () => {
    expect(readRedis({ output, cpuSeconds: 1 }, 40_000)).toEqual({
      seconds: 2,
      requests: 40_000,
      refused: 0,
      broken: 0,
      p50Ms: 1,
      p99Ms: 3.5,
      p999Ms: null,
      clientCpuSeconds: 1,
    });
  });
  test("throws on unexpected columns", () => {
    const old = { output: output.replace("p99_latency_ms", "99%"), cpuSeconds: 0 };
    expect(() => readRedis(old, 1)).toThrow("wrote no p99_latency_ms");
  });
});

describe("etcd's load generator", () => {
  const load = { request: "put", connections: 100, clients: 1_000, requests: 5_000 } as const;
  const output = [
    "Summary:",
    "  Total:\t2.5 secs.",
    "  Requests/sec:\t1999.6",
    "Latency distribution:",
    "  50% in 0.0015 secs.",
    "  95% in 0.002 secs.",
    "  99% in 0.0035 secs.",
    "  99.9% in 0.009 secs.",
  ].join("\n");

  test("shares connections to all nodes among its clients", () => {
    const command = benchmarkCommand(["127.0.0.1:1", "127.0.0.1:2"], load).join(" ");
    expect(command).toContain("--endpoints 127.0.0.1:1,127.0.0.1:2 --precise");
    expect(command).toContain("--conns 100 --clients 1000 put --total 5000 ");
    const range = benchmarkCommand(["127.0.0.1:1"], { ...load, request: "range" });
    expect(range.slice(-4)).toEqual(["range", "--total", "5000", "k"]);
  });
  test("reports errors separately from successful requests", () => {
    const failed = `${output}\nError distribution:\n  [3]\tone\n  [4]\tother\n`;
    const report = {
      seconds: 2.5,
      requests: 4999,
      refused: 0,
      broken: 0,
      p50Ms: 1.5,
      p99Ms: 3.5,
      p999Ms: null,
      clientCpuSeconds: 1,
    };
    expect(readBenchmark({ output, cpuSeconds: 1 })).toEqual(report);
    expect(readBenchmark({ output: failed, cpuSeconds: 1 })).toEqual({ ...report, broken: 7 });
  });
  test("throws with the output if no request succeeded", () => {
    expect(() => readBenchmark({ output: "dial error", cpuSeconds: 0 })).toThrow("dial error");
  });
});

describe("key sequences", () => {
  test("give every load new 18-byte keys", () => {
    const prefixes = Array.from({ length: 50 }, () => createKeySequence(setsOfNewKeys).prefix);
    expect(new Set(prefixes).size).toBe(50);
    expect(prefixes.every((prefix) => /^[0-9a-z]{9}$/.test(prefix))).toBe(true);
    expect(presentKey(42)).toBe("present00000000042");
  });
  test("set each key once during a fill", () => {
    expect(preloadSequence(7)).toEqual({ prefix: "present00", order: "once", from: 7 });
  });
});

describe("runToCompletion", () => {
  test("throws with the output of a failed program", async () => {
    const failing = runToCompletion([
      process.execPath,
      "-e",
      "console.error('no way'); process.exit(3)",
    ]);
    expect(failing).rejects.toThrow(/exited 3: no way/);
  });
  test("returns the output and CPU time of a successful program", async () => {
    const { cpuSeconds, output } = await runToCompletion([
      process.execPath,
      "-e",
      "console.log(1)",
    ]);
    expect(output).toBe("1\n");
    expect(cpuSeconds).toBeGreaterThan(0);
  });
});
