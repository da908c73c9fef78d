/**
 * For each rule of the Raft machine, lists the checks that fail if it is omitted, or the reason why
 * none can. Guards are tested by making them constant. Some omissions are caught by any random
 * scenario, and others need a script.
 */
import { NO_UPDATE } from "../../../src/machines/raft/context";
import { calmNetwork } from "../../../src/simulation/network/network";
import { inspect } from "../../support/inspect";
import { checkLearnersPromoted, checkMembershipChange } from "../liveness/departures";
import { checkSuccessorElected } from "../liveness/full-disk-liveness";
import { checkDisksBound, checkLeaderStepsDown } from "../liveness/leadership-liveness";
import { checkLiveness } from "../liveness/liveness";
import { ENROLLMENT } from "../liveness/named-nodes";
import { FAILOVER, flappingLink, killedLeader, lateFollower } from "./failover";
import { addLearner } from "./growing";
import { LIVED_TIME, repeatedPowerLoss } from "./idle-restarts";
import { compact, leaveBehind } from "./lagging";
import { type Mutant, rule } from "./mutant";
import { PROMPT_READS, stalledFastestPeer } from "./read-rounds";
import { onRequest, type Stage } from "./script";
import { STALLS, undeliverableEntry } from "./stalls";

/** Name prefixes of the checks that detect the omission. */
type Detection = Pick<Mutant, "caughtBy" | "firstSeed" | "script">;

/** Long enough for disks to be bound. Units: ms. */
const SETTLING_MS = 1000;
const ELECTION_TIMEOUT_MS = 150;
/** More than the reserve of a simulated node. */
const HUGE_CHARS = 20_000;

const detectedBy = (...caughtBy: readonly string[]): Detection => ({ caughtBy });
/** By the liveness phase alone, which is much faster than a whole random scenario. */
const withoutFaults = (...caughtBy: readonly string[]): Detection => ({
  caughtBy,
  script: { seedsMax: 1, play: ({ run }) => checkLiveness(run) },
});
/** In a settled cluster of three. */
const detectedByScript = (check: string, play: (stage: Stage) => void): Detection => ({
  caughtBy: [check],
  script: {
    seedsMax: 1,
    play(stage) {
      stage.kit.leader();
      stage.kit.run(SETTLING_MS);
      play(stage);
    },
  },
});

/** In a cluster of one that has just started. */
const alone = (check: string, play: (stage: Stage) => void): Detection => ({
  caughtBy: [check],
  script: { setup: { nodes: 1 }, seedsMax: 1, play },
});

function threeOf({ kit }: Stage) {
  const leader = kit.leader();
  const [near, far] = kit.others(leader);
  if (near === undefined || far === undefined) throw new Error("three nodes");
  return { leader, near, far };
}

/** Fills the disks of both followers and waits until the leader knows it. */
function fillFollowers(stage: Stage) {
  const { far, leader, near } = threeOf(stage);
  for (const { disk } of [near, far]) disk.capacityBytes = disk.usedBytes;
  stage.kit.set("key", "x".repeat(HUGE_CHARS), { on: leader });
  stage.kit.run(SETTLING_MS);
  return { leader, near, far };
}

// A graceful stop must not cost an election timeout.
const passedOn = detectedByScript("L leadership", (stage) => {
  const { kit } = stage;
  const { leader } = threeOf(stage);
  kit.removeMember(leader, { on: leader }).wait();
  const isSucceeded = () => ![null, leader].includes(kit.cluster.leader());
  stage.demand("L leadership", isSucceeded, ELECTION_TIMEOUT_MS / 2);
});
const steppedDown = detectedByScript("L check-quorum", (stage) => {
  const { leader, near, far } = threeOf(stage);
  stage.kit.isolate(leader);
  stage.kit.run(SETTLING_MS);
  checkLeaderStepsDown(stage.run, [near, far]);
});

// The snapshot takes several chunks.
const caughtUpBySnapshot: Detection = {
  caughtBy: ["L progress"],
  script: {
    setup: { snapshots: { ...onRequest, chunkBytes: 64 } },
    seedsMax: 1,
    play({ kit, run }) {
      leaveBehind(kit);
      checkLiveness(run);
    },
  },
};

const progress = detectedBy("L progress");
const stalled = withoutFaults("L progress");
// Each heartbeat advances the cluster time that expires leases.
const beating = withoutFaults("L progress", "L leases", "L freshness");

