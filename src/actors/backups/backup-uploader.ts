/**
 * Stores a backup if one is due, and deletes old ones. One run (`backUpIfDue`):
 *
 * 1. Lists the target. Nothing else records earlier runs, so a crash or a new leader neither skips
 *    nor repeats a backup.
 * 2. Reads the state linearizably, so that it is at least as new as every listed backup.
 * 3. Uploads it, if it has changed and the interval has passed. A deposed leader finishes this.
 * 4. Lists again. A restore finds only what is listed, so the upload counts as failed until then.
 * 5. Deletes this cluster's backups that are not retained. If that fails, every run repeats it.
 *
 * Step 2 does not depend on the node's role, so a deposed leader or a follower can make a run too.
 * Uploads can therefore overlap. Step 5 of one then cancels or deletes a redundant other, which is
 * not a failure.
 */

import { RequestError } from "../../model/errors";
import type { Backup } from "../../model/request";
import type { ClusterView } from "../members/cluster-view";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import { formatCount } from "../runtime/status-messages";
import type { BackupCatalog } from "./backup-catalog";
import {
  findAllBackups,
  findBackups,
  findExpired,
  findFork,
  findOverlapEvidence,
  findOverlapping,
  findPredecessor,
  isBehind,
  type ListedBackup,
  NAME_START,
  namePrefix,
  nextBackup,
  type StoredBackup,
  shortId,
  timeOfNext,
} from "./backup-names";
import type { BackupRun } from "./backup-run";
import type { BackupSchedule } from "./backup-schedule";
import type { BackupSource } from "./backup-source";
import { BackupWarnings } from "./backup-warnings";

export interface BackupUploaderOptions {
  readonly catalog: BackupCatalog;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly schedule: BackupSchedule;
  readonly source: BackupSource;
  readonly view: Pick<ClusterView, "clusterId">;
}

interface Listing {
  /** The backups of all clusters. */
  readonly all: readonly ListedBackup[];
  /** The files with this cluster's ID. */
  readonly names: readonly string[];
  /** The backups that retention must spare. */
  readonly evidence: readonly string[];
  /** Whether another cluster seems to follow this one until this one stores a backup. */
  readonly hidesOverlap: boolean;
}

/** A pass of retention that has left files behind. */
interface UnfinishedRetention {
  /** The upload that it followed, and the files at that time. */
  readonly latest: StoredBackup;
  readonly names: ReadonlySet<string>;
  readonly problem: string;
}

const READ_TIMEOUT_MS = 30_000;
const NO_QUORUM_RETRY_MS = 5_000;
/** A listing may lag by this many backups before retention stops. */
const UNLISTED_MAX = 100;

/**
 * Other nodes' backups outdate its state. So a node creates one for each period in which it leads,
 * and for each run as a follower.
 */
export class BackupUploader {
  readonly #options: BackupUploaderOptions;
  readonly #warnings: BackupWarnings;
  /** The uploads after the last one that a listing has shown, newest first. */
  #unlisted: readonly StoredBackup[] = [];
  #uploadedAtMs = 0;
  /** The listing that the last successful upload followed. */
  #namesBeforeUpload: readonly string[] = [];
  #unfinishedRetention: UnfinishedRetention | null = null;

  constructor(options: BackupUploaderOptions) {
    this.#options = options;
    this.#warnings = new BackupWarnings(options.logger);
  }

  /** Returns what is wrong with the files in the target, or null. */
  problem(): string | null {
    return this.#warnings.problem() ?? this.#unfinishedRetention?.problem ?? null;
  }

