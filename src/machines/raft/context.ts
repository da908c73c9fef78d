/** What a node knows at its start, how functions follow each other, and questions about members. */
import { assert } from "../../base/assert";
import type {
  Configuration,
  ConfigurationEntry,
  DiskId,
  Incarnation,
  LogIndex,
  Member,
  NodeId,
} from "../../model/types";
import { logIndex, membersOf } from "../../model/types";
import { seedRandom } from "../random";
import type { RaftContext, RaftEffect, RaftEvent, RaftInput, RaftUpdate } from "./types";

export function initialContext({ input }: { input: RaftInput }): RaftContext {
  assert(input.configurations.length > 0, "a node starts with a configuration");
  const snapshotIndex = input.snapshot?.lastIndex ?? 0;
  assert(input.log.baseIndex <= snapshotIndex, "a snapshot stands for what the log lacks");
  // What a snapshot stands for was committed, whatever the log was last told.
  const commitIndex = logIndex(Math.max(input.commitIndex, snapshotIndex));
  assert(commitIndex <= input.log.lastIndex, "commitIndex <= lastIndex");
  return {
    id: input.id,
    diskId: input.diskId,
    peerAddress: input.peerAddress,
    timing: input.timing,
    window: input.window,
    random: seedRandom(input.seed),
    electionDelayMs: input.timing.electionTimeoutMs,
    currentTerm: input.hardState.term,
    votedFor: input.hardState.votedFor,
    configurations: input.configurations,
    log: input.log,
    generation: 0,
    durableIndex: input.log.lastIndex,
    forgotten: input.forgotten,
    commitIndex,
    leaderId: null,
    verifiedIndex: logIndex(0),
    leaderRound: 0,
    peers: new Map(),
    fullDisks: new Set(),
    election: null,
    leadership: null,
    lastHandOver: null,
    snapshot: input.snapshot,
    receiving: null,
  };
}

export const nothing: RaftUpdate = {};

/** The context after an update. A whole one is taken as it is, because merging it is slow. */
export function updated(before: RaftContext, { context = before }: RaftUpdate): RaftContext {
  return isWhole(context) ? context : { ...before, ...context };
}

/** A node's id never changes, so only a whole context has it. */
const isWhole = (fields: Partial<RaftContext>): fields is RaftContext => fields.id !== undefined;

type Rule<Event> = (context: RaftContext, event: Event) => RaftUpdate;

/** Calls several functions on an event; each sees what those before it have changed. */
export function inOrder<Event>(context: RaftContext, event: Event, ...rules: Rule<Event>[]) {
  let after = context;
  const effects: RaftEffect[] = [];
  const events: RaftEvent[] = [];
  for (const rule of rules) {
    const update = rule(after, event);
    after = updated(after, update);
    if (update.effects !== undefined) effects.push(...update.effects);
    if (update.events !== undefined) events.push(...update.events);
  }
  return { context: after, effects, events };
}

/** The configuration in force: the latest in the log, committed or not (Raft §6). */
export function configurationOf(context: RaftContext): Configuration {
  const latest = context.configurations.at(-1);
  assert(latest !== undefined, "a node always has a configuration");
  return latest.configuration;
}

/** The one in force at a committed entry, with the entry that put it there. */
export function configurationAt(context: RaftContext, index: LogIndex): ConfigurationEntry {
  const found = context.configurations.findLast((entry) => entry.index <= index);
  assert(found !== undefined, "some configuration is in force at every entry");
  return found;
}

export const votersOf = (context: RaftContext): readonly Member[] =>
  configurationOf(context).voters;

export const isVoter = (context: RaftContext, id: NodeId): boolean =>
  votersOf(context).some((member) => member.id === id);

/** The other voters: those who elect. */
export const rivalsOf = (context: RaftContext): readonly NodeId[] =>
  othersAmong(context, votersOf(context));

/** Everyone else who gets the log, learners too. */
export const peersOf = (context: RaftContext): readonly NodeId[] =>
  othersAmong(context, membersOf(configurationOf(context)));

const othersAmong = ({ id: own }: RaftContext, members: readonly Member[]): readonly NodeId[] =>
  members.map(({ id }) => id).filter((id) => id !== own);

export const hasBindings = (configuration: Configuration): boolean =>
  configuration.voters.some((member) => member.diskId !== null);

const memberIn = (configuration: Configuration, id: NodeId): Member | undefined =>
  membersOf(configuration).find((member) => member.id === id);

/** The latest configuration known to be committed: its bindings are final. */
export const trustedConfiguration = (context: RaftContext): Configuration =>
  isConfigurationPending(context)
    ? configurationAt(context, context.commitIndex).configuration
    : configurationOf(context);

/** The disk that the member is bound to for good; null for an unbound one. */
export const trustedDisk = (context: RaftContext, id: NodeId): DiskId | null =>
  memberIn(trustedConfiguration(context), id)?.diskId ?? null;

/** Whether it takes part by the latest configuration in the log. */
export const isMember = (context: RaftContext, id: NodeId): boolean =>
  memberIn(configurationOf(context), id) !== undefined;

/** Whether the member was removed for good, so that its messages are ignored. */
export const isRemoved = (context: RaftContext, id: NodeId): boolean =>
  !isMember(context, id) &&
  trustedConfiguration(context).removed.some((member) => member.id === id);

/**
 * Whether the node cannot be a member, because this node is the only committed voter and its log
 * does not name the other. Such a node may come from before this one was recovered.
 */
