/** Clusters with default flags on slow hardware, and bugs that mistake slow for dead. */
import { createHash } from "node:crypto";
import { EffectRunner } from "../../../src/actors/dispatch/effect-runner";
import { Outbox } from "../../../src/actors/dispatch/outbox";
import { Roster } from "../../../src/actors/enrollment/roster";
import { ProgressMonitor } from "../../../src/actors/health/progress-monitor";
import { defaultLimits } from "../../../src/actors/limits";
import { RaftNode } from "../../../src/actors/raft-node";
import { Failover } from "../../../src/client/calls/failover";
import { RetryState } from "../../../src/client/calls/retry-state";
import { Leases } from "../../../src/client/coordination/leases";
import { Lease } from "../../../src/client/coordination/renewed-lease";
import { TIMEOUT_MS_DEFAULT } from "../../../src/client/model/limits";
import { hasCommittedInTerm, updated } from "../../../src/machines/raft/context";
import { hasVoteQuorum } from "../../../src/machines/raft/election";
import { receiveEntries } from "../../../src/machines/raft/follower";
import { countBytesAsContact } from "../../../src/machines/raft/leader";
import { hasHeardQuorum } from "../../../src/machines/raft/leadership";
import { advanceCatchUp } from "../../../src/machines/raft/membership";
import {
  drawElectionTimeout,
  drawPreVoteTimeout,
} from "../../../src/machines/raft/policy/election-delay";
import { membersOf, type NodeId } from "../../../src/model/types";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import {
  ELECTED_BY_MAJORITY,
  ENROLLMENT,
  LEARNERS_PROMOTED,
  MATCH_INDEX,
  PROGRESS,
  STABLE_TERMS,
  TRANSFER_COMPLETES,
} from "../check-names";
import {
  applyConditions,
  type Conditions,
  DEFAULT_TIMING,
  exchangeMs,
  MEGABIT,
  recoveryDelayMs,
} from "../conditions";
import { areVoters } from "../liveness/named-nodes";
import { compact } from "./lagging";
import { type Mutant, replace, rule, ruleOn } from "./mutant";
import type { Script, Stage } from "./script";

/** By then a new cluster has a leader and the highest command level. */
const SETTLED_MS = 3000;
/** The time that a write or a failover may take on fast hardware. */
const SPARE_MS = 1000;

export type Hardware = Omit<Conditions, "fromMs">;

/** Plays in a settled cluster whose hardware has just become slow. */
export const onSlowHardware = (
  hardware: Hardware,
  nodes: number,
  play: Script["play"],
): Script => ({
  setup: {
    nodes,
    streams: true,
    timing: DEFAULT_TIMING,
    conditions: { ...hardware, fromMs: SETTLED_MS },
  },
  seedsMax: 2,
  play(stage) {
    stage.kit.run(SETTLED_MS + 1);
    play(stage);
  },
});

function hasCommitted({ cluster }: Stage["kit"]): boolean {
  const context = inspect(cluster.leader())?.context;
  return context !== undefined && hasCommittedInTerm(context);
}

/** Kills the leader. Its successor must commit within `ms`. */
export function failOver(
  { demand, kit, run }: Stage,
  ms = recoveryDelayMs(run.scenario.setup),
): void {
  kit.kill(kit.leader());
  demand(PROGRESS, () => hasCommitted(kit), ms + SPARE_MS);
}

/** A write must succeed in one exchange, which leaves no time for an election. */
function writeOnce({ demand, kit, run }: Stage, bytes: number): void {
  const timeoutMs = exchangeMs(run.scenario.setup, bytes) + SPARE_MS;
  const written = kit.set("key", "x".repeat(bytes), { on: kit.leader(), timeoutMs });
  demand(STABLE_TERMS, () => written.isAnswered && !written.error, timeoutMs);
}

/** One term suffices: the candidate is fast, and the voter syncs a term, a vote and an entry. */
export const slowVotes = onSlowHardware({ syncMs: 5000 }, 3, (stage) => {
  const { kit } = stage;
  for (const { disk } of kit.others(kit.leader()).slice(0, 1)) disk.syncMsMin = 0;
  failOver(stage, 3 * 5000);
});

