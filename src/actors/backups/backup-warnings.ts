/**
 * A listing of the target can show that a restore might choose the wrong backup:
 *
 *     lost writes  this cluster is behind one of its own backups, as after a rollback of its disks
 *     intruder     a node outside the cluster stores backups under its ID, as from a cloned disk
 *     overlap      a cluster with another ID, such as a restore drill, uses the target too
 *
 * An intruder is recognized by the `writer` in its file names. Its files are never deleted, nor are
 * those of a member that has not announced its writer yet.
 */
import type { Logger } from "../runtime/logger";
import { findBackups, findUndone, type ListedBackup } from "./backup-names";

/** Logs each warning when it appears, and keeps it until a listing no longer shows its cause. */
export class BackupWarnings {
  readonly #logger: Logger;
  /** The files of the first listing. Those of a former member are among them. */
  #initialFiles: ReadonlySet<string> | null = null;
  /** The newest backup that a node outside the cluster has stored since then. */
  #intruderBackup: string | null = null;
  /** A backup of this cluster with writes that the cluster has lost. */
  #backupWithLostWrites: string | null = null;
  /** The newest backup of a cluster that has used the target at the same time. */
  #overlapping: ListedBackup | null = null;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Returns the most serious warning, or null. */
  problem(): string | null {
    if (this.#backupWithLostWrites !== null) return describeLostWrites(this.#backupWithLostWrites);
    if (this.#overlapping !== null) return describeOverlap(this.#overlapping);
    if (this.#intruderBackup !== null) return describeIntruder(this.#intruderBackup);
    return null;
  }

  noteOverlap(other: ListedBackup | null): void {
    if (other !== null && this.#overlapping === null) this.#logger("warn", describeOverlap(other));
    this.#overlapping = other;
  }

  /** `names` are the files with this cluster's ID, and `own` those that its members have stored. */
  detectIntruder(names: readonly string[], own: readonly string[]): void {
    this.#initialFiles ??= new Set(names);
    const known = new Set([...this.#initialFiles, ...own]);
    const intruding = findBackups(names).find(({ name }) => !known.has(name))?.name ?? null;
    if (intruding !== null && intruding !== this.#intruderBackup) {
      this.#logger("warn", describeIntruder(intruding));
    }
    this.#intruderBackup = intruding;
  }

  /** No peer notices if all disks are rolled back, so the backups are the only evidence. */
  detectLostWrites(own: readonly string[]): void {
    const undone = findUndone(findBackups(own))?.name ?? null;
    if (undone !== null && undone !== this.#backupWithLostWrites) {
      this.#logger("warn", describeLostWrites(undone));
    }
    this.#backupWithLostWrites = undone;
  }
}

const describeLostWrites = (name: string): string =>
  `this cluster has lost writes that are in its backup ${name}, as after a rollback of its ` +
  "disks: restore that backup, or move the backups of its series away";

const describeOverlap = ({ cluster }: ListedBackup): string =>
  `another cluster, ${cluster}, has stored backups in this --backup-to while this one ran, so a ` +
  "restore cannot choose the latest: give one cluster another --backup-to, and move its " +
  "backups away";

const describeIntruder = (name: string): string =>
  `a node outside this cluster, probably on a cloned disk, has stored the backup ${name}: ` +
  "give it another --backup-to, and delete its backups";
