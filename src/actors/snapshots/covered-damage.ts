import type { CoveredDamageError } from "../../store/ports";
import type { RaftActor } from "../raft/raft.actor";
import type { Logger } from "../runtime/logger";

/** Warns of a damaged entry, and discards the log up to the snapshot that covers it. */
export function discardCoveredDamage(
  { message, snapshotIndex }: CoveredDamageError,
  raft: Pick<RaftActor, "step">,
  logger: Logger,
): void {
  const facts = { snapshot: snapshotIndex, why: message };
  logger("warn", "a log entry is damaged, but a snapshot covers it; check the disk", facts);
  raft.step({ type: "log.damaged", snapshotIndex });
}