/** After a partition, two nodes campaign for the same term. The third one's vote decides it. */
export const twoCandidates = onSlowHardware({ syncMs: 5000 }, 3, ({ demand, kit }) => {
  const countIn = (state: string) =>
    kit.nodes.filter((node) => inspect(node)?.raft.roleStatus.state === state).length;
  for (const node of kit.nodes) for (const other of kit.others(node)) kit.cut(node, other);
  kit.until(() => countIn("preCandidate") === 3);
  kit.heal();
  kit.until(() => countIn("candidate") === 2);
  demand(PROGRESS, () => hasCommitted(kit), 4 * 5000 + SPARE_MS);
});

/** A candidate's requests for votes are lost. It times out, and its next pre-vote succeeds. */
const lostVoteRequests: Script = {
  seedsMax: 2,
  play({ demand, kit }) {
    const isCandidate = (node: SimulatedNode) =>
      inspect(node)?.raft.roleStatus.state === "candidate";
    kit.run(SETTLED_MS);
    kit.kill(kit.leader());
    kit.until(() => kit.nodes.some(isCandidate));
    for (const node of kit.nodes.filter(isCandidate)) kit.isolate(node);
    kit.until(() => !kit.nodes.some(isCandidate));
    kit.heal();
    demand(PROGRESS, () => hasCommitted(kit), SPARE_MS);
  },
};

/** Two fast rivals often split the first vote. Both need the third voter, which is slow. */
const slowDecidingVoter = onSlowHardware({ syncMs: 5000 }, 5, ({ demand, kit }) => {
  const leader = kit.leader();
  const [absent = leader, slow = leader, ...rivals] = kit.others(leader);
  for (const { disk } of rivals) disk.syncMsMin = 0;
  kit.kill(absent);
  kit.cut(leader, slow);
  kit.until(() => inspect(slow)?.context.leaderId === null);
  // After its pause, the slow voter grants both pre-votes at once.
  kit.pause(slow);
  kit.kill(leader);
  kit.run(2 * DEFAULT_TIMING.electionTimeoutMs);
  kit.resume(slow);
  // Two syncs for each of two terms, and one for the first entry.
  demand(PROGRESS, () => hasCommitted(kit), 5 * 5000 + 2 * SPARE_MS);
});

/** Holds messages of this type during a sync of the hard state, instead of dropping them. */
const holding = (type: "PreVote" | "PreVoteReply") => (countCall: () => void) => [
  replace<EffectRunner["run"]>(
    EffectRunner.prototype,
    "run",
    (run) =>
      function (this: EffectRunner, effect) {
        if (effect.type !== "send" || effect.message.type !== type) return run.call(this, effect);
        countCall();
        const restore = replace(Outbox.prototype, "isHolding", () => () => false);
        try {
          run.call(this, effect);
        } finally {
          restore();
        }
      },
  ),
];

export const slowRivals = onSlowHardware({ syncMs: 400, roundTripMs: 300 }, 5, failOver);
export const distantVoters = onSlowHardware({ roundTripMs: 1000 }, 3, failOver);
export const largeValue = onSlowHardware({ bytesPerMs: MEGABIT }, 3, (stage) =>
  writeOnce(stage, 1_000_000),
);

const neededSlowDisk = onSlowHardware({ syncMs: 5000 }, 3, (stage) => {
  const { kit } = stage;
  for (const follower of kit.others(kit.leader()).slice(1)) kit.kill(follower);
  writeOnce(stage, 1);
});

/** The client raises only the timeout of its calls. */
const longCall = onSlowHardware({ syncMs: 5000 }, 3, ({ demand, run }) => {
  const timeoutMs = 30_000;
  let isWritten = false;
  run.programs.start("writer", async (host) => {
    await host.createClient({ timeoutMs }).set("slow", "text");
    isWritten = true;
  });
  demand(PROGRESS, () => isWritten, timeoutMs);
});

/** Only the first attempt of a call is long enough, and the first endpoint drops all packets. */
const shortCalls = onSlowHardware({ roundTripMs: 450 }, 3, ({ demand, kit, run }) => {
  const timeoutMs = 1500;
  const leader = kit.leader();
  const [silent = leader, other = leader] = kit.others(leader);
  let hasRead = false;
  run.programs.start("reader", async (host) => {
    host.cut(silent);
    const endpoints = [silent, leader, other].map(endpointOf);
    const client = host.createClient({ endpoints, timeoutMs });
    while (!hasRead) hasRead = (await client.page().catch(run.programs.tolerate)) !== null;
  });
  demand(PROGRESS, () => hasRead, 5 * timeoutMs);
});

