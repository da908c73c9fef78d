/**
 * Finds evidence that an empty node has lost a cluster instead of being new: a pinned cluster ID,
 * or backups at `--backup-to`. `--new-cluster-after` names the cluster that it gives up, so it no
 * longer applies once the new cluster has stored a backup.
 */
import { open, stat } from "node:fs/promises";
import { basename } from "node:path";
import { findAllBackups } from "../../actors/backups/backup-names";
import type { FoundingRules } from "../../actors/enrollment/enrollment.actor";
import type { Clock } from "../../actors/runtime/clock";
import type { Logger } from "../../actors/runtime/logger";
import { backupFile } from "../../platform/files";
import { RESTORE_STEP } from "../../store/directory/restore";
import { KvProjection } from "../../store/kv/kv-projection";
import { SnapshotLoader } from "../../store/snapshots/snapshot-loader";
import { type BackupConfig, readLocation } from "../config/backup-config";
import type { Config, NamedConfig } from "../config/config";
import type { Environment } from "../config/flags";
import { type LocatedBackup, listBackups } from "../recovery/backups";

/** How long the result of a listing is used, and how long a listing may take. */
const RECHECK_MS = 5_000;
const LISTING_TIMEOUT_MS = 10_000;

type BackupOrigin = Pick<LocatedBackup, "cluster" | "revision">;

type EvidenceConfig = Pick<
  NamedConfig,
  "abandonedClusters" | "backups" | "mustRestore" | "pinnedCluster" | "restoreFile"
>;

interface Dependencies {
  readonly clock: Clock;
  readonly environment: Environment;
  readonly logger: Logger;
}

export function foundingRules(config: EvidenceConfig, dependencies: Dependencies): FoundingRules {
  const { clock, environment, logger } = dependencies;
  let last = { objection: null as string | null, atMs: Number.NEGATIVE_INFINITY };
  let lastWarning = "";
  const warn = (message: string) => {
    if (message !== lastWarning) logger("warn", message);
    lastWarning = message;
  };
  const check = async () => {
    const { promise: timeout, resolve } = Promise.withResolvers<string>();
    const timer = clock.setTimeout(() => resolve(unlistable("no response")), LISTING_TIMEOUT_MS);
    const objection = await Promise.race([findObjection(config, environment, warn), timeout]);
    clock.clearTimeout(timer);
    last = { objection, atMs: clock.nowMs() };
    return objection;
  };
  return {
    pinnedCluster: config.pinnedCluster,
    mustFound: config.mustRestore,
    findObjection(done) {
      if (clock.nowMs() - last.atMs < RECHECK_MS) done(last.objection);
      else void check().then(done);
    },
  };
}

/** Returns why the node must not found a cluster, with the ways out, or null if it may. */
async function findObjection(
  { abandonedClusters, backups, mustRestore, pinnedCluster, restoreFile }: EvidenceConfig,
  environment: Environment,
  warn: (message: string) => void,
): Promise<string | null> {
  if (pinnedCluster !== null) {
    return (
      `--cluster-id is ${pinnedCluster}, but no reachable peer has data: start its members and ` +
      "mount their volumes, or remove --cluster-id to restore a backup or to found a new cluster"
    );
  }
  if (backups === null) return null;
  let latest: LocatedBackup | undefined;
  try {
    [latest] = await listBackups(backups.to, environment);
  } catch (error) {
    return mustRestore ? null : unlistable(error instanceof Error ? error.message : String(error));
  }
  if (latest === undefined || abandonedClusters.includes(latest.cluster)) return null;
  const restoresLatest = await isUpToDate(restoreFile, latest, environment);
  if (mustRestore) {
    if (restoresLatest) return null;
    warn(`restoring ${restoreFile}, although the latest backup is ${latest.path}`);
    return null;
  }
  const situation = `${describeLatest(latest)}, but no reachable peer has data: mount the volumes`;
  const consent = `--new-cluster-after ${latest.cluster}`;
  if (restoresLatest) {
    if (!wasRestored(latest) || !(await namesLocation(restoreFile))) return null;
    return (
      `${situation}, or confirm the restore with ${consent}, because --restore may be left over ` +
      "from the restore that created that cluster"
    );
  }
  const restore = `--restore ${formatLocation(backups)}${wasRestored(latest) ? ` ${consent}` : ""}`;
  const action = restoreFile === null ? "found an empty cluster" : `restore ${restoreFile}`;
  return (
    `${situation}, or restore that backup with ${restore}, ` +
    `or ${action} on purpose with ${consent}`
  );
}