export const omissions: Readonly<Record<string, Detection | string>> = {
  deliver: stalled,
  supersedeTerm: detectedBy("I1"),
  adoptTerm: detectedBy("I6", "I1", "I3"),
  // A resumed leader gets the new term from its followers' replies.
  answerWithOwnTerm: detectedByScript("L leadership", (stage) => {
    const { kit } = stage;
    const { leader } = threeOf(stage);
    kit.pause(leader);
    const successor = kit.leader({ except: [leader] });
    kit.cut(successor, leader);
    kit.resume(leader);
    stage.demand("L leadership", () => inspect(leader)?.host.role !== "Leader", 100);
  }),

  drawElectionTimeout: "M13 is this bug",
  forgetLeader: detectedByScript("L no leader", (stage) => {
    const learner = addLearner(stage.kit);
    stage.kit.isolate(learner);
    const hasForgotten = () => inspect(learner)?.host.roleStatus.leaderId === null;
    stage.demand("L no leader", hasForgotten, 5 * ELECTION_TIMEOUT_MS);
  }),
  awaitFailoverTurn: { caughtBy: [FAILOVER], script: killedLeader },
  shortenTimeouts: { caughtBy: [FAILOVER], script: lateFollower },
  grantVote: stalled,
  denyVote: "a candidate counts only grants, so a rejection has the same effect as no reply",
  beginCampaign: detectedBy("I1"),
  recordOwnVote: stalled,
  recordVote: stalled,
  campaignAtOnce: withoutFaults("L transfer"),
  endCampaign: detectedBy("I1 known leader"),

  postponeCampaign: { caughtBy: [STALLS], script: undeliverableEntry },
  beginPreCampaign: stalled,
  answerPreVote: stalled,
  recordPreVote: stalled,

  becomeLeader: detectedBy("I19"),
  stepDown: detectedBy("I1 known leader"),
  // Without an entry of its own term, a leader can neither serve reads nor change the membership.
  appendFirstEntry: detectedBy("L progress", ENROLLMENT),
  // Neither appended nor declined, a write waits for ever.
  appendProposals: withoutFaults("L progress", "L response within the timeout"),
  appendNoop: { caughtBy: [LIVED_TIME], script: repeatedPowerLoss },
  notifyCommit:
    "the next heartbeat carries the commit index; a test of the actors counts the delay",
  declineProposals: "commands are proposed only to a leader that accepts them",

  notePeerMet: detectedBy("I18", "L bindings"),
  notePeerLost: detectedBy("I18 reached peers"),
  // With two of three disks full, a set must get a definite rejection.
  noteFilled: detectedByScript("L full disk", (stage) => {
    const { leader } = fillFollowers(stage);
    const refused = stage.kit.set("key", "no room", { on: leader });
    const isRefused = () => String(refused.error).includes("short of disk space");
    stage.demand("L full disk", isRefused, ELECTION_TIMEOUT_MS);
  }),
  // Once those disks have free space again, a set must succeed.
  noteFreed: detectedByScript("L full disk", (stage) => {
    const { kit } = stage;
    const { far, near } = fillFollowers(stage);
    for (const { disk } of [near, far]) disk.capacityBytes = Number.POSITIVE_INFINITY;
    kit.run(5 * SETTLING_MS);
    const written = kit.set("key", "text");
    stage.demand("L full disk", () => written.isAnswered && !written.error, SETTLING_MS);
  }),
  leaveFullDisk: detectedByScript("L full disk", ({ kit, run }) =>
    checkSuccessorElected(run, kit.nodes),
  ),
  bindNewMembers: detectedByScript("L bindings", ({ kit, run }) => {
    addLearner(kit);
    checkDisksBound(run, kit.nodes);
  }),
  moveMembers: detectedBy("L addresses"),
  promoteLearners: detectedByScript("L promotions", ({ kit, run }) => {
    kit.addMember(kit.join()).wait();
    checkLearnersPromoted(run, kit.nodes);
  }),
  changeMembers: detectedByScript("L changes", ({ kit, run }) =>
    checkMembershipChange(run, kit.nodes),
  ),
  declineChange: "changes are proposed only to a leader that accepts them",

  followLeader: "heartbeats during a snapshot transfer have the same effect",
  receiveEntries: stalled,
  acknowledgeDurable: stalled,
  acknowledge: "the next heartbeat reply carries the same acknowledgment",
  noteDurable: "a new leader's first entry is durable together with all before it",
  receiveReply: stalled,
  receiveChunkReply: caughtUpBySnapshot,
  countOwnDisk: alone("L progress", ({ run }) => checkLiveness(run)),
  skipCompacted: detectedBy("L", "I19"),

  cutLog: detectedByScript("L compaction", (stage) => {
    const { leader } = threeOf(stage);
    compact(stage.kit, leader);
    const isCut = () => (leader.running?.log.baseIndex ?? 0) > 0;
    stage.demand("L compaction", isCut, 1000);
  }),

  refuseSnapshot: "the next heartbeat has the same effect",
  receiveChunk: caughtUpBySnapshot,
  installSnapshot: caughtUpBySnapshot,
  // At first there is no room for a log behind the snapshot, the reserve included.
  forgetReceiving: detectedByScript("L progress", (stage) => {
    const { kit } = stage;
    const { laggard } = leaveBehind(kit);
    laggard.disk.capacityBytes = laggard.disk.usedBytes / 2;
    kit.heal();
    kit.run(SETTLING_MS);
    laggard.disk.capacityBytes = Number.POSITIVE_INFINITY;
    stage.demand("L progress", () => kit.isAgreed, 5000);
  }),

  requestRead: stalled,
  startReads: progress,
  widenReadRound: { caughtBy: [PROMPT_READS], script: stalledFastestPeer },
  sendHeartbeats: beating,
  declineRead: "a read index is requested only from a leader",

  forgetHeard: steppedDown,

  awaitHeartbeat: beating,
  awaitQuorumCheck: steppedDown,
  cancelHeartbeat: "only a leader acts on it, and each new leader resets it",
  cancelQuorumCheck: "only a leader acts on it, and each new leader resets it",

  beginTransfer: withoutFaults("L transfer"),
  // The target lacks an entry until the transfer is given up.
  endTransfer: detectedByScript("L transfer", (stage) => {
    const { kit } = stage;
    const { leader, near } = threeOf(stage);
    near.disk.syncDelayMs = () => 2 * ELECTION_TIMEOUT_MS;
    kit.set("key", "what the target lacks", { on: leader }).wait();
    const transfer = kit.transfer(near, { on: leader });
    stage.demand("L transfer", () => transfer.isAnswered, 2 * ELECTION_TIMEOUT_MS);
  }),
  sendTimeoutNow: withoutFaults("L transfer"),
  transferOnRemoval: passedOn,
  assertSoleLeader: "it is reached only after another invariant is violated",
};

