/** Bugs that keep a healthy majority from serving, during or after a lasting fault. */
import { HungDiskDetector } from "../../../src/actors/health/hung-disk-detector";
import { Backlog } from "../../../src/actors/links/backlog";
import type { LinkLimits } from "../../../src/actors/links/link-environment";
import type { PingDeadline } from "../../../src/actors/links/ping-deadline";
import { updated } from "../../../src/machines/raft/context";
import {
  BACKOFF_DOUBLINGS_MAX,
  countFailedTerms,
  drawElectionTimeout,
} from "../../../src/machines/raft/policy/election-delay";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { MAJORITY_SERVES, OUTAGE_ENDS, READINESS } from "../check-names";
import { DEFAULT_TIMING } from "../conditions";
import { checkMajorityServes, checkOutageEnds, checkReadiness } from "../liveness/fault-phases";
import {
  LastingFaults,
  LINK_FLOOR_BYTES_PER_MS,
  LOAD_BYTES,
  REPLACED_BYTES_PER_MS,
} from "../liveness/lasting-faults";
import { healCore, PROGRESS_MS_MAX } from "../liveness/liveness";
import { type Mutant, replace, rule } from "./mutant";
import type { Script, Stage } from "./script";

interface Cast extends Stage {
  readonly faults: LastingFaults;
  readonly leader: SimulatedNode;
  readonly followers: readonly SimulatedNode[];
}

/** Plays in a settled cluster with default flags and a supervisor. */
const withFaults = (nodes: number, seedsMax: number, play: (cast: Cast) => void): Script => ({
  setup: { nodes, streams: true, timing: DEFAULT_TIMING },
  seedsMax,
  play(stage) {
    const { kit, run } = stage;
    healCore(run, kit.nodes);
    kit.run(3000);
    const leader = kit.leader();
    const faults = new LastingFaults(run, kit.nodes, run.cluster.random.fork("script"));
    play({ ...stage, faults, leader, followers: kit.others(leader) });
  },
});

/** For three minutes, one node is down and another exits at each vote. */
export const failingVoter = withFaults(3, 5, ({ faults, followers, kit, leader, run }) => {
  faults.keepDown(leader);
  for (const follower of followers.slice(1)) faults.failSyncs(follower);
  checkOutageEnds(run, kit.nodes, faults, 180_000);
});

/** The leader's links fall to half the floor while it takes values of this size. */
export const slowLeader = (valueBytes: number) =>
  withFaults(3, 1, ({ faults, followers, leader, run }) => {
    faults.slowLinks(leader, [LINK_FLOOR_BYTES_PER_MS / 2]);
    faults.load(leader, valueBytes);
    checkMajorityServes(run, followers, faults);
  });

/** The leader's links carry 100 and 180 kbit/s while it takes values of mixed sizes. */
export const unequalLinks = withFaults(3, 1, ({ faults, followers, leader, run }) => {
  faults.slowLinks(leader, [LINK_FLOOR_BYTES_PER_MS / 2, REPLACED_BYTES_PER_MS]);
  faults.loadMixed(leader, 2 * LOAD_BYTES);
  checkMajorityServes(run, followers, faults, { durationMs: 1000 });
});

/** Just below the floor, a link has bursts that look fast, and some pings meet their deadline. */
const linksNearFloor: Script = {
  ...withFaults(3, 8, ({ faults, followers, leader, run }) => {
    faults.slowLinks(leader, [REPLACED_BYTES_PER_MS]);
    faults.load(leader);
    checkMajorityServes(run, followers, faults);
  }),
  // Frequent heartbeats make the samples short, and therefore uneven.
  setup: { nodes: 3, streams: true, timing: { electionTimeoutMs: 150, heartbeatIntervalMs: 40 } },
};