/** A restore raises the log index. A cluster that gets that far by itself needs the same flag. */
const wasRestored = ({ lastIndex }: LocatedBackup): boolean => lastIndex >= RESTORE_STEP;

/** Whether `--restore` stands for the latest backup at a location, which is never outdated. */
async function namesLocation(path: string | null): Promise<boolean> {
  if (path === null || findAllBackups([basename(path)]).length > 0) return false;
  if (typeof readLocation(path) !== "string") return true;
  return (await stat(path).catch(() => null))?.isDirectory() ?? false;
}

const unlistable = (reason: string): string =>
  `--backup-to cannot be listed, so it may have backups of an earlier cluster (${reason}): ` +
  "fix it, or found the cluster without --backup-to";

const describeLatest = ({ cluster, wallMs }: LocatedBackup): string =>
  `--backup-to has a backup of cluster ${cluster} from ${new Date(wallMs).toISOString()}`;

const formatLocation = ({ to }: BackupConfig): string =>
  typeof to === "string" ? to : `s3://${to.bucket}/${to.path}`;

/** Whether `restoreFile` has everything that `latest` has. One left in the flags does not. */
async function isUpToDate(
  restoreFile: string | null,
  latest: BackupOrigin,
  environment: Environment,
): Promise<boolean> {
  const origin = restoreFile === null ? null : await findOrigin(restoreFile, environment);
  return origin?.cluster === latest.cluster && origin.revision >= latest.revision;
}

/** Identifies the backup that `--restore` names, without a download. Null if that is impossible. */
async function findOrigin(path: string, environment: Environment): Promise<BackupOrigin | null> {
  const [named] = findAllBackups([basename(path)]);
  if (named !== undefined) return named;
  try {
    const location = readLocation(path);
    if (typeof location !== "string" || (await stat(location)).isDirectory()) {
      return (await listBackups(location, environment))[0] ?? null;
    }
    await using file = await open(location);
    const loader = new SnapshotLoader({
      file: backupFile(location, file.fd),
      expected: {},
      makeProjection: () => new KvProjection(),
    });
    loader.step();
    const { head } = loader;
    return head && { cluster: head.clusterId.slice(0, 16), revision: head.revision };
  } catch {
    // A missing file or a snapshot of etcd is no backup of the last cluster.
    return null;
  }
}

/**
 * A founder with `--id` only warns: it does not ask its peers, so the backups may be those of the
 * cluster that the other founders have just started.
 */
export async function warnOfEarlierCluster(
  { backups, restoreFile }: Pick<Config, "backups" | "restoreFile">,
  environment: Environment,
  logger: Logger,
): Promise<void> {
  if (backups === null) return;
  const startedAtMs = Date.now();
  // The scheduler of backups reports a location that cannot be listed.
  const [latest] = await listBackups(backups.to, environment).catch(() => []);
  // Names have whole seconds. A backup from after the start is this cluster's own.
  if (latest === undefined || latest.wallMs + 1000 > startedAtMs) return;
  if (await isUpToDate(restoreFile, latest, environment)) return;
  const advice = `if data is missing, mount its volume or restore ${latest.path}`;
  logger("warn", `this node started without data, but ${describeLatest(latest)}; ${advice}`);
}
