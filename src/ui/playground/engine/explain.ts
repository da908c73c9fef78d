/**
 * Explains one step of the production Raft machine. It decides nothing: it compares the states
 * before and after the step, and reads the reply that the node sent.
 */
import type { Cause } from "../../../actors/runtime/machine-watch";
import { configurationOf, majority, mayVote, votersOf } from "../../../machines/raft/context";
import { isAtLeastAsUpToDate, termAt } from "../../../machines/raft/log-shape";
import type { RaftContext, RaftEvent } from "../../../machines/raft/types";
import type { AppendEntries, PreVote, RaftMessage, RequestVote } from "../../../model/messages";
import { logIndex } from "../../../model/types";
import { RULES } from "./paper";
import { type Explanation, entryRange, explained, nodeList } from "./steps";
import { majorityIndex, storedIndex } from "./switches";

export interface MachineStep {
  readonly before: RaftContext;
  readonly after: RaftContext;
  /** State paths, such as `follower.leased`. */
  readonly from: string;
  readonly to: string;
  readonly cause: Cause<RaftEvent>;
  /** The messages that the node sent in this step. */
  readonly sent: RaftMessage[];
}

export const statePath = (value: string | object): string =>
  typeof value === "string" ? value : Object.entries(value).flat().join(".");

const isLeading = (path: string): boolean => path.startsWith("leader");
const name = ({ after }: MachineStep): string => `Node ${after.id}`;
const quorumOf = (context: RaftContext): number => majority(votersOf(context).length);

/** Returns one sentence for each decision in the step. Most steps have none or one. */
export const explain = (step: MachineStep): readonly Explanation[] =>
  [explainRole(step), explainCause(step), explainMembers(step), explainCommit(step)].filter(
    (explanation) => explanation !== null,
  );

function explainRole(step: MachineStep): Explanation | null {
  const { after, before, cause, from, to } = step;
  const term = after.currentTerm;
  if (isLeading(to) && !isLeading(from)) {
    const votes = `${quorumOf(before)} of ${votersOf(before).length} votes`;
    const first = entryRange(before.log.lastIndex + 1, after.log.lastIndex);
    const result = `becomes the leader of term ${term}, which it starts with ${first}`;
    const text = `${name(step)} has ${votes}, a majority, and ${result}.`;
    return explained(text, RULES.majority, "milestone");
  }
  if (to === "candidate" && term > before.currentTerm) {
    const text = `starts an election for term ${term}, votes for itself and requests votes.`;
    return after.election?.transfer
      ? explained(`In a handover, node ${after.id} ${text}`, RULES.transfer)
      : explained(`${name(step)} has won the pre-vote, so it ${text}`, RULES.preVote);
  }
  if (to === "preCandidate" && cause === "timer") {
    const text =
      from === "preCandidate" || from === "candidate"
        ? `${name(step)} found no majority before its timer ran out, and tries again.`
        : `${name(step)} hears no leader, so it asks whether the others would vote for it.`;
    return explained(text, RULES.timeout);
  }
  if (!isLeading(from) || isLeading(to)) return null;
  const [reason, rule] =
    term > before.currentTerm
      ? [`sees the higher term ${term}`, RULES.higherTerm]
      : ["has not heard from a majority", RULES.checkQuorum];
  return explained(`${name(step)} ${reason} and stops being the leader.`, rule, "milestone");
}

function explainCause(step: MachineStep): Explanation | null {
  const { after, before, cause } = step;
  if (typeof cause === "string") return null;
  switch (cause.type) {
    case "received":
      return explainMessage(step, cause.from, cause.message);
    case "heartbeat.due":
      if (after.leadership === null) return null;
      return explained(`${name(step)}, the leader, sends heartbeats.`, RULES.heartbeat, "routine");
    case "client.proposed": {
      if (after.log.lastIndex === before.log.lastIndex) return null;
      const range = entryRange(before.log.lastIndex + 1, after.log.lastIndex);
      return explained(`${name(step)} appends ${range} and sends it out.`, RULES.append);
    }
    case "client.readRequested":
      if (after.leadership === null) return null;
      return explained(`${name(step)} checks that it still leads before a read.`, RULES.read);
    case "log.durable":
      return explainSync(step);
    case "snapshot.published": {
      const { baseIndex } = after.log;
      const deleted =
        baseIndex > before.log.baseIndex
          ? ` and deletes ${entryRange(before.log.baseIndex + 1, baseIndex)}`
          : "";
      const text = `saves a snapshot of its state up to entry ${cause.snapshot.lastIndex}`;
      return explained(`${name(step)} ${text}${deleted}.`, RULES.snapshot, "milestone");
    }
    case "snapshot.loaded": {
      if (after.snapshot === before.snapshot) return null;
      const text = `installs the snapshot in place of entries 1 to ${cause.snapshot.lastIndex}`;
      return explained(`${name(step)} ${text}.`, RULES.install, "milestone");
    }
    default:
      return null;
  }
}

