/**
 * Log replication and reads at a leader (Raft §5.3, §5.4.2, §8): it appends, sends, counts answers,
 * commits, and confirms that it still leads.
 */
import { assert } from "../../base/assert";
import { type EntryDraft, indexPlus, logIndex, type NodeId } from "../../model/types";
import { inOrder, isTrusted, nothing, quorumValue, votersOf } from "./context";
import { noteDurable } from "./follower";
import { append, termAt } from "./log-shape";
import { tellPeers } from "./replicator";
import type { Leadership, On, RaftContext, RaftEffect, RaftUpdate, WaitingRead } from "./types";

/** What a record adds to its command, roughly. Only windows are measured with it. */
const RECORD_OVERHEAD_BYTES = 32;
/** The size of an entry that is no command, roughly. */
const OTHER_ENTRY_BYTES = 256;

export function appendProposals(context: RaftContext, event: On<"client.proposed">): RaftUpdate {
  const drafts = event.commands.map((command) => ({ kind: "command", command }) as const);
  return appendDrafts(context, drafts);
}

/** "The leader appends the command to its log as a new entry, then issues AppendEntries" (§5.3). */
export function appendDrafts(context: RaftContext, drafts: readonly EntryDraft[]): RaftUpdate {
  const { currentTerm: term, generation, leadership } = context;
  assert(leadership !== null, "only a leader appends entries of its own");
  const firstIndex = indexPlus(context.log.lastIndex, 1);
  const sizes = drafts.map((draft) => ({ term, byteLength: sizeOf(draft) }));
  const log = append(context.log, sizes);
  const told = tellPeers({ ...context, log }, "log.grew", null);
  const own = { type: "appendDrafts", term, firstIndex, drafts, generation } as const;
  return { context: { ...told.context, log }, effects: [own, ...told.effects] };
}

const sizeOf = (draft: EntryDraft): number =>
  draft.kind === "command" ? RECORD_OVERHEAD_BYTES + draft.command.length : OTHER_ENTRY_BYTES;

/** Nothing was appended: the host may offer the commands to another leader. */
export const declineProposals = (_: RaftContext, event: On<"client.proposed">): RaftUpdate => ({
  effects: [{ type: "declineProposals", commands: event.commands }],
});

/** What a leader does with each answer of a follower. */
export const receiveReply = (context: RaftContext, event: On<"AppendEntriesReply">): RaftUpdate =>
  inOrder(context, event, recordReply, advanceCommitIndex, confirmReads, sendNext);

/** What a leader does when its own entries have reached its disk. */
export const countOwnDisk = (context: RaftContext, event: On<"log.durable">): RaftUpdate =>
  inOrder(context, event, noteDurable, advanceCommitIndex);

type Answer = On<"AppendEntriesReply" | "InstallSnapshotReply">;

/** `matchIndex` only grows, and only by answers that count: a late one changes nothing. */
function recordReply(context: RaftContext, event: On<"AppendEntriesReply">): RaftUpdate {
  const leadership = afterAnswer(context, event);
  if (leadership === null) return nothing;
  const { message, sender } = event;
  if (!message.accepted || !message.counts) return { context: { leadership } };
  assert(message.matchIndex <= context.log.lastIndex, "nobody matches more than there is");
  const matchIndex = raise(leadership.matchIndex, sender.from, message.matchIndex);
  return { context: { leadership: { ...leadership, matchIndex } } };
}

/**
 * Any answer in this term confirms that its sender still follows. null for a sender whose answers
 * do not count: it cannot help to commit anything, so it must not keep a leader in place either.
 */
function afterAnswer(context: RaftContext, { message, sender }: Answer): Leadership | null {
  const { leadership } = context;
  const { diskId, from } = sender;
  assert(leadership !== null, "only a leader hears replies");
  if (!isTrusted(context, from, diskId)) return null;
  const heard = leadership.heard.has(from) ? leadership.heard : new Set(leadership.heard).add(from);
  const answeredRound = raise(leadership.answeredRound, from, message.round);
  return { ...leadership, heard, answeredRound };
}

function raise<T extends number>(map: ReadonlyMap<NodeId, T>, id: NodeId, value: T) {
  return (map.get(id) ?? 0) >= value ? map : new Map(map).set(id, value);
}

/** An answer like any other. A later AppendEntriesReply says that the snapshot is installed. */
export const receiveChunkReply = (
  context: RaftContext,
  event: On<"InstallSnapshotReply">,
): RaftUpdate =>
  inOrder(
    context,
    event,
    (now) => ({ context: { leadership: afterAnswer(now, event) ?? now.leadership } }),
    confirmReads,
    (now) => tellPeers(now, "chunk.acknowledged", event.message, event.sender.from),
  );

/** No entry that was compacted is sent any more. */
export const skipCompacted = (context: RaftContext): RaftUpdate =>
  tellPeers(context, "log.compacted", null);

function sendNext(context: RaftContext, { message, sender }: On<"AppendEntriesReply">): RaftUpdate {
  if (message.accepted) return tellPeers(context, "reply.accepted", message, sender.from);
  return tellPeers(context, "reply.rejected", message, sender.from);
}

