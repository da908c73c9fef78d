/** Closes the files of a failed start, because an embedding application keeps running. */
import type { File, FileSystem } from "../ports";

/**
 * Runs `work`. If it throws, the files that it left open are closed. Otherwise they stay open, and
 * its file system remains usable.
 */
export function closeOnFailure<Result>(
  fileSystem: FileSystem,
  work: (fileSystem: FileSystem) => Result,
): Result {
  const opened = new Set<File>();
  let isWorking = true;
  try {
    return work({
      lock: () => fileSystem.lock(),
      unlock: () => fileSystem.unlock(),
      list: () => fileSystem.list(),
      exists: (name) => fileSystem.exists(name),
      open(name, options) {
        const file = fileSystem.open(name, options);
        return isWorking ? track(file, opened) : file;
      },
      rename: (from, to) => fileSystem.rename(from, to),
      remove: (name, options) => fileSystem.remove(name, options),
      syncDirectory: () => fileSystem.syncDirectory(),
      describe: (name) => fileSystem.describe(name),
    });
  } catch (error) {
    for (const file of opened) closeQuietly(file);
    throw error;
  } finally {
    isWorking = false;
  }
}

/** Keeps `file` in `opened` until it is closed. */
function track(file: File, opened: Set<File>): File {
  opened.add(file);
  return {
    size: () => file.size(),
    read: (position, length) => file.read(position, length),
    write: (position, bytes) => file.write(position, bytes),
    dataSync: () => file.dataSync(),
    startDataSync: (done) => file.startDataSync(done),
    close() {
      opened.delete(file);
      file.close();
    },
  };
}

function closeQuietly(file: File): void {
  try {
    file.close();
  } catch {
    // The caller reports the original failure, which explains more.
  }
}
