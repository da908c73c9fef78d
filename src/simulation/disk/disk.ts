/**
 * An in-memory disk with the failure modes of a real one. A process accesses it through `mount`. A
 * test or the fault injector holds the disk itself and injects faults.
 *
 * The disk has no randomness or clock of its own, so the same calls with the same `random` values
 * leave the same bytes.
 */
import type { Clock } from "../../actors/runtime/clock";
import { StartupError } from "../../model/errors";
import { type File, type FileSystem, NoSpaceError } from "../../store/ports";
import { type DiskFault, type DiskOperation, ProcessDiedError } from "./disk-faults";
import { drawKeepProbability, type Random, StoredFile } from "./stored-file";

export type { DiskFault, DiskOperation } from "./disk-faults";

/** The write counts of some files at one point in time. */
export type DiskMark = readonly { readonly file: StoredFile; readonly written: number }[];

/** A directory change that has not been synced. */
interface NameChange {
  readonly removed: string | null;
  readonly added: { readonly name: string; readonly file: StoredFile } | null;
}

export class SimulatedDisk {
  /** Maximum total size of all files. */
  capacityBytes = Number.POSITIVE_INFINITY;
  readOnly = false;
  /** Duration of a background sync. A null result makes the sync hang forever. */
  syncDelayMs: () => number | null = () => 0;
  /** The least duration of a background sync, whatever `syncDelayMs` returns. */
  syncMsMin = 0;
  /** Called before each operation. Returns the fault to inject, or null. */
  onOperation: (operation: DiskOperation) => DiskFault | null = () => null;

  /** Number of failed background and blocking syncs. The data they covered is lost. */
  failedSyncs = 0;

  #names = new Map<string, StoredFile>();
  #durableNames = new Map<string, StoredFile>();
  #unsynced: NameChange[] = [];
  #mount: Mount | null = null;

  /** Returns a file system for one process. Only one mount can hold the lock at a time. */
  mount(clock: Pick<Clock, "setTimeout">): FileSystem {
    return new Mount(this, clock);
  }

  /** Simulates a process crash. Unsynced writes remain readable. */
  kill(): void {
    this.#mount?.die();
    this.#mount = null;
  }