/** A former leader still sends a large entry to two nodes when its successor freezes. */
export const formerLeaderSends = withFaults(5, 1, ({ faults, followers, kit, leader, run }) => {
  faults.slowLinks(leader, [1.25 * LINK_FLOOR_BYTES_PER_MS], followers.slice(2));
  faults.load(leader, 1_000_000, 1_000_000);
  kit.run(1000);
  const [successor = leader, ...healthy] = followers;
  leader.process.run(() =>
    leader.running?.actor.raft.step({ type: "transfer.requested", to: successor.id }),
  );
  kit.until(() => run.cluster.leader() === successor);
  kit.run(1000);
  successor.pause();
  checkMajorityServes(run, healthy, faults, { durationMs: 0 });
});

export const hungLeader = withFaults(3, 1, ({ followers, kit, leader, run }) => {
  const [stopped = leader] = followers;
  checkReadiness(run, kit.nodes, { hung: [leader], stopped }, PROGRESS_MS_MAX);
});

const withoutLinkFloor: Mutant["patches"] = (countCall) => [
  replace<Backlog["onChunk"]>(
    Backlog.prototype,
    "onChunk",
    (onChunk) =>
      function (this: Backlog, ...chunk) {
        countCall();
        const { deadline, limits } = this as unknown as { deadline: object; limits: LinkLimits };
        const floorless = { limits: { ...limits, linkBytesPerMsMin: 0 } };
        for (const part of [this, deadline]) Object.assign(part, floorless);
        return onChunk.apply(this, chunk);
      },
  ),
];

export const lastingFaultMutants: readonly Mutant[] = [
  {
    id: "backoff-without-cap",
    bug: "The election timeout doubles without a limit, so an outage outlasts its cause.",
    source: "ours: in 0.5.0, the first write after three bad minutes took 47 s",
    caughtBy: [OUTAGE_ENDS],
    actions: {
      drawElectionTimeout: rule((context) => {
        const update = drawElectionTimeout(context);
        const doublings = Math.max(0, countFailedTerms(context) - BACKOFF_DOUBLINGS_MAX);
        const electionDelayMs = updated(context, update).electionDelayMs * 2 ** doublings;
        return { context: { ...update.context, electionDelayMs } };
      }),
    },
    script: failingVoter,
  },
  {
    id: "contact-at-any-speed",
    bug: "The bytes of a large message count as contact, however slowly they arrive.",
    source: "ours: in 0.5.0, a leader with links of 100 kbit/s blocked its followers for 84 s",
    caughtBy: [MAJORITY_SERVES],
    patches: withoutLinkFloor,
    script: slowLeader(LOAD_BYTES),
  },
  {
    id: "slow-backlog-kept",
    bug: "A link below the floor stays open, and each outdated small message renews the lease.",
    source: "ours",
    caughtBy: [MAJORITY_SERVES],
    patches: withoutLinkFloor,
    script: slowLeader(1000),
  },
  {
    id: "pong-postpones-deadline",
    bug: "Every pong gives a link below the floor more time, so it may never be closed.",
    source: "ours: seed 1511892261",
    caughtBy: [MAJORITY_SERVES],
    patches: (countCall) => [
      replace<Backlog["onPongSent"]>(
        Backlog.prototype,
        "onPongSent",
        (onPongSent) =>
          function (this: Backlog, nowMs) {
            countCall();
            (this as unknown as { deadline: PingDeadline }).deadline.restart();
            onPongSent.call(this, nowMs);
          },
      ),
    ],
    script: linksNearFloor,
  },
  {
    id: "hung-disk-stays-ready",
    bug: "A node whose disk hangs stays ready, so stopping another node stops all writes.",
    source: "ours: 0.5.0",
    caughtBy: [READINESS],
    patches: (countCall) => [replace(HungDiskDetector.prototype, "check", () => countCall)],
    script: hungLeader,
  },
  {
    id: "any-bytes-renew-lease",
    bug: "Bytes from any peer renew the leader's lease, so a frozen leader is not replaced.",
    source: "ours",
    caughtBy: [MAJORITY_SERVES],
    guards: {
      isFromLeader: ({ event }) => event.type === "bytes.arrived" && event.direction === "inbound",
    },
    script: formerLeaderSends,
  },
];
