/** What a node knows about its cluster's files in the target. It outlasts changes of its role. */
import { membersOf } from "../../model/types";
import type { KvReader } from "../../store/kv/kv-reader";
import type { ClusterView } from "../members/cluster-view";
import type { RaftActor } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import { findBackups, isForeign, type StoredBackup } from "./backup-names";
import { BackupPruner, type PruneResult } from "./backup-pruner";
import type { BackupRun } from "./backup-run";
import { DamagedUploadError } from "./backup-target";

export interface BackupCatalogOptions {
  readonly schedule: { readonly writer: string };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly raft: Pick<RaftActor, "configuration">;
  readonly projection: Pick<KvReader, "access" | "revision">;
  readonly view: Pick<ClusterView, "backupWriterOf">;
}

/** This many failed uploads are remembered, which covers the retries of three days. */
const FAILED_UPLOADS_MAX = 1000;

export class BackupCatalog {
  readonly #options: BackupCatalogOptions;
  readonly #pruner: BackupPruner;
  readonly #damagePruner: BackupPruner;
  #newest: StoredBackup | null = null;
  #failedUploads: readonly string[] = [];
  /** Backups known to be damaged. Other nodes cannot detect that, so every run deletes them. */
  #damagedUploads: readonly string[] = [];
  #retentionFailures = 0;

  constructor(options: BackupCatalogOptions) {
    this.#options = options;
    this.#pruner = new BackupPruner(options.clock);
    this.#damagePruner = new BackupPruner(options.clock);
  }

  /** The newest backup that this node knows of. */
  get newest(): StoredBackup | null {
    return this.#newest;
  }

  /** The names of this node's failed uploads. A file with such a name may be damaged. */
  get failedUploads(): readonly string[] {
    return this.#failedUploads;
  }

  get hasDamagedUploads(): boolean {
    return this.#damagedUploads.length > 0;
  }

  /** How many calls of `deleteExpired` have left files behind. */
  get retentionFailures(): number {
    return this.#retentionFailures;
  }

  /** Whether no key and no account has changed since the backup. Lease renewals do not count. */
  isCurrent(backup: StoredBackup | null): boolean {
    const { access, revision } = this.#options.projection;
    return backup !== null && backup.revision === revision && backup.lastIndex >= access.index;
  }

  /** A time in the future would hide overdue changes, so it counts as the time of discovery. */
  noteNewest(backup: StoredBackup | null): void {
    if (backup?.name === this.#newest?.name) return;
    const nowWallMs = this.#options.clock.wallMs();
    this.#newest = backup && { ...backup, wallMs: Math.min(backup.wallMs, nowWallMs) };
  }

  /** Returns the newest of these files that a member has stored, except failed uploads. */
  findNewest(names: readonly string[]): StoredBackup | null {
    const own = findBackups(this.selectOwn(names));
    return own.find(({ name }) => !this.#failedUploads.includes(name)) ?? null;
  }

  /** Returns the files that members of this cluster have stored. */
  selectOwn(names: readonly string[]): readonly string[] {
    const { raft, schedule, view } = this.#options;
    const peers = membersOf(raft.configuration).flatMap(({ id }) => view.backupWriterOf(id) ?? []);
    return names.filter((name) => !isForeign(name, [schedule.writer, ...peers]));
  }

  /** A retry within the same second can repeat the name of a failed upload. */
  onUploadStarted(name: string): void {
    this.#failedUploads = this.#failedUploads.filter((failed) => failed !== name);
    this.#damagedUploads = this.#damagedUploads.filter((damaged) => damaged !== name);
  }

  onUploadFailed(name: string, error: unknown): void {
    this.#failedUploads = [name, ...this.#failedUploads].slice(0, FAILED_UPLOADS_MAX);
    if (error instanceof DamagedUploadError) {
      this.#damagedUploads = [name, ...this.#damagedUploads].slice(0, FAILED_UPLOADS_MAX);
    }
  }

  async deleteExpired(run: BackupRun, names: readonly string[]): Promise<PruneResult> {
    const result = await this.#pruner.prune(run, names);
    if (result.failure !== null) this.#retentionFailures++;
    return result;
  }

  /** The file of any other failed upload stays, because it may be the best backup. */
  async deleteDamaged(run: BackupRun): Promise<void> {
    if (run.isAborted) return;
    const { deleted, failure } = await this.#damagePruner.prune(run, this.#damagedUploads);
    this.#damagedUploads = this.#damagedUploads.filter((name) => !deleted.has(name));
    if (failure === null) return;
    const [file = ""] = this.#damagedUploads;
    this.#options.logger("warn", `a damaged backup cannot be deleted: ${failure}`, { file });
  }
}
