/** Keeps the backup of `--restore` open from a founder's pledge until it is restored. */
import { stat } from "node:fs/promises";
import { assert } from "../../base/assert";
import type { BackupOffer } from "../../model/enrollment";
import { StartupError } from "../../model/errors";
import { readChecksum } from "../../store/directory/restore";
import { readLocation } from "../config/backup-config";
import { listBackups, type OpenedBackup } from "../recovery/backups";
import { type EvidenceDependencies, RECHECK_MS } from "./earlier-cluster";

export interface FounderBackupOptions extends Omit<EvidenceDependencies, "logger"> {
  /** The value of `--restore`. */
  readonly path: string;
  /** Whether a failure of the first attempt is thrown instead of being offered to the peers. */
  readonly failsFast: boolean;
  open(isFirstAttempt: boolean): Promise<OpenedBackup>;
}

export class FounderBackup {
  #file: OpenedBackup | null = null;
  #last: { readonly offer: BackupOffer; readonly version: string; readonly atMs: number } | null =
    null;

  constructor(private readonly options: FounderBackupOptions) {}

  /** Opening can take a download, so it is repeated only after a failure or a change. */
  async offer(): Promise<BackupOffer> {
    const { clock } = this.options;
    const last = this.#last;
    if (last !== null && clock.nowMs() - last.atMs < RECHECK_MS) return last.offer;
    const version = await this.#readVersion();
    const isCurrent = last?.offer.kind === "opened" && last.version === version;
    const offer = isCurrent ? last.offer : await this.#open(last === null);
    this.#last = { offer, version, atMs: clock.nowMs() };
    return offer;
  }

  /** Hands the pledged file to a starting node, which must close it. Closes any other file. */
  release(pledgedChecksum: number | null): OpenedBackup | null {
    this.#last = null;
    if (pledgedChecksum === null) {
      void this.#close();
      return null;
    }
    const file = this.#file;
    assert(file !== null, "a founder keeps its pledged backup open");
    this.#file = null;
    return { ...file, pledgedChecksum };
  }

  async #close(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    await file?.[Symbol.asyncDispose]();
  }

  async #open(isFirstAttempt: boolean): Promise<BackupOffer> {
    const { failsFast, open } = this.options;
    await this.#close();
    try {
      this.#file = await open(isFirstAttempt);
      return { kind: "opened", path: this.#file.path, checksum: readChecksum(this.#file) };
    } catch (error) {
      await this.#close();
      const isUnreadable = error instanceof StartupError && error.code === "data_unreadable";
      if (!isUnreadable || (failsFast && isFirstAttempt)) throw error;
      return { kind: "unreadable", reason: error.message };
    }
  }

  /** Returns a text that changes with the backups at a location, and with any local file. */
  async #readVersion(): Promise<string> {
    const { environment, path } = this.options;
    // A single file has no listing, and an S3 object has no local metadata.
    const listed = await listBackups(readLocation(path), environment).catch(() => []);
    const describe = async (file: string) => {
      const stats = await stat(file).catch(() => null);
      return stats?.isFile() ? [file, stats.ino, stats.size, stats.ctimeMs] : [file];
    };
    return (await Promise.all([path, ...listed.map((one) => one.path)].map(describe))).join();
  }
}
