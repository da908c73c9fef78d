/** Explains the node's health with a one-sentence summary and the supporting facts. */

import { describeComparison } from "../../actors/health/state-comparison";
import {
  missingQuorumMessage,
  type PeerReachability,
  unreachableMessage,
} from "../../actors/members/peer-reachability";
import { explainNoLeader } from "../../actors/status/no-leader";
import {
  DISK_FULL,
  DISK_ON_RESERVE,
  duration,
  formatNodes,
  leaderMessage,
  noLeaderMessage,
  slowDiskMessage,
} from "../../actors/status/phrases";
import { describeExpiry, isExpiring } from "../../base/certificates";
import { isConfigurationPending } from "../../machines/raft/context";
import { successorsWithFreeSpace } from "../../machines/raft/full-disks";
import type { NodeId } from "../../model/types";
import type { Election } from "../elections";
import { outermost } from "../machine-tracker";
import type { ClockAnomaly } from "../stall-detector";
import type { Evidence, Fact } from "./evidence";
import { explainFollowers, type FollowerFact } from "./followers";
import { explainWrites, INDEX_STALL_MS_MIN, type WritesFact } from "./writes";

export interface Why {
  readonly ok: boolean;
  readonly summary: string;
  /** Problems come first, in order of severity. */
  readonly facts: readonly Fact[];
  readonly leader: LeaderFact;
  readonly ready: Fact;
  readonly writes: WritesFact;
  readonly lastElection: Election | null;
  /** Empty unless this node is the leader. */
  readonly followers: readonly FollowerFact[];
}

/** How long a pause or a clock jump is reported after it was detected. */
export const CLOCK_ANOMALY_REPORT_MS = 60_000;

export function explain(evidence: Evidence): Why {
  const leader = explainLeader(evidence);
  const writes = explainWrites(evidence);
  const ready = explainReadiness(evidence);
  const followers = explainFollowers(evidence);
  const facts = [
    leader,
    writes,
    ready,
    explainState(evidence),
    explainDisk(evidence),
    ...followers,
    ...explainPeers(evidence),
    ...explainMembership(evidence),
    ...explainCertificates(evidence),
    ...explainAccess(evidence),
    // Last, because a past event is less severe than a current problem.
    explainClock(evidence),
  ];
  const problems = facts.filter(({ ok }) => !ok);
  return {
    ok: problems.length === 0,
    summary: problems[0]?.says ?? `all is well: ${leader.says}; ${writes.says}`,
    facts: [...problems, ...facts.filter(({ ok }) => ok)].map(toFact),
    leader,
    ready,
    writes,
    lastElection: evidence.lastElection,
    followers,
  };
}

const toFact = ({ about, numbers, ok, says }: Fact): Fact => ({ about, ok, says, numbers });

/** Exposure is reported but is not a problem, because the network may be private. */
const explainAccess = ({ exposure }: Evidence): readonly Fact[] =>
  exposure === null ? [] : [{ about: "access", ok: true, says: exposure, numbers: {} }];

function explainReadiness({ diagnostics }: Evidence): Fact {
  const { appliedIndex, context, unreadiness } = diagnostics;
  const numbers = { applied_index: appliedIndex, commit_index: context.commitIndex };
  const says = unreadiness === null ? "this node is ready" : `not ready: ${unreadiness}`;
  return { about: "ready", ok: unreadiness === null, says, numbers };
}

/** Reports the result of the last state comparison between members. */
function explainState({ diagnostics }: Evidence): Fact {
  const { comparison } = diagnostics;
  const says =
    comparison === null
      ? "the state of this node has not been compared with other nodes yet"
      : describeComparison(comparison);
  const numbers = { index: comparison?.index ?? null, states: comparison?.groups.length ?? null };
  return { about: "state", ok: (comparison?.groups.length ?? 1) === 1, says, numbers };
}

function explainDisk(evidence: Evidence): Fact {
  const { disk } = evidence.diagnostics;
  const leadershipNote = explainRetainedLeadership(evidence);
  const numbers = { last_log_index: disk.lastIndex, durable_index: disk.durableIndex };
  const stalledMs = evidence.stalledForMs("durable");
  const says = disk.isFull
    ? `${DISK_FULL}${leadershipNote}`
    : !disk.hasFreeSpace
      ? `${DISK_ON_RESERVE}${leadershipNote}`
      : stalledMs >= INDEX_STALL_MS_MIN
        ? `the disk of this node has not completed a write for ${duration(stalledMs)}`
        : disk.slowSyncMs !== null
          ? slowDiskMessage(disk.slowSyncMs)
          : null;
  return {
    about: "disk",
    ok: says === null,
    says: says ?? "the disk has free space and is responsive",
    numbers,
  };
}

/** Explains why a leader with a full disk has not transferred leadership. */
function explainRetainedLeadership({ diagnostics, state }: Evidence): string {
  if (state !== "leader.serving" || diagnostics.disk.hasFreeSpace) return "";
  return successorsWithFreeSpace(diagnostics.context).length > 0
    ? "; it will soon transfer leadership"
    : "; it remains the leader because no voter with free space could replace it";
}

