/** The settings of scheduled backups. */
import type { Retention } from "./backup-names";
import type { BackupTarget } from "./backup-target";

export interface BackupSchedule extends Retention {
  readonly target: BackupTarget;
  readonly intervalMs: number;
  /** Identifies where this node runs. It survives restarts, but is not copied with the disk. */
  readonly writer: string;
  /** Whether the target is lost together with the data. */
  readonly isInDataDirectory?: boolean;
}

/** Changes are overdue after this many intervals without a backup. */
export const OVERDUE_INTERVALS = 2;
