/** Tracks file descriptors, which the simulated disk does not have. */
import type { SimulatedDisk } from "../../src/simulation/disk/disk";
import type { File } from "../../src/store/ports";

export interface OpenFiles {
  /** The names under which the files that are still open were opened. */
  names(): string[];
  /** Calls on a closed file, and closes during a background sync. */
  readonly misuses: string[];
}

/** Tracks the files that later mounts of `disk` open. */
export function trackOpenFiles(disk: SimulatedDisk): OpenFiles {
  const open = new Map<File, string>();
  const misuses: string[] = [];

  function track(file: File, name: string): File {
    let syncs = 0;
    const use = (call: string): File => {
      if (!open.has(file)) misuses.push(`${call} on closed ${name}`);
      return file;
    };
    open.set(file, name);
    return {
      size: () => use("size").size(),
      read: (position, length) => use("read").read(position, length),
      write: (position, bytes) => use("write").write(position, bytes),
      dataSync: () => use("sync").dataSync(),
      startDataSync(done) {
        syncs++;
        use("sync").startDataSync((error) => {
          syncs--;
          done(error);
        });
      },
      close() {
        if (syncs > 0) misuses.push(`close during a sync of ${name}`);
        use("close").close();
        open.delete(file);
      },
    };
  }

  const mount = disk.mount.bind(disk);
  disk.mount = (clock) => {
    const fileSystem = mount(clock);
    const openFile = fileSystem.open.bind(fileSystem);
    fileSystem.open = (name, options) => track(openFile(name, options), name);
    return fileSystem;
  };
  return { names: () => [...open.values()].sort(), misuses };
}
