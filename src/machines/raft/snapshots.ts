/**
 * Snapshot rules (Raft §7): compacting the log after a local snapshot, and receiving the leader's
 * snapshot in chunks (InstallSnapshot, figure 13).
 */
import { assert } from "../../base/assert";
import type { InstallSnapshot } from "../../model/messages";
import type { ConfigurationEntry, LogIndex, SnapshotInfo } from "../../model/types";
import { indexPlus, isSameSnapshot, logIndex } from "../../model/types";
import { NO_UPDATE } from "./context";
import { bytesBetween, compact, emptyLogAfter, termAt } from "./log-shape";
import type { Progress } from "./progress";
import type { On, RaftContext, RaftEffect, RaftUpdate } from "./types";

/**
 * "Once a server completes writing a snapshot, it may delete all log entries up through the last
 * included index" (§7). Deviation: the log is compacted only up to the previous snapshot, so that
 * snapshot stays usable and slow followers can catch up from the log. A snapshot older than the
 * current one is ignored.
 */
export function cutLog(context: RaftContext, event: On<"snapshot.published">): RaftUpdate {
  const { snapshot } = event;
  if (context.snapshot !== null && snapshot.lastIndex < context.snapshot.lastIndex)
    return NO_UPDATE;
  assert(snapshot.lastIndex <= context.commitIndex, "a snapshot stands for committed entries only");
  const baseIndex = logIndex(Math.min(baseIndexFor(context, event), snapshot.lastIndex));
  return cutThrough(context, baseIndex, snapshot);
}

/** Discards a prefix with a damaged entry, so that peers that need it receive the snapshot. */
export function cutDamagedLog(context: RaftContext, event: On<"log.damaged">): RaftUpdate {
  const { snapshot } = context;
  const { snapshotIndex } = event;
  assert(snapshot !== null && snapshotIndex <= snapshot.lastIndex, "a snapshot covers the damage");
  return cutThrough(context, snapshotIndex, snapshot);
}

function cutThrough(context: RaftContext, baseIndex: LogIndex, snapshot: SnapshotInfo): RaftUpdate {
  const log = compact(context.log, baseIndex);
  const configurations = selectConfigurations(context.configurations, log.baseIndex);
  return {
    context: { snapshot, log, configurations },
    effects: [{ type: "cutLog", baseIndex: log.baseIndex }],
  };
}

/** The leader retains this much additional log for lagging peers, plus the snapshot's size. */
export const HELD_BYTES_MAX = 1024 * 1024;

/**
 * Deviation: the leader retains entries that a responsive peer still needs, because a busy cluster
 * would otherwise send it one snapshot after another. Above the limit it compacts anyway, because
 * the snapshot is then cheaper to send. If a link carries twice the rate of the writes, the log
 * grows by half a snapshot during a transfer, which leaves the other half for loading it.
 */
function baseIndexFor(context: RaftContext, event: On<"snapshot.published">): LogIndex {
  const { leadership, log } = context;
  const { baseIndex, snapshot } = event;
  if (leadership === null) return baseIndex;
  const bytesMax = HELD_BYTES_MAX + snapshot.byteLength;
  const { responded, respondedBefore } = leadership;
  // Every quorum check empties `responded`, so it can lack a peer that replies all the time.
  const isFollowing = ({ peer, state, transfer }: Progress): boolean =>
    transfer !== null ||
    responded.has(peer) ||
    (state === "replicate" && respondedBefore.has(peer));
  const canRetain = (index: LogIndex): boolean =>
    index >= log.baseIndex && bytesBetween(log, indexPlus(index, 1), baseIndex) <= bytesMax;
  const needed = [...leadership.progress.values()]
    .filter(isFollowing)
    .map(({ matchIndex, transfer }) => transfer?.snapshot.lastIndex ?? matchIndex);
  return logIndex(Math.min(baseIndex, ...needed.filter(canRetain)));
}

/** Returns the configuration in effect at `index` and all later ones. */
function selectConfigurations(
  configurations: readonly ConfigurationEntry[],
  index: LogIndex,
): readonly ConfigurationEntry[] {
  const effectiveAt = configurations.findLastIndex((entry) => entry.index <= index);
  return effectiveAt > 0 ? configurations.slice(effectiveAt) : configurations;
}

/** Whether this node has already committed past the snapshot. Installing it would lose entries. */
export const isStaleSnapshot = (context: RaftContext, { snapshot }: InstallSnapshot): boolean =>
  snapshot.lastIndex <= context.commitIndex;

/**
 * Skips a stale snapshot. Its entries are committed and therefore match the leader's log, so the
 * reply can acknowledge the snapshot's last index.
 */
export function refuseSnapshot(context: RaftContext, event: On<"InstallSnapshot">): RaftUpdate {
  const { lastIndex } = event.message.snapshot;
  return { context: { verifiedIndex: logIndex(Math.max(context.verifiedIndex, lastIndex)) } };
}