/** The lease must outlive its TTL while other writes keep the disks busy. */
const longLease = onSlowHardware({ syncMs: 5000 }, 3, ({ demand, kit, run }) => {
  const ttlMs = 60_000;
  let lost: AbortSignal | undefined;
  run.programs.start("holder", async (host) => {
    lost = (await host.createClient({ timeoutMs: ttlMs }).lease({ ttlMs })).signal;
  });
  demand(PROGRESS, () => lost !== undefined, ttlMs);
  for (let elapsedMs = 0; elapsedMs < ttlMs; elapsedMs += 2000) {
    kit.set("key", `${elapsedMs}`, { timeoutMs: ttlMs });
    kit.run(2000);
  }
  demand(PROGRESS, () => lost?.aborted === false, 0);
});

/** Two programs must each get a lock, although a request for it takes longer than 10 s. */
const slowLock = onSlowHardware({ syncMs: 5000 }, 3, ({ demand, run }) => {
  const ttlMs = 60_000;
  let holders = 0;
  for (const name of ["first", "second"]) {
    run.programs.start(name, async (host) => {
      await host.createClient({ timeoutMs: ttlMs }).lock("slow", () => holders++, { ttlMs });
    });
  }
  // Other writes keep the disks busy, so that each commit waits for an earlier sync.
  run.programs.start("writer", async (host) => {
    const client = host.createClient({ timeoutMs: ttlMs, batching: false });
    for (; holders < 2; await host.sleep(2000)) client.leases.grant(ttlMs).catch(() => {});
  });
  demand(PROGRESS, () => holders === 2, 2 * ttlMs);
});

/** A leader is stopped during a write that outlasts its first attempt to transfer leadership. */
const slowHandOver = onSlowHardware({ syncMs: 700 }, 3, ({ demand, kit }) => {
  const leader = kit.leader();
  kit.set("key", "slow", { on: leader });
  kit.run(10);
  void leader.running?.actor.handOver();
  const hasSteppedDown = () => inspect(leader)?.raft.role !== "Leader";
  demand(TRANSFER_COMPLETES, hasSteppedDown, defaultLimits.handOverTimeoutMs);
});

/** Adds a learner, which must become a voter although the log never stops growing. */
export function promoteUnderWrites({ demand, kit, run }: Stage, writesMax: number): void {
  const on = kit.leader();
  kit.addMember(kit.join(), { timeoutMs: 30_000 }).wait();
  for (let writes = 0; writes < writesMax && !areVoters(run, kit.nodes); writes++) {
    kit.set("key", `${writes}`, { on, timeoutMs: 30_000 });
    kit.run(300);
  }
  demand(LEARNERS_PROMOTED, () => areVoters(run, kit.nodes), 0);
}

/** No member lists the fourth node, and its admission takes longer than a member may be absent. */
const slowAdmission = onSlowHardware({ syncMs: 5000 }, 3, ({ demand, kit, run }) => {
  const on = kit.leader();
  const newcomer = run.recruit();
  if (newcomer === null) throw new Error("a fourth host");
  newcomer.peers = kit.nodes;
  for (let writes = 0; writes < 100 && !areVoters(run, kit.nodes); writes++) {
    kit.set("key", `${writes}`, { on, timeoutMs: 30_000 });
    kit.run(100);
    if (writes === 0) kit.boot(newcomer);
    kit.run(900);
  }
  demand(ENROLLMENT, () => areVoters(run, kit.nodes) && newcomer.id === 4, 0);
});

/** The first of two chunks takes longer than the timeout of a transfer. */
const slowChunk = onSlowHardware({ bytesPerMs: MEGABIT / 4 }, 3, ({ demand, kit, run }) => {
  const { setup } = run.scenario;
  const bytes = 300_000;
  const leader = kit.leader();
  const laggards = kit.others(leader).slice(1);
  applyConditions(kit.cluster, null);
  for (const laggard of laggards) kit.kill(laggard);
  kit.set("noise", createHash("shake256", { outputLength: bytes }).digest("base64")).wait();
  kit.run(1000);
  compact(kit, leader);
  applyConditions(kit.cluster, setup.conditions ?? null);
  for (const laggard of laggards) kit.boot(laggard);
  const isInstalled = () => laggards.every((node) => inspect(node)?.context.snapshot);
  demand(PROGRESS, isInstalled, exchangeMs(setup, 1.5 * bytes) + SPARE_MS);
});

