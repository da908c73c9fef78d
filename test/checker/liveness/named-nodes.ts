/** Named nodes found their cluster, join it and replace themselves without an operator. */
import { LEVEL_MAX } from "../../../src/model/levels";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { ENROLLMENT } from "../check-names";
import { recoveryDelayMs } from "../conditions";
import type { Run } from "../run";
import { catchUpMs } from "./slow-hardware";

/** Time for every node to enroll, catch up and be promoted, one after another. */
const ENROLLED_MS_MAX = 60_000;
/** The leader removes a node only after a long absence, so only some runs wait for that. */
const ABSENCE_CHANCE = 0.5;

/** Whether exactly these nodes are members, and all of them run and vote. */
export function areVoters({ globalState }: Run, nodes: readonly SimulatedNode[]): boolean {
  const { learners = [], voters = [] } = globalState.configuration ?? {};
  const votes = ({ id, running }: SimulatedNode) =>
    running !== null && voters.some((voter) => voter.id === id);
  return learners.length === 0 && voters.length === nodes.length && nodes.every(votes);
}

/**
 * Checks that all nodes of a healed cluster become voters, first while some have stale peer lists.
 * These then restart, because they would let the leader remove a node that a later check cuts off.
 */
export function checkAllEnroll(run: Run): void {
  const { nodes } = run.cluster;
  awaitVoters(run, nodes);
  if (run.cluster.random.fork("absence").chance(ABSENCE_CHANCE)) checkAbsentNodeReturns(run);
  const stale = nodes.filter(({ naming }) => naming?.peers.length !== nodes.length);
  for (const node of stale) run.cluster.act(() => node.kill());
  awaitVoters(run, nodes);
}

/** A node that is absent and unlisted is removed. When it returns, it must enroll again. */
function checkAbsentNodeReturns(run: Run): void {
  const { network, nodes } = run.cluster;
  const rest = nodes.slice(0, -1);
  if (rest.length < Math.max(2, run.scenario.setup.nodes)) return;
  network.partition([rest.map(({ host }) => host), nodes.slice(-1).map(({ host }) => host)]);
  for (const node of rest) {
    node.peers = rest;
    run.cluster.act(() => node.kill());
  }
  awaitVoters(run, rest);
  network.heal();
  for (const node of rest) node.peers = nodes;
  awaitVoters(run, nodes);
}

function awaitVoters(run: Run, nodes: readonly SimulatedNode[]): void {
  const { cluster, globalState } = run;
  const isSettled = () => {
    // A supervisor restarts a node that has exited.
    for (const node of nodes) if (!node.isUp) cluster.act(() => node.boot());
    return (
      areVoters(run, nodes) &&
      nodes.every(({ running }) => running?.projection.level === LEVEL_MAX) &&
      nodes.every(({ running }) => running?.actor.handle.status.notReadyReason() === null) &&
      globalState.pendingOf(nodes).length === 0
    );
  };
  // Each node may need a snapshot of its own, one after another.
  const slowMs = recoveryDelayMs(run.scenario.setup) + nodes.length * catchUpMs(run);
  if (cluster.runUntil(isSettled, ENROLLED_MS_MAX + slowMs)) return;
  const ids = nodes.map(({ id, name, running }) => `${name} is ${running ? id : "no member"}`);
  const voters = globalState.configuration?.voters.map(({ id }) => id) ?? "none";
  cluster.violate(ENROLLMENT, `${ids.join(", ")}; the voters are ${voters}`);
}