function explainSync(step: MachineStep): Explanation | null {
  const { after, before, sent } = step;
  if (after.durableIndex <= before.durableIndex || sent.length === 0) return null;
  if (after.leadership !== null) return null;
  const range = entryRange(before.durableIndex + 1, after.durableIndex);
  return explained(`${name(step)} has ${range} on disk and acknowledges that.`, RULES.sync);
}

function explainMessage(step: MachineStep, from: number, message: RaftMessage): Explanation | null {
  const { after, before } = step;
  if (message.term < before.currentTerm) {
    if (step.sent.length === 0) return null;
    const terms = `from term ${message.term}, because it is in term ${before.currentTerm}`;
    return explained(`${name(step)} rejects node ${from}'s request ${terms}.`, RULES.staleTerm);
  }
  switch (message.type) {
    case "PreVote":
    case "RequestVote":
      return explainVote(step, from, message);
    case "AppendEntries":
      return explainEntries(step, from, message);
    case "InstallSnapshot":
      return explained(`${name(step)} receives a snapshot from node ${from}.`, RULES.install);
    case "AppendEntriesReply":
      if (after.leadership === null) return explainNewTerm(step, from);
      return message.accepted ? explainCount(step, from) : explainRetry(step, from);
    case "RequestVoteReply":
      return explainTally(step, from) ?? explainNewTerm(step, from);
    default:
      return explainNewTerm(step, from);
  }
}

function explainNewTerm(step: MachineStep, from: number): Explanation | null {
  const { after, before, to } = step;
  if (after.currentTerm === before.currentTerm || to === "candidate") return null;
  if (isLeading(step.from)) return null;
  const text = `${name(step)} learns of term ${after.currentTerm} from node ${from} and adopts it.`;
  return explained(text, RULES.higherTerm);
}

function explainTally(step: MachineStep, from: number): Explanation | null {
  const { after, before } = step;
  const votes = after.election?.granted.size ?? 0;
  if (step.to !== "candidate" || votes <= (before.election?.granted.size ?? 0)) return null;
  const text = `counts node ${from}'s vote and has ${votes} of the ${quorumOf(after)} it needs`;
  return explained(`${name(step)} ${text}.`, RULES.majority);
}

function explainVote(step: MachineStep, from: number, request: PreVote | RequestVote) {
  const { after, before, sent } = step;
  const say = (text: string, ...rest: [Explanation["rule"], Explanation["tone"]?]) =>
    explained(`${name(step)} ${text}.`, ...rest);
  const isPreVote = request.type === "PreVote";
  const reply = sent.find(({ type }) => type === `${request.type}Reply`);
  // A vote waits for the disk, so it is read from the context.
  const isGranted = isPreVote
    ? reply?.type === "PreVoteReply" && reply.granted
    : after.currentTerm === request.term && after.votedFor === from;
  const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = before.log;
  const isBehind = !isAtLeastAsUpToDate(request, { lastLogIndex, lastLogTerm });
  const earlierVote = !isPreVote && before.currentTerm === request.term ? before.votedFor : null;
  const grants = isPreVote
    ? `would vote for node ${from}`
    : `votes for node ${from} in term ${request.term}`;
  const refuses = `${isPreVote ? "would not vote" : "refuses to vote"} for node ${from}`;
  if (isGranted) {
    if (isBehind) return say(`${grants}, although that log is behind`, RULES.upToDate, "unsafe");
    if (earlierVote !== null && earlierVote !== from) {
      return say(`${grants}, although it voted for node ${earlierVote}`, RULES.voteOnce, "unsafe");
    }
    return isPreVote
      ? say(`${grants}, whose log is at least as up to date as its own`, RULES.upToDate)
      : say(grants, RULES.voteOnce);
  }
  if (reply === undefined && after.currentTerm === before.currentTerm && before.leaderId !== null) {
    const reason = isLeading(step.from) ? "it is the leader" : "it has just heard from the leader";
    return say(`ignores node ${from}'s campaign, because ${reason}`, RULES.lease);
  }
  if (earlierVote !== null) {
    const choice = earlierVote === after.id ? "itself" : `node ${earlierVote}`;
    return say(`${refuses}, because it voted for ${choice} in this term`, RULES.voteOnce);
  }
  if (isBehind) {
    const theirs = `entry ${request.lastLogIndex} of term ${request.lastLogTerm}`;
    const own = `entry ${lastLogIndex} of term ${lastLogTerm}`;
    if (request.lastLogIndex === 0) return say(`${refuses}, whose log is empty`, RULES.upToDate);
    return say(`${refuses}, whose log ends at ${theirs}, behind its own ${own}`, RULES.upToDate);
  }
  if (isPreVote && request.term <= before.currentTerm) {
    return say(`${refuses}, because term ${request.term} has already begun`, RULES.staleTerm);
  }
  // See `wouldElect`: a founding member with an empty log also compares the logs of its peers.
  return mayVote(before)
    ? say(`${refuses}, because it knows of a node whose log is further ahead`, RULES.upToDate)
    : say(`${refuses}, because its own right to vote is not confirmed yet`, RULES.members);
}