  /** Simulates a power loss. Each unsynced change is kept, dropped or torn. */
  crash(random: Random): void {
    this.kill();
    const keepChance = drawKeepProbability(random);
    for (const change of this.#unsynced) {
      if (random() < keepChance) apply(this.#durableNames, change);
    }
    this.#unsynced = [];
    this.#names = new Map(this.#durableNames);
    // Sort by name so that random numbers are consumed in a deterministic order.
    const files = new Set([...this.#names].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, f]) => f));
    for (const file of files) file.crash(random);
  }

  /** Flips one bit in the byte at `offset`. */
  flipBit(name: string, offset: number, bit = 0): void {
    this.file(name).flipBit(offset, bit);
  }

  /** Truncates a file to `size` bytes. */
  cut(name: string, size: number): void {
    this.file(name).cut(size);
  }

  /** Removes a file durably. */
  lose(name: string): void {
    this.#names.delete(name);
    this.#durableNames.delete(name);
  }

  /** Removes all files durably. */
  erase(): void {
    this.#names.clear();
    this.#durableNames.clear();
    this.#unsynced = [];
  }

  list(): readonly string[] {
    return [...this.#names.keys()].sort();
  }

  /** Returns the named file. Throws if it does not exist. */
  file(name: string): StoredFile {
    const file = this.#names.get(name);
    if (!file) throw new Error(`no such file: ${name}`);
    return file;
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** Returns the file if its directory entry is durable, otherwise null. */
  durableFile(name: string): StoredFile | null {
    return this.#durableNames.get(name) ?? null;
  }

  /** Records the unsynced writes of files whose names start with `prefix`. */
  mark(prefix: string): DiskMark {
    const mark: { file: StoredFile; written: number }[] = [];
    for (const [name, file] of this.#names) {
      const { settled, written } = file;
      if (settled < written && name.startsWith(prefix)) mark.push({ file, written });
    }
    return mark;
  }

  /** Returns a copy of the disk without any unsynced data. */
  durableCopy(): SimulatedDisk {
    const copy = new SimulatedDisk();
    for (const [name, file] of this.#durableNames) {
      const durable = file.durableCopy();
      copy.#names.set(name, durable);
      copy.#durableNames.set(name, durable);
    }
    return copy;
  }

  /** Replaces all files with those of an earlier `durableCopy`, which must not be used again. */
  rollBackTo(copy: SimulatedDisk): void {
    this.erase();
    this.#names = new Map(copy.#names);
    for (const [name, file] of this.#names) this.#durableNames.set(name, file);
  }

  /** Sum of all file sizes. */
  get usedBytes(): number {
    let used = 0;
    for (const file of this.#names.values()) used += file.size;
    return used;
  }

  /** Free space. Usage can exceed the capacity when a power loss restores deleted files. */
  get roomBytes(): number {
    return Math.max(0, this.capacityBytes - this.usedBytes);
  }

  /** Called by `Mount`. */
  takeLock(mount: Mount): void {
    if (this.#mount !== null) {
      throw new StartupError("data_locked", "the simulated disk is held by a running process");
    }
    this.#mount = mount;
  }

  /** Called by `Mount`. */
  releaseLock(mount: Mount): void {
    if (this.#mount === mount) this.#mount = null;
  }

  /** Called by `Mount`. */
  change(change: NameChange): void {
    apply(this.#names, change);
    this.#unsynced.push(change);
  }

  /** Called by `Mount`. */
  syncNames(): void {
    for (const change of this.#unsynced) apply(this.#durableNames, change);
    this.#unsynced = [];
  }
}

/** Whether all marked writes have been synced. Not meaningful after a failed sync. */
export const isSettled = (mark: DiskMark): boolean =>
  mark.every(({ file, written }) => file.settled >= written);

function apply(names: Map<string, StoredFile>, { removed, added }: NameChange): void {
  if (removed !== null) names.delete(removed);
  if (added) names.set(added.name, added.file);
}

const inputOutputError = (operation: DiskOperation) =>
  new Error(`EIO: the simulated disk failed to ${operation.kind} ${operation.name}`);

const syncError = ({ kind }: DiskFault, operation: DiskOperation) =>
  kind === "noSpace" ? new NoSpaceError("the simulated disk is full") : inputOutputError(operation);

/** One process's view of the disk. It is unusable after the process is killed. */
export class Mount implements FileSystem {
  #alive = true;

  constructor(
    readonly disk: SimulatedDisk,
    readonly clock: Pick<Clock, "setTimeout">,
  ) {}

  die(): void {
    this.#alive = false;
  }

  get alive(): boolean {
    return this.#alive;
  }

  /** Calls the disk's fault hook. Returns the fault that the operation must simulate, if any. */
  begin(operation: DiskOperation): DiskFault | null {
    if (!this.#alive) throw new ProcessDiedError("this process has died");
    const fault = this.disk.onOperation(operation);
    if (fault?.kind === "crash") {
      this.disk.kill();
      this.#alive = false;
      throw new ProcessDiedError(`killed before it could ${operation.kind} ${operation.name}`);
    }
    return fault;
  }

  /** Applies faults to an atomic operation. */
  #perform(operation: DiskOperation): void {
    const fault = this.begin(operation);
    if (fault?.kind === "noSpace") throw new NoSpaceError("the simulated disk is full");
    if (fault || this.disk.readOnly) throw inputOutputError(operation);
  }

  lock(): void {
    this.disk.takeLock(this);
  }

  unlock(): void {
    this.disk.releaseLock(this);
  }

  list(): readonly string[] {
    return this.disk.list();
  }

  exists(name: string): boolean {
    return this.disk.has(name);
  }

  open(name: string, options: { readonly create: boolean }): File {
    if (options.create && !this.disk.has(name)) {
      this.#perform({ kind: "create", name });
      this.disk.change({ removed: null, added: { name, file: new StoredFile() } });
    }
    return new OpenFile(this, name, this.disk.file(name));
  }

  rename(from: string, to: string): void {
    this.#perform({ kind: "rename", name: from });
    this.disk.change({ removed: from, added: { name: to, file: this.disk.file(from) } });
  }

  remove(name: string): void {
    this.#perform({ kind: "remove", name });
    if (!this.disk.has(name)) throw new Error(`ENOENT: the simulated disk has no file ${name}`);
    this.disk.change({ removed: name, added: null });
  }

  syncDirectory(): void {
    this.#perform({ kind: "syncDirectory", name: "" });
    this.disk.syncNames();
  }

  describe(name: string): string {
    return `/simulated/${name}`;
  }
}

class OpenFile implements File {
  constructor(
    private readonly mount: Mount,
    private readonly name: string,
    private readonly stored: StoredFile,
  ) {}

  size(): number {
    return this.stored.size;
  }

  read(position: number, length: number): Uint8Array {
    const operation = { kind: "read", name: this.name } as const;
    if (this.mount.begin(operation)) throw inputOutputError(operation);
    return this.stored.read(position, length);
  }

  write(position: number, bytes: Uint8Array): void {
    for (let written = 0; written < bytes.length;) {
      written += this.#writePart(position + written, bytes.subarray(written));
    }
  }

  /** Returns the number of bytes written, which a fault can make less than requested. */
  #writePart(position: number, bytes: Uint8Array): number {
    const operation = { kind: "write", name: this.name } as const;
    const fault = this.mount.begin(operation);
    if (fault?.kind === "ioError" || this.mount.disk.readOnly) throw inputOutputError(operation);
    const limit = fault && "bytesTaken" in fault ? fault.bytesTaken : bytes.length;
    const availableBytes = this.stored.size + this.mount.disk.roomBytes - position;
    const taken = Math.max(0, Math.min(bytes.length, limit, availableBytes));
    if (taken > 0) this.stored.write(position, bytes.subarray(0, taken));
    if (fault?.kind === "noSpace" || (taken === 0 && bytes.length > 0)) {
      throw new NoSpaceError("the simulated disk is full");
    }
    return taken;
  }

  dataSync(): void {
    const operation = { kind: "sync", name: this.name } as const;
    const fault = this.mount.begin(operation);
    if (fault) {
      this.mount.disk.failedSyncs++;
      this.stored.lose(this.stored.written);
      throw syncError(fault, operation);
    }
    this.stored.settle(this.stored.written);
  }

  startDataSync(done: (error: Error | null) => void): void {
    const operation = { kind: "sync", name: this.name } as const;
    const fault = this.mount.begin(operation);
    const written = this.stored.written;
    const delayMs = this.mount.disk.syncDelayMs();
    if (delayMs === null) return;
    const syncMs = Math.max(delayMs, this.mount.disk.syncMsMin);
    this.mount.clock.setTimeout(() => {
      if (!this.mount.alive) return;
      if (fault) {
        this.mount.disk.failedSyncs++;
        this.stored.lose(written);
      } else this.stored.settle(written);
      done(fault ? syncError(fault, operation) : null);
    }, syncMs);
  }

  close(): void {}
}
