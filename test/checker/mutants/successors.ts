/** Scripts in which leadership must move to the right node, and bugs in choosing it. */
import { Departures } from "../../../src/actors/enrollment/departures";
import { defaultProgressLimits } from "../../../src/actors/health/progress-monitor";
import {
  beginAutomaticTransfer,
  PRIORITY_WAIT,
  planTransfer,
  TRANSFER_RETRY_CHECKS,
} from "../../../src/machines/raft/policy/automatic-transfer";
import type { RaftContext } from "../../../src/machines/raft/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import {
  PREFERRED_LEADS,
  PRIORITY_TRANSFERS,
  STABLE_TERMS,
  TRANSFER_COMPLETES,
} from "../check-names";
import { DEFAULT_TIMING } from "../conditions";
import { checkPreferredLeader } from "../liveness/preferred-leader";
import { type Mutant, replace, rule } from "./mutant";
import type { Script, Stage } from "./script";
import { stableTerms } from "./stable-terms";

/** The time for a node to connect and catch up, for a late check, and for the election. */
const SPARE_TIMEOUTS = 6;
export const SPARE_MS = SPARE_TIMEOUTS * DEFAULT_TIMING.electionTimeoutMs;

interface Cast {
  readonly leader: SimulatedNode;
  readonly first: SimulatedNode;
  readonly second: SimulatedNode;
}

/** Plays in a settled cluster of three. */
export const settled = (
  play: (stage: Stage, cast: Cast) => void,
  timing: NonNullable<NonNullable<Script["setup"]>["timing"]> = DEFAULT_TIMING,
): Script => ({
  setup: { timing },
  seedsMax: 1,
  play(stage) {
    stage.kit.run(SPARE_TIMEOUTS * timing.electionTimeoutMs);
    const leader = stage.kit.leader();
    const [first, second] = stage.kit.others(leader);
    if (first === undefined || second === undefined) throw new Error("three nodes");
    play(stage, { leader, first, second });
  },
});

/** Restarts a node with another `--leader-priority`. */
export function setPriority({ kit }: Pick<Stage, "kit">, node: SimulatedNode, value: number): void {
  node.leaderPriority = value;
  kit.kill(node);
  kit.boot(node);
}

const demandLeader = ({ demand, kit }: Stage, node: SimulatedNode, ms: number): void =>
  demand(TRANSFER_COMPLETES, () => kit.cluster.leader() === node, ms);

export const preferredReturns = settled((stage, { second }) => {
  setPriority(stage, second, 80);
  demandLeader(stage, second, PRIORITY_WAIT.msMin + SPARE_MS);
});

export const hungLeader = settled(({ demand, kit }, { leader }) => {
  leader.disk.syncDelayMs = () => null;
  kit.set("key", "only on the followers").wait();
  const isReplaced = () => ![null, leader].includes(kit.cluster.leader());
  demand(TRANSFER_COMPLETES, isReplaced, defaultProgressLimits.leaderStallMsMax + SPARE_MS);
});

/** The preferred node is frozen just as it is chosen, so that only a later attempt succeeds. */
export const secondAttempt = settled((stage, { leader, second }) => {
  const { kit } = stage;
  setPriority(stage, second, 80);
  const isChosen = () => inspect(leader)?.raft.roleStatus.transferTo === second.id;
  stage.demand(TRANSFER_COMPLETES, isChosen, PRIORITY_WAIT.msMin + SPARE_MS);
  kit.pause(second);
  kit.run(TRANSFER_RETRY_CHECKS * DEFAULT_TIMING.electionTimeoutMs);
  kit.resume(second);
  demandLeader(stage, second, 2 * PRIORITY_WAIT.msMin + SPARE_MS);
});

/** Long timeouts make ten minutes cheap to simulate. */
const LONG_TIMING = { electionTimeoutMs: 3000, heartbeatIntervalMs: 1000 };

/** After ten minutes as the leader, the preferred node has the first wait again. */
export const lastingLeader = settled((stage, { leader, second }) => {
  const waitMs = (PRIORITY_WAIT.timeoutsMin + SPARE_TIMEOUTS) * LONG_TIMING.electionTimeoutMs;
  setPriority(stage, second, 80);
  demandLeader(stage, second, waitMs);
  stage.kit.run(PRIORITY_WAIT.msMax + SPARE_MS);
  stage.kit.transfer(leader).wait();
  demandLeader(stage, second, waitMs);
}, LONG_TIMING);