/**
 * "If there exists an N such that N > commitIndex, a majority of matchIndex[i] >= N, and
 * log[N].term == currentTerm: set commitIndex = N" (figure 2). The leader counts itself by what its
 * own disk holds. An entry of an earlier term is never committed by counting, but with the first
 * one of this term (§5.4.2, figure 8).
 */
export function advanceCommitIndex(context: RaftContext): RaftUpdate {
  const { leadership } = context;
  if (leadership === null || context.commitIndex === context.log.lastIndex) return nothing;
  const held = votersOf(context).map(({ id }) =>
    id === context.id ? context.durableIndex : (leadership.matchIndex.get(id) ?? 0),
  );
  const commitIndex = logIndex(quorumValue(held));
  if (commitIndex <= context.commitIndex) return nothing;
  if (termAt(context.log, commitIndex) !== context.currentTerm) return nothing;
  const awaited = [leadership.firstIndex, context.configurations.at(-1)?.index ?? 0];
  const isAwaited = awaited.some((index) => context.commitIndex < index && index <= commitIndex);
  const events = isAwaited ? ([{ type: "barrier.committed" }] as const) : [];
  return { context: { commitIndex }, effects: [{ type: "applyCommitted", commitIndex }], events };
}

/**
 * "If the leader has not yet marked an entry from its current term committed, it waits until it
 * has done so" (Thesis §6.4), because its commitIndex may be behind what clients were told.
 */
export const hasCommittedInTerm = (context: RaftContext): boolean =>
  context.leadership !== null && context.commitIndex >= context.leadership.firstIndex;

/**
 * A linearizable read: "the leader saves its current commitIndex in a local variable readIndex",
 * then "issues a new round of heartbeats and waits for their acknowledgments from a majority"
 * (Thesis §6.4). An answer to a round confirms the reads of that round and of earlier ones, never
 * of later ones.
 */
export function requestRead(context: RaftContext, event: On<"client.readRequested">): RaftUpdate {
  const { leadership } = context;
  assert(leadership !== null, "only a leader takes a read index");
  const waiting: WaitingRead = { read: event.read, token: null };
  const waitingReads = [...leadership.waitingReads, waiting];
  return startReads({ ...context, leadership: { ...leadership, waitingReads } });
}

/** Opens a round for the reads that have none, once the term has a committed entry. */
export function startReads(context: RaftContext): RaftUpdate {
  const { leadership } = context;
  const isWaiting = leadership?.waitingReads.some(({ token }) => token === null);
  if (leadership === null || !isWaiting || !hasCommittedInTerm(context)) return { context };
  const token = { round: leadership.round + 1, readIndex: context.commitIndex };
  const waitingReads = leadership.waitingReads.map((waiting) =>
    waiting.token === null ? { ...waiting, token } : waiting,
  );
  return openRound({ ...context, leadership: { ...leadership, waitingReads } }, "round.opened");
}

/** A heartbeat is a round too, so that its answers show how fresh the leader's copy is. */
export const sendHeartbeats = (context: RaftContext): RaftUpdate =>
  openRound(context, "heartbeat.due");

/** Sends `commitIndex` in an empty AppendEntries. It opens no round, so it needs no response. */
export const notifyCommit = (
  context: RaftContext,
  { peer }: On<"commitNotification.due">,
): RaftUpdate => tellPeers(context, "commitNotification.due", null, peer);

function openRound(context: RaftContext, type: "heartbeat.due" | "round.opened"): RaftUpdate {
  const { leadership } = context;
  assert(leadership !== null, "only a leader opens a round");
  const round = leadership.round + 1;
  return inOrder(
    context,
    null,
    () => ({
      context: { leadership: { ...leadership, round } },
      effects: [{ type: "openRound", round }],
    }),
    (now) => tellPeers(now, type, null),
    // A single voter has answered itself.
    confirmReads,
  );
}

/** Confirms the reads whose round a quorum has answered. */
function confirmReads(context: RaftContext): RaftUpdate {
  const { leadership } = context;
  if (leadership === null || leadership.quorumRound === leadership.round) return nothing;
  const answered = votersOf(context).map(({ id }) =>
    id === context.id ? leadership.round : (leadership.answeredRound.get(id) ?? 0),
  );
  const quorumRound = quorumValue(answered);
  if (quorumRound <= leadership.quorumRound) return nothing;
  const effects: RaftEffect[] = [];
  // Before the term has committed anything, this copy may lack what clients were told.
  if (hasCommittedInTerm(context)) effects.push({ type: "confirmRound", round: quorumRound });
  const waitingReads = leadership.waitingReads.filter(({ read, token }) => {
    if (token === null || token.round > quorumRound) return true;
    effects.push({ type: "confirmRead", read, readIndex: token.readIndex });
    return false;
  });
  return { context: { leadership: { ...leadership, quorumRound, waitingReads } }, effects };
}

export const declineRead = (_: RaftContext, event: On<"client.readRequested">): RaftUpdate => ({
  effects: [{ type: "declineRead", read: event.read }],
});
