/**
 * Creates and finds the Unix socket on which the supervisor of a local development node receives
 * commands. Ordinarily, the socket is `dev-N.sock` in the data folder.
 *
 * Some folders cannot hold a socket, such as a Windows drive in WSL or a shared folder of a virtual
 * machine. The socket is then in a temporary folder, and `dev-N.sock` is a regular file with its
 * path, because these file systems may lack symbolic links too.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";

/** Returns the socket's path, relative if that is shorter, because its length is limited. */
export function socketPath(data: string, founder: number): string {
  const path = join(data, `dev-${founder}.sock`);
  return relative("", path).length < path.length ? relative("", path) : path;
}

/** Listens where `findSocket(path)` finds it. Returns a function that removes the files. */
export function createSocket(path: string, listen: (unix: string) => void): () => void {
  try {
    listen(path);
    return () => rmSync(path, { force: true });
  } catch {
    // File systems refuse with different codes. Any other cause fails the second attempt too.
    return createTemporarySocket(path, listen);
  }
}

function createTemporarySocket(path: string, listen: (unix: string) => void): () => void {
  const folder = mkdtempSync(resolve(tmpdir(), "balsa-dev-"));
  const unix = join(folder, "control.sock");
  const remove = (): void => {
    rmSync(folder, { force: true, recursive: true });
    rmSync(path, { force: true });
  };
  try {
    listen(unix);
    writeFileSync(path, unix);
    return remove;
  } catch (error) {
    remove();
    throw error;
  }
}

/** Returns the path to connect to, or null if there is no socket. */
export function findSocket(path: string): string | null {
  try {
    const unix = statSync(path).isFile() ? readFileSync(path, "utf8") : path;
    return existsSync(unix) ? unix : null;
  } catch {
    // The supervisor has not started, or has just exited.
    return null;
  }
}
