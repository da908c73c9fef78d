/** Bugs that keep a healthy majority from electing a leader after an interrupted change. */
import {
  configurationAt,
  hasCommittedInTerm,
  isMember,
  isUntrusted,
  mayVote,
} from "../../../src/machines/raft/context";
import type { Leader, Next, Progress } from "../../../src/machines/raft/progress";
import { transitions } from "../../../src/machines/raft/replicator";
import type { RaftContext } from "../../../src/machines/raft/types";
import type { Simulation } from "../../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { HARD_STATE_FILE } from "../../../src/store/directory/hard-state";
import { inspect } from "../../support/inspect";
import { MAJORITY_SERVES, PROGRESS } from "../check-names";
import { checkQuorumServes, IN_FLIGHT_MS } from "../liveness/liveness";
import { addLearner } from "./growing";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

const source = "Balsa 0.10.0";
const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };
const namedSetup = (nodes: number) => ({ nodes, naming: { hosts: nodes }, streams: true, timing });
/** Long enough for cut links to close, which discards their unsent data. */
const OUTAGE_MS = 15_000;

interface Interruption {
  /** The last leader, which stays down. */
  readonly failed: SimulatedNode;
  readonly learner: SimulatedNode;
}

/**
 * The leader of three named nodes is cut off as it appends a promotion. Its successor reaches only
 * the learner, and fails.
 */
export function interruptPromotion(kit: Simulation): Interruption {
  const { network } = kit.cluster;
  const first = kit.leader();
  const learner = kit.join();
  let failed = first;
  let isCutOff = false;
  kit.cluster.observe({
    onAppended(node, [entry]) {
      if (!isCutOff && entry?.configuration?.voters.length === 4) {
        network.partition([[first.host], kit.others(first).map(({ host }) => host)]);
        isCutOff = true;
      } else if (isCutOff && failed === first && entry?.kind === "noop") {
        failed = node;
        for (const other of kit.others(node, learner)) network.cut(node.host, other.host);
      }
    },
  });
  kit.until(() => failed !== first, 20_000);
  kit.run(IN_FLIGHT_MS);
  kit.losePower(failed);
  kit.run(OUTAGE_MS);
  kit.heal();
  return { failed, learner };
}

/**
 * One of four named voters is down and another is stopping, so the leader demotes the first. The
 * leader reaches only that node, which returns just then, and fails.
 */
export function interruptDemotion(kit: Simulation): Interruption {
  const failed = kit.leader();
  const [learner, stopping, third] = kit.others(failed);
  if (!learner || !stopping || !third) throw new Error("four nodes");
  let isCutOff = false;
  kit.cluster.observe({
    onAppended(_, [entry]) {
      if (isCutOff || entry?.configuration?.learners.length !== 1) return;
      for (const other of [stopping, third]) kit.cluster.network.cut(failed.host, other.host);
      isCutOff = true;
    },
  });
  kit.kill(learner);
  kit.run(700);
  stopping.process?.run(() => inspect(stopping)?.departures.announce(() => {}));
  kit.until(() => isCutOff);
  kit.boot(learner);
  kit.run(IN_FLIGHT_MS);
  kit.losePower(failed);
  kit.kill(stopping);
  kit.run(OUTAGE_MS);
  kit.heal();
  kit.boot(stopping);
  return { failed, learner };
}

const servesAfter = (nodes: number, interrupt: (kit: Simulation) => Interruption): Script => ({
  setup: namedSetup(nodes),
  seedsMax: 1,
  play({ kit, run }) {
    kit.leader();
    kit.run(1000);
    checkQuorumServes(run, kit.others(interrupt(kit).failed));
  },
});

type ProgressRule = (progress: Progress, leader: Leader & RaftContext, event: unknown) => Next;

