/**
 * Raft as a statechart: what a node does with each event in each state, and which state follows.
 * `setup.ts` binds the names in it to functions. Transitions marked `fastIn` form the fast path.
 */
import { ignoring } from "../ignoring";
import { initialContext } from "./context";
import { raftSetup } from "./setup";

/**
 * Marks a transition that runs for every batch. In the given state, the host calls its rule without
 * XState (`steps.ts`). The transition must have one action and no guard, and must keep the state.
 */
const fastIn = (state: "follower.leased" | "leader.serving") => ({ meta: { fastIn: state } });

/**
 * "If the leader's term … is at least as large as the candidate's current term, then the candidate
 * recognizes the leader as legitimate and returns to follower state" (Raft §5.2).
 */
const onLeader = {
  AppendEntries: { target: "#raft.follower.leased", actions: "receiveEntries" },
  InstallSnapshot: [
    {
      guard: "isStaleSnapshot",
      target: "#raft.follower.leased",
      actions: ["followLeader", "refuseSnapshot", "acknowledge"],
    },
    { target: "#raft.follower.leased", actions: ["followLeader", "receiveChunk"] },
  ],
} as const;

const onClientElsewhere = {
  "client.proposed": { actions: "declineProposals" },
  "client.readRequested": { actions: "declineRead" },
  "member.changeRequested": { actions: "declineChange" },
} as const;

/** What only a leader acts on. */
const ofLeader = ignoring(
  "AppendEntriesReply",
  "InstallSnapshotReply",
  "heartbeat.due",
  "commitNotification.due",
  "quorumCheck.due",
  "transfer.requested",
  "barrier.committed",
);

/**
 * "Followers are passive: they issue no requests on their own but simply respond to requests from
 * leaders and candidates" (Raft §5.1).
 */
const follower = raftSetup.createStateConfig({
  entry: "endCampaign",
  initial: "awaiting",
  states: {
    // A leader was heard less than an election timeout ago, so no candidate is listened to.
    leased: {
      after: { leaderLease: "awaiting" },
      // The leader of an earlier term has no lease any more.
      on: { "term.superseded": "awaiting" },
    },
    awaiting: {
      entry: "drawElectionTimeout",
      always: { guard: "isLoneVoter", target: "#raft.preCandidate" },
      after: {
        electionTimeout: [
          { guard: "mayCampaign", target: "#raft.preCandidate" },
          { target: "awaiting", reenter: true, actions: "forgetLeader" },
        ],
      },
    },
  },
  on: {
    ...onLeader,
    AppendEntries: { ...onLeader.AppendEntries, ...fastIn("follower.leased") },
    "snapshot.loaded": [{ guard: "isAwaited", actions: ["installSnapshot", "acknowledge"] }, {}],
    "snapshot.failed": { actions: "forgetReceiving" },
    RequestVote: [
      { guard: "grantsVote", target: ".awaiting", actions: "grantVote" },
      { actions: "denyVote" },
    ],
    PreVote: { actions: "answerPreVote" },
    TimeoutNow: { guard: "mayCampaign", target: "#raft.candidate", actions: "campaignAtOnce" },
    "log.durable": { actions: "acknowledgeDurable", ...fastIn("follower.leased") },
    ...onClientElsewhere,
    ...ofLeader,
    ...ignoring("PreVoteReply", "RequestVoteReply", "term.superseded", "hardState.durable"),
  },
});

/**
 * A snapshot that was received before the leader was lost: what it stands for was committed, so
 * this node must not campaign with the log that it replaces.
 */
const onLateSnapshot = {
  "snapshot.loaded": [
    { guard: "isAwaited", target: "#raft.follower", actions: "installSnapshot" },
    {},
  ],
  "snapshot.failed": { actions: "forgetReceiving" },
} as const;

/** Asks whether an election could be won, before any node's term is disturbed (Thesis §9.6). */
const preCandidate = raftSetup.createStateConfig({
  entry: ["beginPreCampaign", "drawElectionTimeout"],
  always: { guard: "hasVoteQuorum", target: "candidate" },
  after: { electionTimeout: { target: "preCandidate", reenter: true } },
  on: {
    PreVoteReply: { actions: "recordPreVote" },
    RequestVote: [
      { guard: "grantsVote", target: "follower", actions: "grantVote" },
      { actions: "denyVote" },
    ],
    PreVote: { actions: "answerPreVote" },
    "term.superseded": "follower",
    "log.durable": { actions: "noteDurable" },
    ...onLeader,
    ...onLateSnapshot,
    ...onClientElsewhere,
    ...ofLeader,
    ...ignoring("RequestVoteReply", "TimeoutNow", "hardState.durable"),
  },
});

/**
 * "A candidate continues in this state until one of three things happens: (a) it wins the
 * election, (b) another server establishes itself as leader, or (c) a period of time goes by with
 * no winner" (Raft §5.2). Then it asks again before it disturbs another term.
 */
const candidate = raftSetup.createStateConfig({
  entry: ["beginCampaign", "drawElectionTimeout"],
  always: { guard: "hasVoteQuorum", target: "leader" },
  after: { electionTimeout: "preCandidate" },
  on: {
    "hardState.durable": { actions: "recordOwnVote" },
    RequestVoteReply: { actions: "recordVote" },
    RequestVote: { actions: "denyVote" },
    PreVote: { actions: "answerPreVote" },
    "term.superseded": "follower",
    "log.durable": { actions: "noteDurable" },
    ...onLeader,
    ...onLateSnapshot,
    ...onClientElsewhere,
    ...ofLeader,
    ...ignoring("PreVoteReply", "TimeoutNow"),
  },
});

