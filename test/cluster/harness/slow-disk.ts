/**
 * Slows every sync of any program: of files and directories, blocking or in the background. Writes
 * stay fast, and nothing is really synced. It needs Linux 5.19 and `gcc`.
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The fields of `struct control` in `slow-disk.c`. */
const [SYNC_MS, IS_STALLED, MAIN_THREAD_SYNCS] = [0, 1, 2];

function build(program: string): void {
  const source = join(import.meta.dir, "slow-disk.c");
  const { stderr, success } = Bun.spawnSync(["gcc", "-o", program, source]);
  if (!success) throw new Error(`cannot compile ${source}: ${stderr}`);
}

export class SlowDisk {
  /** The command that runs a program on this disk. */
  readonly wrapper: readonly string[];
  readonly #control: Int32Array;

  /** Keeps its files in `folder`, which disks with different IDs can share. */
  constructor(folder: string, id: number, syncMs = 0) {
    const [program, control] = [join(folder, "slow-disk"), join(folder, `slow-disk-${id}`)];
    if (!existsSync(program)) build(program);
    writeFileSync(control, Int32Array.of(syncMs, 0, 0));
    this.#control = new Int32Array(Bun.mmap(control).buffer);
    this.wrapper = [program, control];
  }

  /** The syncs that the program's main thread has started. */
  get blockingSyncs(): number {
    return Atomics.load(this.#control, MAIN_THREAD_SYNCS);
  }

  setSyncMs(ms: number): void {
    Atomics.store(this.#control, SYNC_MS, ms);
  }

  /** Completes no sync while `work` runs. */
  async whileStalled<Result>(work: () => Promise<Result>): Promise<Result> {
    Atomics.store(this.#control, IS_STALLED, 1);
    try {
      return await work();
    } finally {
      Atomics.store(this.#control, IS_STALLED, 0);
    }
  }
}
