/**
 * Keeps empty founders with `--id` from serving an empty store in place of a cluster whose volumes
 * are missing. Like a named node, such a founder waits while `--backup-to` has backups that it
 * would not restore, or cannot be listed. Unlike one, it needs no answer from its peers otherwise.
 */
import type { Logger } from "../../actors/runtime/logger";
import type { Listing } from "../../machines/enrollment/survey";
import { describeLatest } from "../../machines/enrollment/wait-reasons";
import { hasBindings } from "../../machines/raft/context";
import type { InquiryReply } from "../../model/enrollment";
import { type ClusterId, type Member, membersOf, type NodeId } from "../../model/types";

const POLL_INTERVAL_MS = 1000;

const DISK_IS_RECORDED =
  "this node has no data, but its cluster has recorded a disk for it: mount its volume, or " +
  "remove the node and add a new one under a new id";

export interface EmptyFounder {
  readonly nodeId: NodeId;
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
    const objection = findObjection(founder, await founder.listBackups());
    if (objection === null) return;
    const replies = await founder.queryOtherFounders();
    const records = replies.flatMap((reply) => findOwnRecord(founder, reply) ?? []);
    const hadDisk = records.some(({ diskId }) => diskId !== null);
    // It is only late, and will get the data from its peers.
    if (records.length > 0 && !hadDisk) return;
    const reason = hadDisk ? DISK_IS_RECORDED : objection;
    if (reason !== loggedReason) founder.logger("warn", `waiting to found a cluster: ${reason}`);
    loggedReason = reason;
    await founder.onWaiting(reason);
    await founder.pause(POLL_INTERVAL_MS);
  }
}

/** Returns why the backups keep this founder from starting, or null. */
export function findObjection(founder: EmptyFounder, listing: Listing | null): string | null {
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
    `this node has no data, but ${describeLatest(listing)}: mount its volume, ` +
    `restore that backup with --restore ${listing.location}, or ${otherwise}`
  );
}

/**
 * Returns this founder as a peer in its cluster has recorded it. A configuration counts only if it
 * has bindings: the founders without a disk are then a minority, which cannot elect a leader. A
 * restarted peer may report one from before the first binding. The ID of a restored cluster depends
 * on the backup, which is not open yet.
 */
function findOwnRecord(founder: EmptyFounder, reply: InquiryReply | null): Member | null {
  if (reply?.kind !== "member" || !hasBindings(reply.committed)) return null;
  if (founder.restoreFile === null && reply.clusterId !== founder.clusterId) return null;
  return membersOf(reply.committed).find(({ id }) => id === founder.nodeId) ?? null;
}