/**
 * "Create new snapshot file if first chunk (offset is 0). Write data into snapshot file at given
 * offset. Reply and wait for more data chunks" (figure 13, steps 2 to 4). Deviation: chunks are
 * accepted only in order, and each reply contains the next expected offset.
 */
export function receiveChunk(context: RaftContext, event: On<"InstallSnapshot">): RaftUpdate {
  const { message, sender } = event;
  const { bytes, offset, round, snapshot } = message;
  if (bytes.length === 0 || offset + bytes.length > snapshot.byteLength) return NO_UPDATE;
  const held = bytesReceived(context, snapshot);
  const isExpected = offset === (held ?? 0) && (held !== null || supersedes(context, message));
  const receivedBytes = isExpected ? offset + bytes.length : (held ?? 0);
  const reply: RaftEffect = {
    type: "send",
    to: sender.from,
    message: {
      type: "InstallSnapshotReply",
      term: context.currentTerm,
      round,
      snapshot,
      receivedBytes,
    },
  };
  if (!isExpected) return { effects: [reply] };
  const { effects: abandoned = [] }: RaftUpdate = held === null ? abandonReceiving(context) : {};
  return {
    context: { receiving: { snapshot, receivedBytes, inTerm: context.currentTerm } },
    effects: [...abandoned, { type: "receiveChunk", snapshot, offset, bytes }, reply],
  };
}

/** Returns the bytes received of this snapshot, or null if it is not the one being received. */
const bytesReceived = ({ receiving }: RaftContext, snapshot: SnapshotInfo): number | null =>
  receiving !== null && isSameSnapshot(receiving.snapshot, snapshot)
    ? receiving.receivedBytes
    : null;

/**
 * "Discard any existing or partial snapshot with a smaller index" (figure 13, step 5). Deviation: a
 * later leader's snapshot always replaces an earlier leader's, even a newer one, because the
 * earlier leader cannot send the rest.
 */
function supersedes({ receiving }: RaftContext, { snapshot, term }: InstallSnapshot): boolean {
  if (receiving === null || term > receiving.inTerm) return true;
  return snapshot.lastIndex >= receiving.snapshot.lastIndex;
}

/** Whether this snapshot was received completely and has not been superseded. */
export const isAwaited = (context: RaftContext, snapshot: SnapshotInfo): boolean =>
  bytesReceived(context, snapshot) === snapshot.byteLength;

/** Discards an unusable snapshot. The next reply reports zero bytes, so the leader starts over. */
export const forgetReceiving = (
  context: RaftContext,
  { snapshot }: On<"snapshot.failed">,
): RaftUpdate =>
  bytesReceived(context, snapshot) === null ? NO_UPDATE : { context: { receiving: null } };

export function abandonReceiving({ receiving }: RaftContext): RaftUpdate {
  if (receiving === null) return NO_UPDATE;
  return {
    context: { receiving: null },
    effects: [{ type: "abandonSnapshot", snapshot: receiving.snapshot }],
  };
}

/** Aborts an incoming snapshot once the commit index has reached its last entry. */
export function abandonObsoleteSnapshot(context: RaftContext): RaftUpdate {
  const { commitIndex, receiving } = context;
  if (receiving === null || receiving.snapshot.lastIndex > commitIndex) return NO_UPDATE;
  return abandonReceiving(context);
}

/**
 * "If existing log entry has same index and term as snapshot's last included entry, retain log
 * entries following it"; otherwise "discard the entire log" (figure 13, steps 6 and 7), including
 * any conflicting suffix. "Reset state machine using snapshot contents (and load snapshot's cluster
 * configuration)" (step 8). The snapshot's entries count as durable from this point.
 */
export function installSnapshot(context: RaftContext, event: On<"snapshot.loaded">): RaftUpdate {
  const { configuration, snapshot } = event;
  const { lastIndex, lastTerm } = snapshot;
  assert(lastIndex > context.commitIndex, "a snapshot is ahead of the commit index");
  assert(configuration.index <= lastIndex, "a snapshot covers its configuration entry");
  const replacesLog = termAt(context.log, lastIndex) !== lastTerm;
  const kept = replacesLog ? withoutLog(context, snapshot) : context;
  const later = kept.configurations.filter((entry) => entry.index > lastIndex);
  const configurations: readonly ConfigurationEntry[] = [configuration, ...later];
  return {
    context: {
      log: kept.log,
      generation: kept.generation,
      durableIndex: logIndex(Math.max(kept.durableIndex, lastIndex)),
      verifiedIndex: logIndex(Math.max(kept.verifiedIndex, lastIndex)),
      commitIndex: lastIndex,
      configurations,
      snapshot,
      receiving: null,
    },
    effects: [{ type: "installSnapshot", snapshot, replacesLog }],
  };
}

/** Discards the log and starts a new generation, so that pending write completions are ignored. */
const withoutLog = (context: RaftContext, snapshot: SnapshotInfo): RaftContext => ({
  ...context,
  log: emptyLogAfter(snapshot),
  generation: context.generation + 1,
  durableIndex: snapshot.lastIndex,
  verifiedIndex: snapshot.lastIndex,
  configurations: [],
});
