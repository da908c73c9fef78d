/**
 * Detects that this node's disk hangs while a majority commits without it. The cluster then depends
 * on the other voters, so this node is unready, and transfers leadership if it leads.
 *
 * A majority has stored every committed entry, so only a minority can be hung, however slow all
 * disks are. A stall of the whole cluster is the subject of `ProgressMonitor`.
 */
import type { LogStore } from "../../store/ports";
import type { RaftActor } from "../raft/raft.actor";
import type { Logger } from "../runtime/logger";
import { DISK_HUNG } from "../runtime/status-messages";

export interface HungDiskDetectorOptions {
  readonly raft: Pick<RaftActor, "context" | "step">;
  readonly limits: { readonly leaderStallMsMax: number; readonly progressCheckMs: number };
  readonly log: Pick<LogStore, "isFull">;
  readonly logger: Logger;
}

export class HungDiskDetector {
  /** How long committed entries have waited while no sync completed, counted in checks. */
  #waitedMs = 0;

  constructor(private readonly options: HungDiskDetectorOptions) {}

  /** Called when a sync of the log or of a vote completes. */
  onSynced(): void {
    this.#waitedMs = 0;
  }

  /** Called every `progressCheckMs`. `isCommitting` is false while writes wait for the cluster. */
  check({ isCommitting }: { readonly isCommitting: boolean }): void {
    const { limits, log, logger, raft } = this.options;
    const { commitIndex, durableIndex, isDiskHung } = raft.context;
    const isBehind = durableIndex < commitIndex && !log.isFull;
    this.#waitedMs = isBehind ? this.#waitedMs + limits.progressCheckMs : 0;
    const hasWaitedTooLong = this.#waitedMs > limits.leaderStallMsMax;
    if (!isDiskHung && hasWaitedTooLong && isCommitting) {
      logger("warn", DISK_HUNG);
      raft.step({ type: "disk.hung" });
    } else if (isDiskHung && !hasWaitedTooLong) {
      logger("info", "the disk of this node completes writes again");
      raft.step({ type: "disk.resumed" });
    }
  }
}