/**
 * There is one change of members at a time, so the next begins when the one before is committed.
 */
const ownChanges = ["bindNewMembers", "moveMembers"] as const;

/** "The leader handles all client requests" (Raft §5.1). */
const leader = raftSetup.createStateConfig({
  entry: ["becomeLeader", "appendFirstEntry", "awaitHeartbeat", "awaitQuorumCheck"],
  exit: ["transferOnRemoval", "stepDown", "cancelHeartbeat", "cancelQuorumCheck"],
  always: { guard: "hasLeft", target: "follower" },
  initial: "serving",
  states: {
    serving: {
      entry: ownChanges,
      always: { guard: "isLeaving", target: "leaving" },
      on: {
        "client.proposed": { actions: "appendProposals", ...fastIn("leader.serving") },
        "member.changeRequested": { actions: "changeMembers" },
        "transfer.requested": {
          guard: "hasTransferTarget",
          target: "transferring",
          actions: ["beginTransfer", "sendTimeoutNow"],
        },
        "disk.filled": {
          guard: "shouldLeaveFullDisk",
          target: "transferring",
          actions: ["noteFilled", "leaveFullDisk", "sendTimeoutNow"],
        },
        "quorumCheck.due": {
          guard: "shouldLeaveFullDisk",
          target: "transferring",
          actions: ["leaveFullDisk", "forgetHeard", "sendTimeoutNow", "awaitQuorumCheck"],
        },
      },
    },
    transferring: {
      exit: "endTransfer",
      after: {
        // A target that was frozen may still wake up and campaign for the next term. So the leader
        // takes that term itself: it cannot be won twice, and every write waits until it is won.
        transferTimeout: [
          { guard: "hasSentTimeoutNow", target: "#raft.candidate", actions: "campaignAtOnce" },
          { target: "serving" },
        ],
      },
      on: {
        AppendEntriesReply: { actions: ["receiveReply", "sendTimeoutNow"] },
        "log.durable": { actions: ["countOwnDisk", "sendTimeoutNow"] },
        "client.proposed": { actions: "declineProposals" },
        "member.changeRequested": { actions: "declineChange" },
        ...ignoring("transfer.requested"),
      },
    },
    // Deviation: the thesis (§4.2.2) lets a leader that is being removed go on as before. Entries
    // behind its removal could not be committed before the removal, and would only keep the next
    // leader from holding the whole log. So it appends nothing more, for a round trip or two.
    leaving: {
      on: {
        "client.proposed": { actions: "declineProposals" },
        "member.changeRequested": { actions: "declineChange" },
        ...ignoring("transfer.requested"),
      },
    },
  },
  on: {
    AppendEntriesReply: { actions: "receiveReply", ...fastIn("leader.serving") },
    InstallSnapshotReply: { actions: "receiveChunkReply" },
    "log.durable": { actions: "countOwnDisk", ...fastIn("leader.serving") },
    "barrier.committed": { actions: ["startReads", ...ownChanges] },
    "heartbeat.due": { actions: ["sendHeartbeats", "awaitHeartbeat"] },
    "commitNotification.due": { actions: "notifyCommit", ...fastIn("leader.serving") },
    "quorumCheck.due": [
      {
        guard: "hasHeardQuorum",
        actions: ["promoteLearners", "forgetHeard", "awaitQuorumCheck"],
      },
      { target: "follower" },
    ],
    "client.readRequested": { actions: "requestRead", ...fastIn("leader.serving") },
    "term.superseded": "follower",
    RequestVote: { actions: "denyVote" },
    AppendEntries: { actions: "assertSoleLeader" },
    InstallSnapshot: { actions: "assertSoleLeader" },
    // A PreVote never passes the leader's own lease.
    ...ignoring("PreVote", "PreVoteReply", "RequestVoteReply", "TimeoutNow"),
    ...ignoring("hardState.durable", "snapshot.loaded", "snapshot.failed"),
  },
});

export const raftMachine = raftSetup.createMachine({
  id: "raft",
  context: initialContext,
  initial: "follower",
  states: { follower, preCandidate, candidate, leader },
  on: {
    // Every message passes these rules, in this order, and reaches the state in the same step.
    received: [
      { guard: "isUntrusted" },
      // Within a leader's lease no candidate is answered, and no term adopted (Thesis §4.2.3).
      { guard: "isDisruptive" },
      // Asking about a term does not enter it (Thesis §9.6).
      { guard: "isAboutFutureTerm", actions: "deliver" },
      // "If a server receives a request with a stale term number, it rejects the request" (§5.1).
      { guard: "isFromLowerTerm", actions: "answerWithOwnTerm" },
      // "If one server's current term is smaller than the other's, then it updates its current
      // term to the larger value" (§5.1); candidates and leaders become followers.
      { guard: "isFromHigherTerm", actions: ["adoptTerm", "supersedeTerm", "deliver"] },
      { actions: "deliver" },
    ],
    "peer.met": { actions: ["notePeerMet", ...ownChanges] },
    "peer.lost": { actions: "notePeerLost" },
    "disk.filled": { actions: "noteFilled" },
    "disk.freed": { actions: "noteFreed" },
    // Each node takes its own, whatever its role: "consensus has already been reached when
    // snapshotting, so no decisions conflict" (§7).
    "snapshot.published": { actions: ["cutLog", "skipCompacted"] },
  },
});