function cannotBeMember(context: RaftContext, id: NodeId): boolean {
  if (isMember(context, id)) return false;
  const { voters } = trustedConfiguration(context);
  return voters.length === 1 && voters[0]?.id === context.id;
}

/** Who sent a message, by the greeting of its link. */
export interface Sender {
  readonly from: NodeId;
  readonly incarnation: Incarnation;
  readonly diskId: DiskId;
}

/**
 * Whether a message must be ignored: it comes from this node itself, a removed member, a replaced
 * disk, an earlier start of the peer, or a node that cannot be a member. A sender that this log
 * does not know may have joined meanwhile: "a server accepts AppendEntries requests from a leader
 * that is not part of the server's latest configuration", and "a server also grants its vote to a
 * candidate that is not part of" it (Thesis §4.1).
 */
export function isUntrusted(context: RaftContext, { diskId, from, incarnation }: Sender): boolean {
  if (from === context.id || isRemoved(context, from) || cannotBeMember(context, from)) return true;
  const trusted = trustedDisk(context, from);
  if (trusted !== null && trusted !== diskId) return true;
  const met = context.peers.get(from);
  return met !== undefined && incarnation < met.incarnation;
}

/** Whether a message comes from a member, on the disk and in the life in which it was last met. */
export function isFromMember(context: RaftContext, sender: Sender): boolean {
  const met = context.peers.get(sender.from) ?? sender;
  const isAsMet = met.incarnation === sender.incarnation;
  return isAsMet && boundDisk(context, sender.from) === sender.diskId;
}

/** The disk that the log binds the member to, committed or not; null for an unbound one. */
const boundDisk = (context: RaftContext, id: NodeId): DiskId | null =>
  memberIn(configurationOf(context), id)?.diskId ?? null;

/** The same of a voter; null for a learner, which is not asked for its vote. */
export const voterDisk = (context: RaftContext, id: NodeId): DiskId | null =>
  votersOf(context).find((voter) => voter.id === id)?.diskId ?? null;

/**
 * Whether a voter's votes and acknowledgements count: its disk is the one the log binds it to. "A
 * server always uses the latest configuration in its log, regardless of whether the entry is
 * committed" (Raft §6) holds for bindings as for members: they come one at a time and never before
 * the leader has committed in its term, so two logs with different ones cannot both win.
 * Until any binding is known to be committed this is plain Raft and every voter counts, but for one
 * whose disk contradicts a binding in this log, because a replaced disk has forgotten.
 */
export function counts(context: RaftContext, id: NodeId, disk: DiskId): boolean {
  if (!isVoter(context, id)) return false;
  const bound = boundDisk(context, id);
  return bound === null ? !hasBindings(trustedConfiguration(context)) : bound === disk;
}

/** Whether its answers are believed: a voter that counts, or a learner on its own disk. */
export const isTrusted = (context: RaftContext, id: NodeId, disk: DiskId): boolean =>
  boundDisk(context, id) === disk || counts(context, id, disk);

/** Whether the latest configuration still waits to be committed: one change at a time. */
export function isConfigurationPending(context: RaftContext): boolean {
  return (context.configurations.at(-1)?.index ?? 0) > context.commitIndex;
}

/**
 * "A server that is not part of its own latest configuration should still start new elections, as
 * it might still be needed until the C_new entry is committed" (Thesis §4.2.2): its log may be the
 * only one with that entry, and then no other node can win.
 */
function isStillNeeded(context: RaftContext): boolean {
  const { id } = context;
  if (isMember(context, id)) return false;
  const before = trustedConfiguration(context);
  const own = before.voters.find((voter) => voter.id === id);
  if (own === undefined) return false;
  return own.diskId === null ? !hasBindings(before) : own.diskId === context.diskId;
}

/** Whether this node takes part in elections, with the disk that it has. */
export const takesPart = (context: RaftContext): boolean =>
  counts(context, context.id, context.diskId) || isStillNeeded(context);

/** Whether it may vote and campaign: only if it remembers all that it acknowledged. */
export const mayVote = (context: RaftContext): boolean =>
  context.forgotten === null && takesPart(context);

/** The same by the log of a peer, in which this node is a voter with `disk`. */
export const isVouchedFor = (context: RaftContext, disk: DiskId | null): boolean =>
  disk === context.diskId && context.forgotten === null;

/** How many of `voters` are a majority: 2 of 3, 3 of 4, 3 of 5. */
export const majority = (voters: number): number => Math.floor(voters / 2) + 1;

/** The highest value that a majority has reached: of 3 voters the 2nd highest, of 4 the 3rd. */
export const quorumValue = (reached: readonly number[]): number =>
  reached.toSorted((a, b) => b - a)[majority(reached.length) - 1] ?? 0;

/**
 * The full disks that this node can know of. Followers do not talk to each other, so only a leader
 * knows of all; a follower knows of its own and its leader's.
 */
export function knownFull(context: RaftContext): RaftContext["fullDisks"] {
  const { fullDisks, id, leaderId, leadership } = context;
  if (leadership !== null || fullDisks.size === 0) return fullDisks;
  return new Set([...fullDisks].filter((full) => full === id || full === leaderId));
}

/** Whether a majority of voters has disk space to spare, as far as this node can know. */
export function quorumHasRoom(context: RaftContext): boolean {
  const voters = votersOf(context);
  const full = knownFull(context);
  const roomy = voters.filter(({ id }) => !full.has(id));
  return roomy.length >= majority(voters.length);
}