function explainClock({ clockAnomaly, diagnostics }: Evidence): Fact {
  const agoMs = clockAnomaly === null ? null : diagnostics.nowMs - clockAnomaly.atMs;
  const isRecent = agoMs !== null && agoMs <= CLOCK_ANOMALY_REPORT_MS;
  return {
    about: "clock",
    ok: !isRecent,
    says:
      isRecent && clockAnomaly !== null
        ? describeClock(clockAnomaly, agoMs)
        : "the clock is normal",
    numbers: { by_ms: isRecent ? Math.round(clockAnomaly?.byMs ?? 0) : 0 },
  };
}

const describeClock = ({ byMs, kind }: ClockAnomaly, agoMs: number): string =>
  kind === "paused"
    ? `this node did not run for ${duration(byMs)}, until ${duration(agoMs)} ago: its process ` +
      "was paused, or its machine was too busy"
    : `the wall clock of this node was set ${byMs < 0 ? "back" : "forward"} by ` +
      `${duration(Math.abs(byMs))}, ${duration(agoMs)} ago; only timestamps and the expiry of ` +
      "tokens and certificates depend on it";

/** Reports peer connectivity on a non-leader. A leader reports its followers instead. */
const explainPeers = ({ diagnostics }: Evidence): readonly Fact[] =>
  diagnostics.context.leadership !== null
    ? []
    : diagnostics.peers.map((peer) => {
        const problem = describePeerProblem(peer, diagnostics.uptimeMs);
        return {
          about: `peer/${peer.id}`,
          ok: problem === null,
          says: problem ?? `node ${peer.id} is reachable`,
          numbers: {
            silence_ms: peer.silenceMs === null ? null : Math.round(peer.silenceMs),
            link: peer.link?.state ?? null,
          },
        };
      });

/** Followers exchange no Raft messages, so the inbound link is checked separately. */
const describePeerProblem = (peer: PeerReachability, uptimeMs: number): string | null =>
  peer.healthy && peer.link?.hasInbound !== false ? null : unreachableMessage(peer, uptimeMs);

function explainMembership({ diagnostics }: Evidence): readonly Fact[] {
  const { context } = diagnostics;
  if (!isConfigurationPending(context)) return [];
  const index = context.configurations.at(-1)?.index ?? 0;
  const says = `a membership change (entry ${index}) is not committed yet`;
  return [{ about: "membership", ok: true, says, numbers: { index } }];
}

const explainCertificates = ({ certificates, diagnostics }: Evidence): readonly Fact[] =>
  certificates.map((term) => {
    const end = describeExpiry(term, diagnostics.wallMs);
    return {
      about: `certificate/${term.use}`,
      ok: term.certError === null && !isExpiring(term, diagnostics.wallMs),
      says:
        term.certError === null
          ? end
          : `${end}; its files contain a new certificate, which cannot be used: ${term.certError}`,
      numbers: { expiry_ms: term.expiryMs },
    };
  });

interface LeaderFact extends Fact {
  readonly id: NodeId | null;
  readonly quorum: Evidence["diagnostics"]["quorum"];
}

/** Names the leader, or explains why this node sees none. */
function explainLeader(evidence: Evidence): LeaderFact {
  const { context, leaderId, quorum } = evidence.diagnostics;
  const numbers = { ...quorum, term: context.currentTerm };
  const { ok, says } = describe(evidence);
  return { about: "leader", id: leaderId, ok, says, numbers, quorum };
}

type Diagnosis = Pick<Fact, "ok" | "says">;

function describe(evidence: Evidence): Diagnosis {
  const { context, id, leaderId, peers, quorum } = evidence.diagnostics;
  if (leaderId === id) return describeOwnLeadership(evidence);
  if (leaderId === null) return { ok: false, says: describeMissingLeader(evidence) };
  const leads = leaderMessage(leaderId, id, context.currentTerm);
  const leader = peers.find((peer) => peer.id === leaderId);
  if (leader !== undefined && !leader.healthy) {
    const last = unreachableMessage(leader, evidence.diagnostics.uptimeMs);
    return { ok: false, says: `${leads}, as far as this node knows; ${last}` };
  }
  const lastContact =
    leader?.silenceMs == null ? "" : `, last contact ${duration(leader.silenceMs)} ago`;
  const reachable = `${quorum.reachable} of ${quorum.voters} voters reachable from here`;
  return { ok: true, says: `${leads}${lastContact}; ${reachable}` };
}

function describeOwnLeadership({ inStateMs, diagnostics }: Evidence): Diagnosis {
  const { context, id, peers, quorum, uptimeMs } = diagnostics;
  const leads = leaderMessage(id, id, context.currentTerm);
  if (quorum.reachable < quorum.needed) {
    return {
      ok: false,
      says: `${leads}, but will step down: ${missingQuorumMessage(peers, quorum, uptimeMs)}`,
    };
  }
  const reachable = `${quorum.reachable} of ${quorum.voters} voters reachable`;
  return {
    ok: true,
    says: `${leads}, for ${duration(Math.min(inStateMs, uptimeMs))}; ${reachable}`,
  };
}

function describeMissingLeader({ diagnostics, state }: Evidence): string {
  const says = noLeaderMessage(explainNoLeader({ ...diagnostics, state: outermost(state) }));
  const { context, peers, quorum } = diagnostics;
  if (context.election === null || quorum.reachable < quorum.needed) return says;
  const { granted } = context.election;
  const silent = peers.filter(({ healthy, id, voter }) => voter && healthy && !granted.has(id));
  if (silent.length === 0) return says;
  const voters = formatNodes(silent.map(({ id }) => id));
  return `${says}; no vote from ${voters}, which may still follow a leader or have a newer log`;
}