export const slowHardwareMutants: readonly Mutant[] = [
  {
    id: "absent-before-admission",
    bug: "A new member counts as absent while its admission commits, and is removed again.",
    source: "ours: a node on slow disks joined and was removed forever",
    caughtBy: [ENROLLMENT],
    patches: (countCall) => [
      replace<(id: NodeId) => boolean>(
        Roster.prototype,
        "isAbsent",
        (isAbsent) =>
          function (this: Roster, id) {
            countCall();
            const isAdmitted = membersOf(this.state().committed).some((one) => one.id === id);
            return !isAdmitted || isAbsent.call(this, id);
          },
      ),
    ],
    script: { ...slowAdmission, setup: { ...slowAdmission.setup, naming: { hosts: 4 } } },
  },
  {
    id: "no-backoff",
    bug: "The election timeout does not grow, so rivals on slow hardware keep deposing leaders.",
    source: "ours",
    caughtBy: [PROGRESS],
    actions: { drawElectionTimeout: rule(drawPreVoteTimeout) },
    script: {
      ...onSlowHardware({ syncMs: 1200, roundTripMs: 1000 }, 7, (stage) => failOver(stage, 45_000)),
      seedsMax: 10,
    },
  },
  {
    id: "pre-votes-held",
    bug: "A slow voter answers pre-votes after its sync, so two rivals always campaign together.",
    source: "ours: seed 1511892631",
    caughtBy: [PROGRESS],
    patches: holding("PreVoteReply"),
    script: { ...slowDecidingVoter, seedsMax: 5 },
  },
  {
    id: "pre-vote-requests-held",
    bug: "A slow voter sends a pre-vote together with its vote, and deposes the new leader.",
    source: "ours: seed 981430163",
    caughtBy: [PROGRESS],
    patches: holding("PreVote"),
    script: {
      // One term suffices: the candidate's vote, a voter's term and vote, and the first entry.
      ...onSlowHardware({ syncMs: 5000 }, 7, (stage) => failOver(stage, 4 * 5000 + SPARE_MS)),
      seedsMax: 6,
    },
  },
  {
    id: "first-entry-resets-backoff",
    bug: "A leader's first entry resets the backoff, so voters depose each leader before a commit.",
    source: "ours: five nodes with slow syncs and long round trips never committed",
    caughtBy: [PROGRESS],
    actions: {
      drawElectionTimeout: rule((context) =>
        drawElectionTimeout({ ...context, lastTermAtStart: context.log.lastTerm }),
      ),
    },
    script: {
      ...onSlowHardware({ syncMs: 1200, roundTripMs: 600 }, 7, (stage) => failOver(stage, 35_000)),
      seedsMax: 10,
    },
  },
  {
    id: "lock-requests-stay-short",
    bug: "A request for a lock ends after 10 s, however slowly the cluster commits.",
    source: "ours",
    caughtBy: [PROGRESS],
    patches: (countCall) => [
      replace<() => Promise<void>>(
        Lease.prototype,
        "keepAlive",
        (keepAlive) =>
          function (this: Lease) {
            countCall();
            Object.defineProperty(this, "latencyMs", { get: () => 0, set() {} });
            return keepAlive.call(this);
          },
      ),
    ],
    script: slowLock,
  },
  {
    id: "hand-over-tried-once",
    bug: "A stopping leader does not repeat a transfer that has timed out.",
    source: "ours",
    caughtBy: [TRANSFER_COMPLETES],
    patches: (countCall) => [
      replace(
        RaftNode.prototype,
        "handOver",
        () =>
          function (this: RaftNode) {
            countCall();
            this.raft.step({ type: "transfer.requested", to: null });
          },
      ),
    ],
    script: slowHandOver,
  },
  {
    id: "renewals-stay-short",
    bug: "An automatic renewal ends after the default timeout, however long the TTL is.",
    source: "ours",
    caughtBy: [PROGRESS],
    patches: (countCall) => [
      replace<Leases["renewTogether"]>(
        Leases.prototype,
        "renewTogether",
        (renew) =>
          function (this: Leases, lease, options) {
            countCall();
            return renew.call(this, lease, { ...options, batchTimeoutMs: TIMEOUT_MS_DEFAULT });
          },
      ),
    ],
    script: longLease,
  },
  {
    id: "learner-must-outrun-voters",
    bug: "A learner is promoted only if it stores uncommitted entries within an election timeout.",
    source: "ours",
    caughtBy: [LEARNERS_PROMOTED],
    actions: {
      advanceCatchUp: rule((context) =>
        advanceCatchUp({ ...context, commitIndex: context.log.lastIndex }),
      ),
    },
    script: onSlowHardware({ syncMs: 1200 }, 3, (stage) => promoteUnderWrites(stage, 50)),
  },
  {
    id: "stall-limit-stays-short",
    bug: "If a sync exceeds the stall limit, every new leader steps down before its first commit.",
    source: "ours",
    caughtBy: [PROGRESS],
    patches: (countCall) => [
      replace(ProgressMonitor.prototype, "stallFactor", () => () => {
        countCall();
        return 1;
      }),
    ],
    script: onSlowHardware({ syncMs: 8000 }, 3, failOver),
  },
  {
    id: "crossing-chunk-overdue",
    bug: "A leader aborts a snapshot transfer while a chunk is still crossing a slow link.",
    source: "ours",
    caughtBy: [PROGRESS],
    actions: {
      // Inbound bytes count as contact, but do not reach the replicator.
      countBytesAsContact: ruleOn(["bytes.arrived"], (context, event) =>
        countBytesAsContact(context, { ...event, direction: "inbound" }),
      ),
    },
    script: slowChunk,
  },
  {
    id: "attempts-stay-short",
    bug: "Every attempt of a call ends before a slow commit, however long the call may take.",
    source: "ours",
    caughtBy: [PROGRESS],
    patches: (countCall) => [
      replace(RetryState.prototype, "timeoutFactorOf", () => () => {
        countCall();
        return 1;
      }),
    ],
    script: longCall,
  },
  {
    id: "calls-start-at-silent-node",
    bug: "Every short call starts at the same silent node, and leaves the others too little time.",
    source: "Balsa 0.7.0",
    caughtBy: [PROGRESS],
    patches: (countCall) => [
      replace<Failover["onFailed"]>(
        Failover.prototype,
        "onFailed",
        (original) =>
          function (this: Failover, endpoint) {
            countCall();
            original.call(this, endpoint, Number.POSITIVE_INFINITY);
          },
      ),
    ],
    script: shortCalls,
  },
  {
    id: "pre-votes-as-late-votes",
    bug: "A candidate that has timed out wins its term with pre-votes.",
    source: "ours",
    caughtBy: [ELECTED_BY_MAJORITY],
    guards: {
      hasLateVoteQuorum: ({ context }) =>
        context.election?.lateVotes !== undefined && hasVoteQuorum(context),
    },
    script: lostVoteRequests,
  },
  {
    id: "probe-answered-after-sync",
    bug: "A follower answers a repeated probe only after its sync, so a new leader steps down.",
    source: "ours: slow disks never elected a leader",
    caughtBy: [PROGRESS],
    actions: {
      receiveEntries: ruleOn(["AppendEntries"], (context, event) => {
        const leaderRound =
          event.message.entries.length > 0 ? event.message.round : context.leaderRound;
        return receiveEntries({ ...context, leaderRound }, event);
      }),
    },
    script: slowVotes,
  },
  {
    id: "bytes-acknowledge-entries",
    bug: "A leader takes the arrival of some bytes for an acknowledgement.",
    source: "ours",
    caughtBy: [MATCH_INDEX],
    actions: {
      countBytesAsContact: ruleOn(["bytes.arrived"], (context, event) => {
        const { leadership, log } = updated(context, countBytesAsContact(context, event));
        const matchIndex = new Map(leadership?.matchIndex).set(event.peer, log.lastIndex);
        return { context: { leadership: leadership && { ...leadership, matchIndex } } };
      }),
    },
    script: largeValue,
  },
  {
    id: "transfer-is-a-stall",
    bug: "A leader steps down over a stall while a large entry is crossing a slow link.",
    source: "ours",
    caughtBy: [STABLE_TERMS],
    patches: (countCall) => [replace(ProgressMonitor.prototype, "onBytesArrived", () => countCall)],
    script: largeValue,
  },
  {
    id: "slow-sync-deposes-leader",
    bug: "A leader does not count itself in the quorum check while it waits for a sync.",
    source: "ours: one sync of 3 s deposed a leader if a follower was down",
    caughtBy: [STABLE_TERMS],
    guards: {
      hasHeardQuorum: ({ context }) =>
        context.durableIndex === context.log.lastIndex && hasHeardQuorum(context),
    },
    script: neededSlowDisk,
  },
];
