/**
 * Keeps empty founders with `--id` from serving an empty store in place of a cluster whose volumes
 * are missing. Like a named node, such a founder waits while `--backup-to` has backups that it
 * would not restore, or cannot be listed. Unlike one, it needs no answer from its peers otherwise.
 */
import type { Logger } from "../../actors/runtime/logger";
import type { Listing } from "../../machines/enrollment/survey";
import { describeLatest } from "../../machines/enrollment/wait-reasons";
import type { InquiryReply } from "../../model/enrollment";
import type { ClusterId } from "../../model/types";

const POLL_INTERVAL_MS = 1000;

export interface EmptyFounder {
  /** The ID of the cluster that it would found without a restore. */
  readonly clusterId: ClusterId;
  readonly restoreFile: string | null;
  readonly mustRestore: boolean;
  readonly logger: Logger;
  /** Whether its data directory has data, as after a late mount. */
  hasData(): boolean;
  listBackups(): Promise<Listing | null>;
  queryOtherFounders(): Promise<readonly (InquiryReply | null)[]>;
  onWaiting(reason: string): Promise<void>;
  pause(delayMs: number): Promise<void>;
}

/** Resolves once a start of this founder hides no data. */
export async function awaitSafeFounding(founder: EmptyFounder): Promise<void> {
  let loggedReason: string | null = null;
  while (!founder.hasData()) {
    const reason = findObjection(founder, await founder.listBackups());
    if (reason === null) return;
    const replies = await founder.queryOtherFounders();
    if (replies.some((reply) => runsItsCluster(founder, reply))) return;
    if (reason !== loggedReason) founder.logger("warn", `waiting to found a cluster: ${reason}`);
    loggedReason = reason;
    await founder.onWaiting(reason);
    await founder.pause(POLL_INTERVAL_MS);
  }
}

function findObjection(founder: EmptyFounder, listing: Listing | null): string | null {
  if (listing === null || founder.mustRestore) return null;
  if (listing.kind === "unlistable") {
    return (
      "this node has no data, and --backup-to cannot be listed, so it may have backups of an " +
      `earlier cluster (${listing.reason}): fix it, or found the cluster without --backup-to`
    );
  }
  if (listing.restores !== "other") return null;
  const otherwise =
    founder.restoreFile === null
      ? "start empty with another --backup-to"
      : `restore ${founder.restoreFile} on purpose with \`balsa restore\``;
  return (
    `this node has no data, but ${describeLatest(listing)}: mount its volume, start a founder ` +
    `that has the data, restore that backup with --restore ${listing.location}, or ${otherwise}`
  );
}

/**
 * Whether this founder is only late, and will get the data from that peer. An empty peer or another
 * cluster shows nothing: the empty founders could still form a majority. The ID of a restored
 * cluster depends on the backup, which is not open yet.
 */
function runsItsCluster(founder: EmptyFounder, reply: InquiryReply | null): boolean {
  if (reply?.kind !== "member" || reply.hasData === false) return false;
  return founder.restoreFile !== null || reply.clusterId === founder.clusterId;
}