/** The best successor has announced that it stops too. */
export const stoppingSuccessor = settled((stage, { first, leader, second }) => {
  setPriority(stage, second, 80);
  stage.kit.run(SPARE_MS);
  stage.kit.cluster.act(() => inspect(leader)?.departures.consent(second.id));
  stage.kit.transfer(null);
  demandLeader(stage, first, SPARE_MS);
});

const SIGNALS_APART_MS = 200;

/** Two preferred nodes of five get SIGTERM, one of them the leader. Neither may lead afterwards. */
export const preferredPairStops = (first: "leader" | "follower"): Script => ({
  setup: { nodes: 5, streams: true, timing: DEFAULT_TIMING },
  seedsMax: 1,
  play(stage) {
    const { kit, run } = stage;
    const pair = kit.nodes.slice(0, 2);
    for (const node of pair) setPriority(stage, node, 80);
    kit.run(SPARE_MS);
    const leader = kit.node(1);
    if (kit.leader() !== leader) kit.transfer(leader).wait();
    kit.run(SPARE_MS);
    const termOf = (node: SimulatedNode) => inspect(node)?.context.currentTerm ?? 0;
    const before = termOf(leader);
    for (const node of first === "leader" ? pair : pair.toReversed()) {
      node.process.run(() => void node.running?.actor.handOver());
      kit.run(SIGNALS_APART_MS);
    }
    const successor = kit.leader();
    const transfers = termOf(successor) - before;
    // The second node was still a good successor when the leader got the first signal.
    if (!pair.includes(successor) && transfers === (first === "leader" ? 2 : 1)) return;
    run.cluster.violate(TRANSFER_COMPLETES, `node ${successor.id} leads after ${transfers} terms`);
  },
});

/** The preferred node crashes whenever it leads, so its second wait must be longer. */
export const crashingFavorite = settled((stage, { leader, second }) => {
  const { kit } = stage;
  setPriority(stage, second, 80);
  demandLeader(stage, second, PRIORITY_WAIT.msMin + SPARE_MS);
  kit.kill(second);
  kit.run(SPARE_MS);
  kit.transfer(leader).wait();
  kit.boot(second);
  stableTerms(stage, 2 * PRIORITY_WAIT.msMin);
  demandLeader(stage, second, SPARE_MS);
});

const belowEquals = (context: RaftContext) => ({ ...context, priority: context.priority - 1 });

export const successorMutants: readonly Mutant[] = [
  {
    id: "priority-ignored",
    bug: "A leader never transfers leadership to a voter with a higher priority.",
    source: "etcd-io/etcd#7566",
    caughtBy: [PREFERRED_LEADS],
    guards: { hasBetterLeader: () => false },
    script: settled((stage, { second }) => {
      setPriority(stage, second, 80);
      checkPreferredLeader(stage.run, stage.kit.nodes);
    }),
  },
  {
    id: "equal-priority-takes-over",
    bug: "A leader also transfers leadership to a voter with its own priority.",
    source: "ours",
    caughtBy: [PRIORITY_TRANSFERS],
    guards: { hasBetterLeader: ({ context }) => planTransfer(belowEquals(context)) !== null },
    actions: {
      beginAutomaticTransfer: rule((context) => beginAutomaticTransfer(belowEquals(context))),
    },
    script: settled(({ kit, run }) => checkPreferredLeader(run, kit.nodes)),
  },
  {
    id: "stop-without-notice",
    bug: "A stopping node hands over without a notice, so the leadership can return to it.",
    source: "ours: 0.6.0",
    caughtBy: [TRANSFER_COMPLETES],
    patches: (countCall) => [replace(Departures.prototype, "sendNotice", () => countCall)],
    script: preferredPairStops("leader"),
  },
  {
    id: "priority-wait-stays-short",
    bug: "Leadership returns to a node that keeps crashing as quickly as the first time.",
    source: "etcd-io/etcd#13665",
    caughtBy: [STABLE_TERMS],
    actions: {
      beginAutomaticTransfer: rule((context) => ({
        context: { ...beginAutomaticTransfer(context).context, priorityAttempts: new Map() },
      })),
    },
    script: crashingFavorite,
  },
];