  /** Returns the time until the next run. */
  async backUpIfDue(run: BackupRun): Promise<number> {
    const { catalog, clock, schedule, source, view } = this.#options;
    const prefix = namePrefix(view.clusterId);
    const listing = await this.#list(run);
    const { all, hidesOverlap, names } = listing;
    const own = catalog.selectOwn(names);
    this.#warnings.detectIntruder(names, own);
    this.#warnings.detectLostWrites(own);
    const newest = catalog.findNewest(names);
    catalog.noteNewest(newest);
    await this.#confirmUploads(run, listing);
    // An unlisted upload may only be late, so it is not repeated within the interval.
    if (clock.nowMs() - this.#uploadedAtMs < schedule.intervalMs) this.#requireListed(listing);
    const backup = await new Promise<Backup | RequestError>((resolve) =>
      source.open(null, READ_TIMEOUT_MS, resolve),
    );
    // This node has lost its quorum, which is not a failure of backups. The next leader continues.
    if (backup instanceof RequestError) return NO_QUORUM_RETRY_MS;
    // The name follows those of all writers, because a former member's backups are older.
    const last = findPredecessor(names);
    const wallMs = timeOfNext(all, shortId(view.clusterId), clock.wallMs());
    const stored = nextBackup(prefix, last, backup, wallMs, schedule.writer);
    const isUrgent = newest === null || isBehind(backup, newest) || revealsFork(names, stored);
    const waitMs = isUrgent || hidesOverlap ? 0 : this.#waitMsAfter(newest);
    if (waitMs > 0) {
      backup.release();
      await this.#resumeRetention(run, listing);
      return waitMs;
    }
    try {
      await this.#upload(run, stored, backup);
    } catch (error) {
      // If the listing fails too, the error of the upload is reported.
      const current = await run.list(prefix).catch(() => []);
      if (!this.#acceptReplacement(stored, names, current)) throw error;
      return schedule.intervalMs;
    }
    this.#namesBeforeUpload = names;
    const after = await this.#list(run);
    await this.#confirmUploads(run, after);
    this.#requireListed(after);
    return schedule.intervalMs;
  }

  /** Lists the target. Returns whether another cluster would seem to be this one's successor. */
  async findsHiddenOverlap(run: BackupRun): Promise<boolean> {
    return (await this.#list(run)).hidesOverlap;
  }

  /** Lists the target, and reports an overlap with another cluster. */
  async #list(run: BackupRun): Promise<Listing> {
    const { clock, view } = this.#options;
    const cluster = shortId(view.clusterId);
    const names = await run.list(NAME_START);
    const all = findAllBackups(names);
    const overlapping = findOverlapping(all, cluster);
    this.#warnings.noteOverlap(overlapping[0] ?? null);
    const newest = all.find((backup) => backup.cluster === cluster);
    const wallMs = timeOfNext(all, cluster, clock.wallMs());
    const withNext = newest ? [{ ...newest, wallMs }, ...all] : all;
    return {
      all,
      names: names.filter((name) => name.startsWith(namePrefix(view.clusterId))),
      evidence: findOverlapEvidence(all, cluster),
      hidesOverlap: findOverlapping(withNext, cluster).length > overlapping.length,
    };
  }

  /**
   * Returns whether a backup with every change of `missing` has appeared since the `earlier`
   * listing. A restore finds that one instead.
   */
  #acceptReplacement(
    missing: StoredBackup,
    earlier: readonly string[],
    current: readonly string[],
  ): boolean {
    const { catalog } = this.#options;
    const newest = catalog.findNewest(current.filter((name) => !earlier.includes(name)));
    if (newest?.series !== missing.series || isBehind(newest, missing)) return false;
    catalog.noteNewest(newest);
    return true;
  }

  /** Releases the backup. */
  async #upload(run: BackupRun, stored: StoredBackup, backup: Backup): Promise<void> {
    const { catalog, clock, logger } = this.#options;
    const { name, revision } = stored;
    catalog.onUploadStarted(name);
    try {
      const bytes = await run.upload(name, backup);
      logger("info", "stored a backup", { file: name, bytes, revision });
    } catch (error) {
      catalog.onUploadFailed(name, error);
      throw error;
    } finally {
      backup.release();
    }
    this.#unlisted = [stored, ...this.#unlisted].slice(0, UNLISTED_MAX);
    this.#uploadedAtMs = clock.nowMs();
  }

  /** Applies retention if the listing shows a new backup. */
  async #confirmUploads(run: BackupRun, listing: Listing): Promise<void> {
    const listed = this.#unlisted.find(({ name }) => listing.names.includes(name));
    if (listed === undefined) return;
    this.#unlisted = this.#unlisted.slice(0, this.#unlisted.indexOf(listed));
    this.#options.catalog.noteNewest(listed);
    await this.#applyRetention(run, listing, listed);
  }

  /** Newer files do not count toward `keep`, because they may be what failed uploads have left. */
  async #resumeRetention(run: BackupRun, listing: Listing): Promise<void> {
    const unfinished = this.#unfinishedRetention;
    if (unfinished === null) return;
    const names = listing.names.filter((name) => unfinished.names.has(name));
    await this.#applyRetention(run, listing, unfinished.latest, names);
  }

  /** A failed delete does not fail the backup. */
  async #applyRetention(
    run: BackupRun,
    listing: Listing,
    latest: StoredBackup,
    counted = listing.names,
  ): Promise<void> {
    const { catalog, logger, schedule } = this.#options;
    const own = catalog.selectOwn(counted);
    const expired = findExpired(own, latest, schedule, catalog.failedUploads).filter(
      (name) => !listing.evidence.includes(name),
    );
    const { deleted, failure } = await catalog.deleteExpired(run, expired);
    const remaining = catalog.selectOwn(listing.names).filter((name) => !deleted.has(name));
    this.#warnings.detectLostWrites(remaining);
    this.#unfinishedRetention = null;
    if (failure === null) return;
    const problem = describeUndeleted(expired.length - deleted.size, failure);
    this.#unfinishedRetention = { latest, names: new Set(own), problem };
    logger("warn", problem, { target: schedule.target.location });
  }

  #requireListed({ names }: Listing): void {
    const [backup] = this.#unlisted;
    if (backup === undefined) return;
    if (this.#acceptReplacement(backup, this.#namesBeforeUpload, names)) return;
    throw new Error(
      `${backup.name} was stored but is not listed, so a restore would miss it; if this lasts, ` +
        "use another --backup-to",
    );
  }

  /** A backup from the future was named by a wrong clock, and must not delay the next one. */
  #waitMsAfter(newest: StoredBackup): number {
    const { catalog, clock, schedule } = this.#options;
    if (catalog.isCurrent(newest)) return schedule.intervalMs;
    return schedule.intervalMs - Math.abs(clock.wallMs() - newest.wallMs);
  }
}

/**
 * Whether storing this backup would show that a clone of the cluster uses the target. Even an idle
 * cluster must then store it, or a restore would take the clone's backup for its latest.
 */
const revealsFork = (names: readonly string[], { name }: StoredBackup): boolean =>
  findFork(findBackups(names)) === null && findFork(findBackups([...names, name])) !== null;

const describeUndeleted = (count: number, failure: string): string =>
  `${formatCount(count, "old backup", "old backups")} cannot be deleted; if a lock protects ` +
  `backups, let --backup-keep cover its period: ${failure}`;
