/** Describes the machine and software that a benchmark ran on. */
import { readFileSync, statfsSync } from "node:fs";
import { cpus, release, tmpdir, totalmem } from "node:os";
import type { RunSettings } from "./lab";
import type { Facts } from "./measurement";
import { isOnPath } from "./preflight";

/** Returns the first line of a command's output. */
const firstLine = (...command: readonly string[]) =>
  Bun.spawnSync([...command])
    .stdout.toString()
    .split("\n")[0] ?? "";

/** Extracts a version number, or returns the whole line if it has none. */
export const parseVersion = (line: string) => /\d+(\.\d+)+/.exec(line)?.[0] ?? line;

const PROGRAMS = {
  node: "node",
  etcd: "etcd",
  redis: "redis-server",
  wrk: "wrk",
  kubernetes: "kube-apiserver",
};

/** Returns the versions of the installed programs. A scenario may need only some of them. */
const versions = () =>
  Object.fromEntries(
    Object.entries(PROGRAMS)
      .filter(([, program]) => isOnPath(program))
      .map(([name, program]) => [name, parseVersion(firstLine(program, "--version"))]),
  );

/** Looks up a folder's file system type in the mount table. */
export function findFileSystemType(folder: string): string {
  const device = statfsSync(folder).type;
  const mounts = readFileSync("/proc/mounts", "utf8").split("\n");
  const within = mounts
    .map((line) => line.split(" "))
    .filter(
      ([, mountPoint = ""]) => mountPoint === "/" || `${folder}/`.startsWith(`${mountPoint}/`),
    )
    .sort((left, right) => (right[1] ?? "").length - (left[1] ?? "").length);
  const [, , kind] = within[0] ?? [];
  return kind ?? `0x${device.toString(16)}`;
}

export function machineFacts({ isQuick, rounds }: RunSettings): Facts {
  const [processor] = cpus();
  const isDirty = firstLine("git", "status", "--porcelain", "--untracked-files=no", "src") !== "";
  return {
    startedAt: new Date().toISOString(),
    revision:
      (firstLine("git", "rev-parse", "--short", "HEAD") || "unknown") +
      (isDirty ? " with changes" : ""),
    cores: cpus().length,
    processor: processor?.model ?? "unknown",
    kernel: release(),
    memoryBytes: totalmem(),
    fileSystem: findFileSystemType(tmpdir()),
    versions: { bun: Bun.version, ...versions() },
    rounds,
    isQuick,
  };
}
