/**
 * Liveness checks for leadership: a leader without a quorum steps down, a transfer succeeds, and a
 * leader with a quorum is not deposed.
 */
import { configurationOf, majority } from "../../../src/machines/raft/context";
import { membersOf } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import {
  CHECK_QUORUM,
  DISKS_BOUND,
  STABLE_TERMS,
  STALENESS_KNOWN,
  TRANSFER_COMPLETES,
} from "../check-names";
import type { Run } from "../run";
import type { Question } from "./liveness";

/** How long disks may take to be bound, and leadership to be transferred. Units: ms. */
const SOON_MS = 5000;
/** Maximum attempts, because a transfer is aborted after an election timeout. */
const TRANSFERS_MAX = 3;
/** How long the term must stay constant, in election timeouts. */
const IDLE_TIMEOUTS = 20;
/** Only some runs do this check, because simulating idle heartbeats is expensive. */
const IDLE_CHANCE = 0.25;
/** Term changes allowed for delayed messages and lagging nodes. */
const TERMS_MAX = 2;

type Core = readonly SimulatedNode[];
type WriteOn = (node: SimulatedNode) => Question;

const votersAmong = ({ configuration }: Run, core: Core): Core =>
  core.filter(({ id }) => configuration.voters.some((voter) => voter.id === id));

const contextOf = ({ running }: SimulatedNode) => inspect(running)?.context ?? null;

/** Checks that no isolated node is still a leader (Thesis §6.2). */
export function checkLeaderStepsDown({ cluster }: Run, core: Core): void {
  for (const node of cluster.nodes) {
    if (core.includes(node) || node.isPaused || !contextOf(node)?.leadership) continue;
    cluster.violate(CHECK_QUORUM, `node ${node.id} stays leader while isolated`);
  }
}

/** Checks that the disk ID of every core node that has connected to the leader is bound soon. */
export function checkDisksBound({ cluster }: Run, core: Core, slowMs = 0): void {
  const areBound = () => {
    const leader = cluster.leader();
    const context = leader && contextOf(leader);
    if (!context) return false;
    const members = membersOf(configurationOf(context));
    const bound = members.filter(({ diskId }) => diskId !== null);
    return core.every(({ id }) => bound.some((member) => member.id === id));
  };
  if (cluster.runUntil(areBound, SOON_MS + slowMs)) return;
  cluster.violate(DISKS_BOUND, "a core node is never bound to its disk");
}

/** Checks that every node reports a staleness below the election timeout. */
export function checkStalenessKnown({ cluster, scenario }: Run, core: Core): void {
  const { electionTimeoutMs } = scenario.setup.timing;
  const isFresh = ({ running }: SimulatedNode) =>
    ((running && inspect(running).rounds.stalenessMs(running.actor.appliedIndex)) ??
      Number.POSITIVE_INFINITY) <= electionTimeoutMs;
  if (cluster.runUntil(() => core.every(isFresh), SOON_MS)) return;
  cluster.violate(STALENESS_KNOWN, "a core node reports unknown staleness");
}

/**
 * Checks that a transfer (Thesis §3.10) is faster than an election timeout, and that a write in
 * flight gets a definite outcome.
 */
export function checkLeadershipTransfer(run: Run, core: Core, write: WriteOn): void {
  const { cluster, scenario } = run;
  if (votersAmong(run, core).length < 2) return;
  for (let requests = 0; requests < TRANSFERS_MAX; requests++) {
    const before = cluster.leader();
    const term = (before && contextOf(before)?.currentTerm) ?? 0;
    if (before === null) break;
    const ends: unknown[] = [];
    cluster.act(() => {
      write(before)((end) => ends.push(end));
      // Request the transfer after the write is appended and before it is committed.
      cluster.clock.schedule(0, () => requestTransfer(before));
    });
    const isTransferred = () => {
      const after = cluster.leader();
      return after !== null && after !== before && contextOf(after)?.currentTerm === term + 1;
    };
    const hasMoved = cluster.runUntil(isTransferred, scenario.setup.timing.electionTimeoutMs);
    cluster.runUntil(() => ends.length > 0, SOON_MS);
    const isAnswered = ends.some((end) => !(end instanceof Error) && typeof end !== "string");
    if (hasMoved && isAnswered) return;
    cluster.run(SOON_MS);
  }
  cluster.violate(TRANSFER_COMPLETES, `leadership transfer failed ${TRANSFERS_MAX} times`);
}

const requestTransfer = ({ process, running }: SimulatedNode): void =>
  process.run(() => inspect(running)?.raft.step({ type: "transfer.requested", to: null }));

/** Checks that nodes that reach a majority, but not the leader, do not keep deposing it. */
export function checkStableTerms(run: Run, core: Core): boolean {
  const { cluster, configuration, priorities, scenario } = run;
  const leader = cluster.leader();
  if (leader === null || !cluster.random.fork("still").chance(IDLE_CHANCE)) return false;
  const followers = votersAmong(run, core).filter((node) => node !== leader);
  const loyal = followers.slice(0, majority(configuration.voters.length) - 1);
  const others = cluster.nodes.filter((node) => node !== leader && !loyal.includes(node));
  cluster.network.heal();
  for (const [place, other] of others.entries()) {
    for (const node of [leader, ...others.slice(place + 1)]) {
      cluster.network.cut(node.host, other.host);
      cluster.network.cut(other.host, node.host);
    }
  }
  const highest = () => Math.max(...cluster.nodes.map((node) => contextOf(node)?.currentTerm ?? 0));
  const before = highest();
  const { electionTimeoutMs } = scenario.setup.timing;
  const { transferCount } = priorities;
  cluster.run(electionTimeoutMs * IDLE_TIMEOUTS);
  // A voter that the leader still reaches may have a higher priority.
  const transfers = priorities.transferCount - transferCount;
  const hasLeader = cluster.runUntil(
    () => cluster.leader() !== null,
    transfers * electionTimeoutMs,
  );
  if (highest() - before <= TERMS_MAX + transfers && hasLeader) return true;
  return cluster.violate(STABLE_TERMS, `the term rose from ${before} to ${highest()}`);
}
