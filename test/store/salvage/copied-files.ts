/** A copy of a data directory that a test can damage, and that has no way to write. */
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { replaceFile } from "../../../src/store/directory/data-files";
import { salvage } from "../../../src/store/salvage/salvage";
import { FakeClock } from "../../support/fake-clock";

export const BLOCK_BYTES = 4096;

export class CopiedFiles {
  files = new Map<string, Uint8Array>();
  /** The offsets at which reads fail, by file. */
  badSectors = new Map<string, number[]>();

  constructor(readonly label: string) {}

  static of(disk, label = "data") {
    const copy = new CopiedFiles(label);
    for (const name of disk.list()) {
      const file = disk.file(name);
      copy.files.set(name, file.read(0, file.size));
    }
    return copy;
  }

  /** Returns a writable disk with these files. Bad sectors become zeros, as in a copy by `dd`. */
  toDisk() {
    const disk = new SimulatedDisk();
    const files = disk.mount(new FakeClock());
    for (const name of this.list()) replaceFile(files, name, [this.readable(name)]);
    return disk;
  }

  clone() {
    const copy = new CopiedFiles(this.label);
    for (const [name, bytes] of this.files) copy.files.set(name, bytes.slice());
    return copy;
  }

  list = () => [...this.files.keys()].sort();
  named = (prefix: string) => this.list().filter((name) => name.startsWith(prefix));
  exists = (name: string) => this.files.has(name);
  describe = (name: string) => `/${this.label}/${name}`;

  open(name: string) {
    const bytes = this.files.get(name);
    if (bytes === undefined) throw new Error(`ENOENT: ${name}`);
    const read = (start: number, length: number) => {
      if (this.badSectors.get(name)?.some((offset) => offset >= start && offset < start + length))
        throw Object.assign(new Error("EIO"), { code: "EIO" });
      return bytes.slice(start, start + length);
    };
    return { size: () => bytes.length, read, close() {} };
  }

  /** The bytes of a file, with zeros for each block that has a bad sector. */
  readable(name: string) {
    const bytes = Buffer.from(this.files.get(name));
    for (const offset of this.badSectors.get(name) ?? []) {
      const start = offset - (offset % BLOCK_BYTES);
      bytes.subarray(start, start + BLOCK_BYTES).fill(0);
    }
    return bytes;
  }
}

export function salvageNow(directories) {
  const steps = salvage(directories);
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value;
  }
}