/** Lifts `sendLimit` in all rules of the replicator while the condition holds. */
const liftSendLimit = (when: (context: RaftContext) => boolean) => (countCall: () => void) => {
  const lift =
    (rule: ProgressRule): ProgressRule =>
    (progress, leader, event) => {
      if (leader.sendLimit === undefined || !when(leader)) return rule(progress, leader, event);
      countCall();
      return rule(progress, { ...leader, sendLimit: leader.log.lastIndex }, event);
    };
  // Several states share a transition.
  const all = new Set(Object.values(transitions).flatMap((state) => Object.values(state).flat()));
  return [...all]
    .filter((transition) => transition.do !== undefined)
    .map((transition) => replace<ProgressRule[]>(transition, "do", (rules) => rules.map(lift)));
};

export const learnerGetsFirstEntry: Mutant = {
  id: "learner-gets-first-entry",
  bug: "A leader sends its first entry to a learner before it is committed.",
  source,
  caughtBy: [MAJORITY_SERVES],
  patches: liftSendLimit((context) => !hasCommittedInTerm(context)),
  script: servesAfter(3, interruptPromotion),
};

export const learnerGetsPendingChange: Mutant = {
  id: "learner-gets-pending-change",
  bug: "A leader sends a configuration to a learner before it is committed.",
  source,
  caughtBy: [MAJORITY_SERVES],
  patches: liftSendLimit(hasCommittedInTerm),
  script: servesAfter(4, interruptDemotion),
};

const votersAtCommitIndex = (context: RaftContext) =>
  configurationAt(context, context.commitIndex).configuration.voters;

const promotionForgotten: Mutant = {
  id: "promotion-forgotten",
  bug: "A voter with a pending removal campaigns only if its commit index covers its promotion.",
  source,
  firstSeed: 2,
  caughtBy: [MAJORITY_SERVES],
  guards: {
    mayCampaign: ({ context }) =>
      mayVote(context) &&
      (isMember(context, context.id) ||
        votersAtCommitIndex(context).some(({ id }) => id === context.id)),
  },
  script: {
    setup: { streams: true, timing },
    seedsMax: 1,
    play({ kit, run }) {
      const newcomer = addLearner(kit);
      const leader = kit.leader();
      kit.run(1000);
      kit.promote(newcomer).wait();
      // A node stores no commit index while it syncs its hard state.
      let isHardState = false;
      newcomer.diskFault = ({ name }) => {
        isHardState = name === HARD_STATE_FILE;
        return null;
      };
      newcomer.disk.syncDelayMs = () => (isHardState ? 50 : 1);
      kit.until(() => isHardState);
      for (const other of kit.others(leader, newcomer)) kit.cut(leader, other);
      kit.removeMember(newcomer);
      kit.run(100);
      kit.losePower(leader);
      kit.kill(newcomer);
      kit.boot(newcomer);
      checkQuorumServes(run, kit.others(leader));
    },
  },
};

const formerSoleVoterIgnoresLeader: Mutant = {
  id: "former-sole-voter-ignores-leader",
  bug: "A node ignores unknown leaders because it was the only voter at its commit index.",
  source,
  caughtBy: [PROGRESS],
  guards: {
    isUntrusted({ context, event }) {
      if (event.type !== "received") return false;
      const wasSoleVoter = votersAtCommitIndex(context).every(({ id }) => id === context.id);
      return isUntrusted(context, event) || (wasSoleVoter && !isMember(context, event.from));
    },
  },
  // In some seeds, the power loss discards the second promotion, and the commit index with it.
  script: {
    setup: namedSetup(1),
    seedsMax: 16,
    play({ demand, kit, run }) {
      const first = kit.leader();
      kit.run(1000);
      first.disk.syncDelayMs = () => 10;
      const second = kit.join();
      kit.join();
      kit.until(() => inspect(second)?.raft.configuration.voters.length === 3);
      kit.losePower(first);
      kit.leader();
      const unknown = kit.join();
      kit.until(() => run.configuration.voters.length === 4, 30_000);
      kit.run(1000);
      kit.transfer(unknown).wait();
      kit.set("key", "new").wait();
      kit.boot(first);
      demand(PROGRESS, () => kit.textAt(first, "key") === "new", 10_000);
    },
  },
};

export const blockedElectionMutants: readonly Mutant[] = [
  learnerGetsFirstEntry,
  learnerGetsPendingChange,
  promotionForgotten,
  formerSoleVoterIgnoresLeader,
];