/** Guards that are replaced by a constant. */
export const fixedAnswers: Readonly<Record<string, Detection & { readonly answer: boolean }>> = {
  hasLeft: { answer: false, ...passedOn, caughtBy: ["I19 removal"] },
  isAboutLeader: { answer: false, caughtBy: [FAILOVER], script: killedLeader },
  // The other followers would support a node that lost only its own link to the leader.
  isWithinLease: { answer: false, caughtBy: ["L stable terms"], script: flappingLink },
  hasHeardQuorum: { answer: true, ...steppedDown },
  // Chunks come again, long after their snapshot was installed.
  isStaleSnapshot: {
    answer: false,
    ...detectedByScript("I19 typed stop reason", ({ kit, run }) => {
      leaveBehind(kit);
      run.cluster.network.faults = { ...calmNetwork, repeatProbability: 1, repeatDelayMsMax: 500 };
      kit.heal();
      kit.run(SETTLING_MS);
    }),
  },
  isLoneVoter: {
    answer: false,
    ...alone("L leadership", ({ demand, kit }) =>
      demand("L leadership", () => kit.cluster.leader() !== null, ELECTION_TIMEOUT_MS / 2),
    ),
  },
  hasTransferTarget: {
    answer: true,
    ...alone("L promptness", ({ demand, kit }) => {
      kit.leader();
      kit.transfer(null);
      const written = kit.set("key", "text");
      demand("L promptness", () => written.isAnswered, ELECTION_TIMEOUT_MS / 2);
    }),
  },
};

/** One mutant per omitted rule or constant guard. Its ID is the name of that rule or guard. */
export const omitted: readonly Mutant[] = [
  ...Object.entries(omissions).flatMap(([name, detectedBy]) =>
    typeof detectedBy === "string"
      ? []
      : [
          {
            ...mutantOf(name, `The rule ${name} is omitted.`, detectedBy),
            actions: { [name]: rule(() => NO_UPDATE) },
          },
        ],
  ),
  ...Object.entries(fixedAnswers).map(([name, { answer, ...detectedBy }]) => ({
    ...mutantOf(name, `The guard ${name} is always ${answer}.`, detectedBy),
    guards: { [name]: () => answer },
  })),
];

function mutantOf(id: string, bug: string, detection: Detection): Mutant {
  return { id, bug, source: "ours", ...detection };
}
