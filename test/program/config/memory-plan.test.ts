import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { describeAddressSpaceLimit, detectMemoryLimit } from "../../../src/platform/memory";
import { deriveQuota, planMemory, warnOfLargeQuota } from "../../../src/program/config/memory-plan";
import { sizePools, sumPools } from "../../../src/program/config/memory-pools";
import { readTuning } from "../../../src/program/config/tuning-config";

const MiB = 2 ** 20;
const MACHINE = 8192 * MiB;
const GROUPS = "/proc/self/cgroup";

test.each([
  ["the machine, on a system without these files", {}, MACHINE],
  ["a version 2 group", { [GROUPS]: "0::/a/b\n", "/sys/fs/cgroup/a/b/memory.max": "1000\n" }, 1000],
  [
    "an ancestor of an unlimited group",
    {
      [GROUPS]: "0::/a/b\n",
      "/sys/fs/cgroup/a/b/memory.max": "max\n",
      "/sys/fs/cgroup/a/memory.high": "2000\n",
    },
    2000,
  ],
  [
    "a version 1 container, whose own group is mounted as the root",
    {
      [GROUPS]: "5:cpu:/other\n4:memory,hugetlb:/docker/1f\n",
      "/sys/fs/cgroup/memory/memory.limit_in_bytes": "3000\n",
    },
    3000,
  ],
  [
    "a version 1 parent group that the container cannot see",
    {
      [GROUPS]: "4:memory:/ecs/task/1f\n",
      "/sys/fs/cgroup/memory/memory.limit_in_bytes": `${2 ** 63}\n`,
      "/sys/fs/cgroup/memory/memory.stat":
        "rss 7\nhierarchical_memory_limit 3500\nhierarchical_memsw_limit 9\n",
    },
    3500,
  ],
  [
    "the machine, if a version 1 group is unlimited",
    { [GROUPS]: "4:memory:/\n", "/sys/fs/cgroup/memory/memory.limit_in_bytes": `${2 ** 63}\n` },
    MACHINE,
  ],
  [
    "the soft limit of the process",
    { "/proc/self/limits": "Max stack size  10  10\nMax data size  4000  unlimited  bytes\n" },
    4000,
  ],
])("the memory limit comes from %s", (_, files, expected) => {
  expect(detectMemoryLimit((path) => files[path] ?? null, MACHINE)).toBe(expected);
});

test("a limit of the address space is named", () => {
  const describe = (data: string, all: string) =>
    describeAddressSpaceLimit(() => `Max data size  ${data}  9\nMax address space  ${all}  9\n`);
  expect(describe("unlimited", "unlimited")).toBeNull();
  expect(describe("2048", "4096")).toContain("(ulimit -d 2, ulimit -v 4)");
});

test("the quota is a third of the memory beyond the runtime's", () => {
  expect([100, 256, 1024].map((size) => deriveQuota(size * MiB) / MiB)).toEqual([4, 42, 298]);
});

test("buffers shrink only under a small memory limit", () => {
  expect(planMemory(4096 * MiB, 5).limits).toEqual({
    ...defaultLimits,
    quotaBytes: 5,
    watchStreamsMax: 8_192,
    installBytesMax: expect.any(Number),
    deleteResultsShareMax: 1.5 * (deriveQuota(4096 * MiB) / 5),
  });
  const { limits, storeLimits } = planMemory(256 * MiB, null);
  expect(limits).toMatchObject({ quotaBytes: 42 * MiB, largeBytesMax: 2 * MiB, proposalsMax: 512 });
  expect(limits).toMatchObject({ admissionWaitersMax: 8_192, readsMax: 8_192 });
  expect(limits).toMatchObject({ downloadBytesMax: 16 * MiB, watchBufferBytesMax: 16 * MiB });
  expect(Math.floor(limits.watchBytesMax / MiB)).toBe(21);
  expect(storeLimits.recentBytesMax).toBe(4 * MiB);
});

test.each([512, 1_024, 4_096])(
  "at %d MiB, the pools of each load fit into the spare copies",
  (size) => {
    const loads = ["writes", "reads", "watches", "backups"];
    const largest = Math.max(...loads.map((load) => sumPools(sizePools(size * MiB), load)));
    expect(largest).toBeWithin(size * MiB * 0.25, 2 * deriveQuota(size * MiB) + 1);
  },
);

test.each([
  [256, 100_000, 1_024],
  [1_024, 100_000, 2_048],
  [16_384, 17_500, 10_500],
  [16_384, 896, 1_024],
  [65_536, 1_000_000, 65_536],
])("%d MiB and %d connections allow %d watch streams", (size, connections, streams) => {
  expect(planMemory(size * MiB, null, connections).limits.watchStreamsMax).toBe(streams);
});

test("--quota-bytes takes a size, and an unsafe one logs a warning", () => {
  const read = (text: string) => readTuning(new Map([["quota-bytes", text]])).quotaBytes;
  expect(readTuning(new Map()).quotaBytes).toBeNull();
  for (const text of ["0MiB", "-1GiB", "100", "lots"]) {
    expect(() => read(text)).toThrow("is not a size such as 256MiB");
  }
  const lines: string[] = [];
  for (const text of ["42MiB", "1GiB"]) {
    warnOfLargeQuota((_, line) => lines.push(line), 256 * MiB, read(text));
  }
  expect(lines).toEqual([expect.stringContaining("exceeds the 42 MiB that are safe with 256 MiB")]);
});
