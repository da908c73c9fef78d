/**
 * Snapshots (Raft §7): the log is cut behind a node's own, and a node that lags is sent the
 * leader's, chunk by chunk (InstallSnapshot, figure 13).
 */
import { assert } from "../../base/assert";
import type { InstallSnapshot } from "../../model/messages";
import type { ConfigurationEntry, LogIndex, SnapshotInfo } from "../../model/types";
import { indexPlus, isSameSnapshot, logIndex } from "../../model/types";
import { nothing } from "./context";
import { bytesBetween, compact, shapeBehind, termAt } from "./log-shape";
import type { On, RaftContext, RaftEffect, RaftUpdate } from "./types";

/**
 * "Once a server completes writing a snapshot, it may delete all log entries up through the last
 * included index" (§7). Deviation: up to an earlier snapshot only, so that the log also connects to
 * that one, and a slow follower can catch up with it. An overtaken snapshot changes nothing.
 */
export function cutLog(context: RaftContext, event: On<"snapshot.published">): RaftUpdate {
  const { snapshot } = event;
  if (context.snapshot !== null && snapshot.lastIndex < context.snapshot.lastIndex) return nothing;
  assert(snapshot.lastIndex <= context.commitIndex, "a snapshot stands for committed entries only");
  const baseIndex = logIndex(Math.min(baseIndexFor(context, event), snapshot.lastIndex));
  const log = compact(context.log, baseIndex);
  const configurations = configurationsFrom(context.configurations, log.baseIndex);
  return {
    context: { snapshot, log, configurations },
    effects: [{ type: "cutLog", baseIndex: log.baseIndex }],
  };
}

/** Log kept for peers that are catching up, besides a quarter of the snapshot's bytes. */
export const HELD_BYTES_MAX = 1024 * 1024;

/**
 * Deviation: a leader keeps what a peer that answers is about to need, or a busy cluster would send
 * it one snapshot after the other. Past the limit the log is cut all the same, because the snapshot
 * is cheaper to send by then.
 */
function baseIndexFor(context: RaftContext, event: On<"snapshot.published">): LogIndex {
  const { leadership, log } = context;
  const { baseIndex, snapshot } = event;
  if (leadership === null) return baseIndex;
  const { heard, matchIndex, progress } = leadership;
  const needed = [...progress.values()]
    .filter(({ peer, transfer }) => heard.has(peer) || transfer !== null)
    .map(({ peer, transfer }) => transfer?.snapshot.lastIndex ?? matchIndex.get(peer) ?? 0);
  const held = logIndex(Math.max(log.baseIndex, Math.min(baseIndex, ...needed)));
  const bytes = bytesBetween(log, indexPlus(held, 1), log.lastIndex);
  return bytes <= HELD_BYTES_MAX + snapshot.byteLength / 4 ? held : baseIndex;
}

/** The configuration in force at `index`, and all behind it. */
function configurationsFrom(
  configurations: readonly ConfigurationEntry[],
  index: LogIndex,
): readonly ConfigurationEntry[] {
  const inForce = configurations.findLastIndex((entry) => entry.index <= index);
  return inForce > 0 ? configurations.slice(inForce) : configurations;
}

/** Whether all that the snapshot stands for is committed here: installing it would lose entries. */
export const isStaleSnapshot = (context: RaftContext, { snapshot }: InstallSnapshot): boolean =>
  snapshot.lastIndex <= context.commitIndex;

/**
 * Receives nothing. But every later leader has what is committed, so this log is known to match the
 * leader's as far as the snapshot goes, and the answer says so.
 */
export function refuseSnapshot(context: RaftContext, event: On<"InstallSnapshot">): RaftUpdate {
  const { lastIndex } = event.message.snapshot;
  return { context: { verifiedIndex: logIndex(Math.max(context.verifiedIndex, lastIndex)) } };
}

/**
 * "Create new snapshot file if first chunk (offset is 0). Write data into snapshot file at given
 * offset. Reply and wait for more data chunks" (figure 13, steps 2 to 4). Deviation: chunks are
 * taken in order only, and every reply says where the next one must begin.
 */
export function receiveChunk(context: RaftContext, event: On<"InstallSnapshot">): RaftUpdate {
  const { message, sender } = event;
  const { bytes, offset, round, snapshot } = message;
  if (bytes.length === 0 || offset + bytes.length > snapshot.byteLength) return nothing;
  const held = heldBytes(context, snapshot);
  const isWanted = offset === (held ?? 0) && (held !== null || supersedes(context, message));
  const receivedBytes = isWanted ? offset + bytes.length : (held ?? 0);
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
  if (!isWanted) return { effects: [reply] };
  const { effects: abandoned = [] }: RaftUpdate = held === null ? abandonReceiving(context) : {};
  return {
    context: { receiving: { snapshot, receivedBytes, inTerm: context.currentTerm } },
    effects: [...abandoned, { type: "receiveChunk", snapshot, offset, bytes }, reply],
  };
}

/** How much of the snapshot was received; null where another one, or none, is. */
const heldBytes = ({ receiving }: RaftContext, snapshot: SnapshotInfo): number | null =>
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

/** Whether this snapshot was received whole, and nothing has replaced it since. */
export const isAwaited = (context: RaftContext, snapshot: SnapshotInfo): boolean =>
  heldBytes(context, snapshot) === snapshot.byteLength;

/** The snapshot could not be used. The leader will find that nothing of it is here. */
export const forgetReceiving = (
  context: RaftContext,
  { snapshot }: On<"snapshot.failed">,
): RaftUpdate =>
  heldBytes(context, snapshot) === null ? nothing : { context: { receiving: null } };

export function abandonReceiving({ receiving }: RaftContext): RaftUpdate {
  if (receiving === null) return nothing;
  return {
    context: { receiving: null },
    effects: [{ type: "abandonSnapshot", snapshot: receiving.snapshot }],
  };
}

/** Abandons a snapshot that the log has reached by itself. */
export function abandonOvertaken(context: RaftContext): RaftUpdate {
  const { commitIndex, receiving } = context;
  if (receiving === null || receiving.snapshot.lastIndex > commitIndex) return nothing;
  return abandonReceiving(context);
}

/**
 * "If existing log entry has same index and term as snapshot's last included entry, retain log
 * entries following it"; else "discard the entire log" (figure 13, steps 6 and 7), a conflicting
 * suffix included. "Reset state machine using snapshot contents (and load snapshot's cluster
 * configuration)" (step 8). From here on the snapshot itself is what this node holds durably.
 */
export function installSnapshot(context: RaftContext, event: On<"snapshot.loaded">): RaftUpdate {
  const { configuration, snapshot } = event;
  const { lastIndex, lastTerm } = snapshot;
  assert(lastIndex > context.commitIndex, "a snapshot never takes a node back");
  assert(configuration.index <= lastIndex, "a snapshot knows its own configuration");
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

/** The log begins anew, in another generation: completions of what it held are ignored. */
const withoutLog = (context: RaftContext, snapshot: SnapshotInfo): RaftContext => ({
  ...context,
  log: shapeBehind(snapshot),
  generation: context.generation + 1,
  durableIndex: snapshot.lastIndex,
  verifiedIndex: snapshot.lastIndex,
  configurations: [],
});
