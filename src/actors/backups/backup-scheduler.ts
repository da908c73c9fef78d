/**
 * Makes the leader store backups at an interval, if something has changed, and delete old ones.
 *
 * Every run starts from a listing of the target, so a crash or a new leader neither skips nor
 * repeats a backup. The state is read linearizably after the listing, so it is at least as new as
 * every listed backup. A leader that is deposed during an upload finishes it.
 */

import { gauge, type Metric } from "../../base/metric";
import { RequestError } from "../../model/errors";
import type { Backup } from "../../model/request";
import type { KvReader } from "../../store/kv/kv-reader";
import type { ClusterView } from "../members/cluster-view";
import { every, type Interval, type Module } from "../raft/module";
import type { RaftHost } from "../raft/raft-host";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import {
  findBackups,
  findExpired,
  isBehind,
  namePrefix,
  nextBackup,
  type StoredBackup,
} from "./backup-names";
import { BackupRun } from "./backup-run";
import type { BackupSource } from "./backup-source";
import type { BackupTarget } from "./backup-target";

export interface BackupSchedule {
  readonly target: BackupTarget;
  readonly intervalMs: number;
  /** How many backups are retained; at least 1. */
  readonly keep: number;
}

export interface BackupSchedulerOptions {
  readonly schedule: BackupSchedule;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly host: Pick<RaftHost, "isServing">;
  readonly projection: Pick<KvReader, "access" | "isRestoring" | "revision">;
  readonly source: BackupSource;
  readonly view: Pick<ClusterView, "clusterId">;
}

const CHECK_INTERVAL_MS = 250;
const READ_TIMEOUT_MS = 30_000;
/** A run fails if the target makes no progress for this long. */
export const BACKUP_STALL_MS = 120_000;
/** The delay after a failure doubles within these bounds, and never exceeds the interval. */
const RETRY_MS_MIN = 5_000;
const RETRY_MS_MAX = 300_000;

export class BackupScheduler implements Module {
  readonly #options: BackupSchedulerOptions;
  readonly #interval: Interval;
  #run: BackupRun | null = null;
  #dueMs = Number.NEGATIVE_INFINITY;
  #retryMs = RETRY_MS_MIN;
  #failures = 0;
  /** The newest backup that this node knows of. */
  #newest: StoredBackup | null = null;
  /** The wall time at which this node last saw that `#newest` had every change. */
  #currentAtMs = 0;
  /** The wall time since which this node leads, or null if it does not. */
  #leadsSinceMs: number | null = null;

  constructor(options: BackupSchedulerOptions) {
    this.#options = options;
    this.#interval = every(options.clock, CHECK_INTERVAL_MS, () => this.#check());
  }

  start(): void {
    this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
    this.#run?.abort("this node is shutting down");
  }

  metrics(): readonly Metric[] {
    const { clock, schedule } = this.#options;
    const failures = gauge("balsa_backup_failures_total", "Failed backup runs", this.#failures);
    const ofEveryNode: readonly Metric[] = [
      { ...failures, type: "counter" },
      gauge("balsa_backup_interval_seconds", "Time between backups", schedule.intervalMs / 1000),
    ];
    if (this.#leadsSinceMs === null) return ofEveryNode;
    const newest = this.#newest;
    const sinceMs = newest ? Math.max(newest.wallMs, this.#currentAtMs) : this.#leadsSinceMs;
    const ageMs = this.#isCurrent(newest) ? 0 : Math.max(0, clock.wallMs() - sinceMs);
    return [
      ...ofEveryNode,
      gauge(
        "balsa_backup_age_seconds",
        "Time since the newest backup last had every change; 0 while it has",
        Math.floor(ageMs / 1000),
      ),
      gauge(
        "balsa_backup_last_success_timestamp_seconds",
        "When the newest backup was taken; 0 if none is known",
        (newest?.wallMs ?? 0) / 1000,
      ),
    ];
  }

  #check(): void {
    const { clock, host, projection } = this.#options;
    this.#run?.abortIfStalled();
    if (this.#isCurrent(this.#newest)) this.#currentAtMs = clock.wallMs();
    if (!host.isServing || projection.isRestoring) {
      // Another leader may store backups meanwhile, so list the target as soon as this node leads.
      this.#leadsSinceMs = null;
      this.#dueMs = Number.NEGATIVE_INFINITY;
      return;
    }
    this.#leadsSinceMs ??= clock.wallMs();
    if (this.#run === null && clock.nowMs() >= this.#dueMs) void this.#runOnce();
  }

  /** Whether no key and no account has changed since the backup. Lease renewals do not count. */
  #isCurrent(backup: StoredBackup | null): boolean {
    const { access, revision } = this.#options.projection;
    return backup !== null && backup.revision === revision && backup.lastIndex >= access.index;
  }

  async #runOnce(): Promise<void> {
    const { clock, logger, schedule } = this.#options;
    const { intervalMs, target } = schedule;
    const startedAtMs = clock.nowMs();
    this.#run = new BackupRun({ clock, logger, target, stallMs: BACKUP_STALL_MS });
    try {
      this.#dueMs = startedAtMs + (await this.#backUpIfDue(this.#run));
      this.#retryMs = RETRY_MS_MIN;
    } catch (error) {
      this.#failures++;
      this.#dueMs = clock.nowMs() + Math.min(this.#retryMs, intervalMs);
      this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
      const reason = error instanceof Error ? error.message : String(error);
      logger("error", `a scheduled backup failed: ${reason}`, { target: target.location });
    } finally {
      this.#run = null;
    }
  }

  /** Returns the time until the next run. */
  async #backUpIfDue(run: BackupRun): Promise<number> {
    const { clock, logger, schedule, source, view } = this.#options;
    const prefix = namePrefix(view.clusterId);
    const newest = findBackups(await run.list(prefix))[0] ?? null;
    this.#newest = newest;
    const backup = await new Promise<Backup | RequestError>((resolve) =>
      source.open(null, READ_TIMEOUT_MS, resolve),
    );
    // This node has lost its quorum, which is not a failure of backups. The next leader continues.
    if (backup instanceof RequestError) return RETRY_MS_MIN;
    const stored = nextBackup(prefix, newest, backup, clock.wallMs());
    try {
      const waitMs = newest === null || isBehind(backup, newest) ? 0 : this.#waitMsAfter(newest);
      if (waitMs > 0) return waitMs;
      const bytes = await run.upload(stored.name, backup);
      logger("info", "stored a backup", { file: stored.name, bytes, revision: stored.revision });
    } finally {
      backup.release();
    }
    this.#newest = stored;
    for (const name of findExpired(await run.list(prefix), stored, schedule.keep)) {
      await run.remove(name);
    }
    return schedule.intervalMs;
  }

  /** A backup from the future was named by a wrong clock, and must not delay the next one. */
  #waitMsAfter(newest: StoredBackup): number {
    const { clock, schedule } = this.#options;
    if (this.#isCurrent(newest)) return schedule.intervalMs;
    return schedule.intervalMs - Math.abs(clock.wallMs() - newest.wallMs);
  }
}