function explainEntries(step: MachineStep, from: number, message: AppendEntries) {
  const { after, before, sent } = step;
  const reply = sent.find((one) => one.type === "AppendEntriesReply");
  if (reply?.accepted === false) {
    const lacks = `it lacks entry ${message.prevLogIndex} of term ${message.prevLogTerm}`;
    const text = `${name(step)} rejects node ${from}'s message, because ${lacks}.`;
    return explained(text, RULES.consistency);
  }
  const { lastIndex } = after.log;
  const range = entryRange(message.prevLogIndex + 1, lastIndex);
  if (after.generation !== before.generation) {
    const text = `deletes what conflicts with the leader's log and appends ${range}`;
    return explained(`${name(step)} ${text}.`, RULES.overwrite, "milestone");
  }
  if (lastIndex > before.log.lastIndex) {
    const text = `${name(step)} appends ${entryRange(before.log.lastIndex + 1, lastIndex)}`;
    return reply !== undefined && reply.matchIndex > after.durableIndex
      ? explained(`${text} and acknowledges before its disk has synced.`, RULES.sync, "unsafe")
      : explained(`${text} from node ${from}, the leader.`, RULES.consistency);
  }
  if (after.leaderId === before.leaderId) return null;
  const text = `${name(step)} follows node ${from}, the leader of term ${after.currentTerm}.`;
  return explained(text, RULES.heartbeat);
}

function explainRetry(step: MachineStep, from: number): Explanation | null {
  if (step.sent.some(({ type }) => type === "InstallSnapshot")) {
    const text = `has deleted the entries that node ${from} needs, and sends its snapshot`;
    return explained(`${name(step)} ${text}.`, RULES.install);
  }
  const retry = step.sent.find((one) => one.type === "AppendEntries");
  if (retry === undefined) return null;
  const text = `goes back and sends node ${from} its log from entry ${retry.prevLogIndex + 1}`;
  return explained(`${name(step)} ${text}.`, RULES.consistency);
}

/** Explains an acknowledgement that commits nothing. */
function explainCount(step: MachineStep, from: number): Explanation | null {
  const { after, before } = step;
  const peer = votersOf(after).find(({ id }) => id === from)?.id;
  if (peer === undefined || after.commitIndex !== before.commitIndex) return null;
  const index = storedIndex(after, peer);
  if (index <= storedIndex(before, peer) || index <= after.commitIndex) return null;
  const copies = holdersOf(after, index).length;
  if (majorityIndex(after) < index) {
    const text = `counts ${copies} of the ${quorumOf(after)} copies that entry ${index} needs`;
    return explained(`${name(step)} ${text}.`, RULES.commit);
  }
  const term = termAt(after.log, logIndex(index));
  const text = `sees entry ${index} on a majority but does not commit it: it is of term ${term}`;
  return explained(`${name(step)} ${text}.`, RULES.ownTerm, "milestone");
}

const holdersOf = (leader: RaftContext, index: number): readonly number[] =>
  votersOf(leader).flatMap(({ id }) => (storedIndex(leader, id) >= index ? [id] : []));

function explainCommit(step: MachineStep): Explanation | null {
  const { after, before } = step;
  const { commitIndex } = after;
  if (commitIndex <= before.commitIndex || after.snapshot !== before.snapshot) return null;
  const range = entryRange(before.commitIndex + 1, commitIndex);
  if (after.leadership === null) {
    return explained(`${name(step)} learns that the leader has committed ${range}.`, RULES.apply);
  }
  const term = termAt(after.log, commitIndex);
  if (term !== after.currentTerm) {
    const text = `${name(step)} commits ${range} of the old term ${term} by counting copies.`;
    return explained(text, RULES.ownTerm, "unsafe");
  }
  const holders = holdersOf(after, commitIndex);
  const count = `${holders.length} of ${votersOf(after).length}`;
  const text = `${name(step)} commits ${range}, stored by ${nodeList(holders)}: ${count}.`;
  return explained(text, RULES.commit, "milestone");
}

function explainMembers(step: MachineStep): Explanation | null {
  const { after, before } = step;
  if (after.leadership === null) return null;
  const [was, is] = [configurationOf(before), configurationOf(after)];
  const added = (list: "voters" | "learners") =>
    is[list].find(({ id }) => !was[list].some((member) => member.id === id))?.id;
  const [learner, voter] = [added("learners"), added("voters")];
  if (learner === undefined && voter === undefined) return null;
  const text =
    voter === undefined
      ? `adds node ${learner} as a learner, which gets the log but has no vote`
      : `makes node ${voter} a voter, so a majority is ${quorumOf(after)} of ${is.voters.length}`;
  return explained(`${name(step)} ${text}.`, RULES.members, "milestone");
}
