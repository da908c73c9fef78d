/** A directory as the target of scheduled backups. All I/O is asynchronous, as it may be remote. */
import { randomUUID } from "node:crypto";
import { mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { type BackupTarget, PARTIAL_SUFFIX } from "../actors/backups/backup-target";
import { syncOutput } from "./sync";

export class BackupDirectory implements BackupTarget {
  constructor(readonly location: string) {}

  async list(prefix: string): Promise<readonly string[]> {
    await mkdir(this.location, { recursive: true, mode: 0o700 });
    return (await readdir(this.location)).filter((name) => name.startsWith(prefix));
  }

  /** A backup contains all values and the hashes of tokens, so only its owner may read it. */
  async upload(name: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const partial = join(this.location, `${name}.${randomUUID()}${PARTIAL_SUFFIX}`);
    try {
      await using file = await open(partial, "wx", 0o600);
      for await (const chunk of chunks) await file.writeFile(chunk);
      await syncOutput(file);
      await rename(partial, join(this.location, name));
    } finally {
      await rm(partial, { force: true });
    }
    // The new name must be durable before an older backup is deleted.
    await using directory = await open(this.location, "r");
    await syncOutput(directory);
  }

  remove(name: string): Promise<void> {
    return rm(join(this.location, name), { force: true });
  }
}
