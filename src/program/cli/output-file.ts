/** Writes the files of `backup` and `report`. */
import { randomUUID } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { UsageError } from "./exit-codes";

/** Never replaces a device or pipe, which would turn `/dev/null` into a regular file. */
export function assertReplaceable(file: string, isForced: boolean): void {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found === undefined) {
    const folder = dirname(file);
    if (!existsSync(folder))
      throw new UsageError(`the folder ${folder} does not exist: create it first`);
    return;
  }
  if (!found.isFile()) {
    throw new UsageError(
      `${file} is not a regular file: specify one, or write to standard output with -`,
    );
  }
  if (isForced) return;
  throw new UsageError(`${file} exists: choose another file, or replace it with --force`);
}

/**
 * Writes to a temporary file and renames it after fsync, so that an incomplete file never replaces
 * a good one. Only its owner may read it, regardless of the permissions of the file that it
 * replaces, because a backup contains all keys and values.
 */
export async function writeAtomically<Result>(
  file: string,
  fill: (write: (chunk: Uint8Array | string) => Promise<void>) => Promise<Result>,
): Promise<Result> {
  // The name is unique, because another command may be writing the same file.
  const partial = `${file}.${randomUUID()}.partial`;
  const handle = await open(partial, "wx", 0o600);
  try {
    const result = await fill((chunk) => handle.writeFile(chunk));
    // Imported lazily, so that other commands start quickly.
    await (await import("../../platform/sync")).syncOutput(handle);
    await handle.close();
    await rename(partial, file);
    return result;
  } catch (error) {
    await handle.close();
    await rm(partial, { force: true });
    throw error;
  }
}
