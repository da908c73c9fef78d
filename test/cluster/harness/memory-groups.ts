/** Runs nodes under a memory limit, in control groups below the group of the test process. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { requires } from "../../support/requirements";

let created = 0;

export class MemoryGroup {
  readonly #path: string;
  readonly #isVersion1: boolean;

  /** Throws if this process may not create control groups. */
  constructor(limitBytes: number) {
    const membership = readFileSync("/proc/self/cgroup", "utf8");
    const version1 = /^\d+:memory:(.*)$/m.exec(membership)?.[1];
    const version2 = /^0::(.*)$/m.exec(membership)?.[1] ?? "/";
    this.#isVersion1 = version1 !== undefined;
    const parent = join("/sys/fs/cgroup", this.#isVersion1 ? `memory${version1}` : version2);
    this.#path = join(parent, `balsa-test-${process.pid}-${++created}`);
    mkdirSync(this.#path);
    try {
      const file = this.#isVersion1 ? "memory.limit_in_bytes" : "memory.max";
      writeFileSync(join(this.#path, file), `${limitBytes}`, { flag: "r+" });
      // Version 1 counts socket buffers only if they have a limit, which this one never reaches.
      if (this.#isVersion1) writeFileSync(this.#socketFile("limit"), `${2 ** 40}`, { flag: "r+" });
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  /** A command prefix that runs a program in this group. */
  get wrapper(): readonly string[] {
    const script = 'echo $$ > "$0" && exec "$@"';
    return ["sh", "-c", script, join(this.#path, "cgroup.procs")];
  }

  /** The number of processes that the kernel has killed for lack of memory. */
  get kills(): number {
    return this.#count(this.#isVersion1 ? "memory.oom_control" : "memory.events", "oom_kill");
  }

  /** The memory in use that the kernel cannot reclaim. */
  get anonymousBytes(): number {
    return this.#count("memory.stat", this.#isVersion1 ? "rss" : "anon");
  }

  /** That memory and the socket buffers, which version 2 counts toward the limit. */
  get bytesWithSockets(): number {
    const socketBytes = this.#isVersion1
      ? Number(readFileSync(this.#socketFile("usage"), "utf8"))
      : this.#count("memory.stat", "sock");
    return this.anonymousBytes + socketBytes;
  }

  /** The group must be empty. */
  remove(): void {
    if (existsSync(this.#path)) rmdirSync(this.#path);
  }

  #socketFile(kind: "limit" | "usage"): string {
    return join(this.#path, `memory.kmem.tcp.${kind}_in_bytes`);
  }

  #count(file: string, name: string): number {
    const text = readFileSync(join(this.#path, file), "utf8");
    return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text)?.[1]);
  }
}

function probe(): boolean {
  try {
    new MemoryGroup(2 ** 30).remove();
    return true;
  } catch {
    return false;
  }
}

/** Whether this process can create control groups. */
export const canLimitMemory = requires(probe(), "limiting memory needs Linux and, usually, root");
