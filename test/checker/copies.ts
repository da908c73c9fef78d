/**
 * Histories in which `--peers` and the log disagree about addresses. A copy of a cluster has a log
 * of its own, so the invariants of one log do not apply.
 */
import { membersOf } from "../../src/model/types";
import { type Simulation, simulate } from "../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { COPY_STAYS_APART, LINKS_OPEN, PROGRESS } from "./check-names";
import { isReady } from "./liveness/core";

type Nodes = readonly SimulatedNode[];

/** Longer than several dials and inquiries. */
const OBSERVED_MS = 2500;
const SETTLE_MS_MAX = 20_000;

const listOf = (nodes: Nodes) => nodes.map(({ address, name }) => ({ address, name }));

/** Returns a settled cluster of three named nodes, whose lists stay as they are. */
function found(seed: string): Simulation {
  const sim = simulate({ seed, nodes: 3, named: true });
  for (const node of sim.nodes) node.peers = listOf(sim.nodes);
  demandService(sim, sim.nodes);
  return sim;
}

function demandService(sim: Simulation, nodes: Nodes): void {
  if (!sim.cluster.runUntil(() => nodes.every(isReady), SETTLE_MS_MAX)) {
    sim.cluster.violate(PROGRESS, `not all of ${nodes.map(({ address }) => address)} are ready`);
  }
  for (const on of nodes) sim.set("key", on.address, { on, timeoutMs: SETTLE_MS_MAX }).wait();
}

/** Compacts the logs first, so that they no longer show in which order the members have moved. */
function restart(sim: Simulation, nodes: Nodes): void {
  for (const node of nodes) sim.takeSnapshot(node).wait();
  for (const node of nodes) sim.kill(node);
  for (const node of nodes) sim.boot(node);
}

/** Moves a node, and updates only its own list. */
function move(sim: Simulation, node: SimulatedNode, address: string): void {
  sim.kill(node);
  sim.cluster.rehouse(node, address);
  node.peers = listOf(sim.nodes);
  sim.boot(node);
  demandLinks(sim);
}

/** Every node must reach every other one, and have its address in the log. */
function demandLinks(sim: Simulation): void {
  const { cluster, nodes } = sim;
  const knows = (from: SimulatedNode, to: SimulatedNode) =>
    (from === to || cluster.network.linkOf(from.host, to.id) !== null) &&
    from.running !== null &&
    membersOf(from.running.actor.handle.status.committedConfiguration).some(
      ({ peerAddress }) => peerAddress === to.address,
    );
  const isLinked = () => nodes.every((from) => nodes.every((to) => knows(from, to)));
  if (!cluster.runUntil(isLinked, SETTLE_MS_MAX)) {
    cluster.violate(LINKS_OPEN, "two members do not find each other");
  }
  demandService(sim, nodes);
}

export interface Drill {
  /** The position of the copy that starts late. */
  readonly late: number;
  /** Whether that copy has an empty disk, so that it replays the original's configurations. */
  readonly isEmpty?: boolean;
  /** Whether the original has moved, and the copies take its former addresses. */
  readonly reusesAddresses?: boolean;
}

/** Starts copies of all disks beside the original. Throws if the two ever exchange a message. */
export function playDrill(seed: string, { isEmpty, late, reusesAddresses }: Drill): void {
  const sim = found(seed);
  const original = [...sim.nodes];
  const formerAddresses = original.map(({ address }) => address);
  if (reusesAddresses) moveAll(sim, "moved");
  const copies = original.map((node, position) => {
    const copy = sim.cluster.addNode();
    copy.name = node.name;
    if (!isEmpty || position !== late) copy.disk.rollBackTo(node.disk.durableCopy());
    if (reusesAddresses) sim.cluster.rehouse(copy, formerAddresses[position] ?? copy.address);
    return copy;
  });
  for (const copy of copies) copy.peers = listOf(copies);
  demandService(sim, original);
  const links = () =>
    original.flatMap((from) => original.map((to) => sim.cluster.network.linkOf(from.host, to.id)));
  const before = links();
  const hasMet = () =>
    links().some((link, position) => link !== before[position]) ||
    copies.some((copy) => reaches(copy, original));
  const observe = (running: Nodes) => {
    sim.cluster.runUntil(() => hasMet() || running.every(isReady), SETTLE_MS_MAX);
    if (sim.cluster.runUntil(hasMet, OBSERVED_MS)) {
      sim.cluster.violate(COPY_STAYS_APART, "a copy has connected to the original");
    }
    demandService(sim, running);
  };
  const early = copies.filter((_, position) => position !== late);
  for (const running of [early, copies]) {
    for (const copy of running) sim.boot(copy);
    observe(running);
    restart(sim, running);
    observe(running);
  }
  demandService(sim, original);
}

/** Whether the node dials one of `targets`. */
function reaches({ running }: SimulatedNode, targets: Nodes): boolean {
  const links = running?.actor.parts.view.links() ?? [];
  return links.some((link) => targets.some(({ address }) => address === link.address));
}

function moveAll(sim: Simulation, prefix: string): void {
  for (const node of sim.nodes) sim.kill(node);
  for (const node of sim.nodes) sim.cluster.rehouse(node, `${prefix}-${node.host}:9080`);
  for (const node of sim.nodes) node.peers = listOf(sim.nodes);
  for (const node of sim.nodes) sim.boot(node);
  demandLinks(sim);
}

/** In each history, two members have outdated addresses of each other in `--peers`. */
export const OUTDATED_LISTS = {
  /** No address in the lists is from the founding, and the last list has two outdated entries. */
  afterSeveralMoves(seed: string): void {
    const sim = found(seed);
    moveAll(sim, "first");
    const [a, b, c] = [sim.node(1), sim.node(2), sim.node(3)];
    const outdated = listOf([c]);
    move(sim, c, "second-3:9080");
    for (const node of [a, b]) {
      move(sim, node, `second-${node.host}:9080`);
      node.peers = [...listOf([a, b]), ...outdated];
    }
    restart(sim, sim.nodes);
    demandLinks(sim);
  },

  /** The member cannot learn the mover's address, because only the mover can be the leader. */
  whileMoving(seed: string): void {
    const sim = found(seed);
    const [a, b, c] = [sim.node(1), sim.node(2), sim.node(3)];
    const outdated = listOf([c]);
    move(sim, c, "second-3:9080");
    sim.kill(c);
    if (sim.leader() !== a) sim.transfer(a).wait();
    sim.kill(b);
    sim.set("key", "only in the mover's log", { on: a });
    sim.run(50);
    sim.kill(a);
    sim.cluster.rehouse(a, "second-1:9080");
    a.peers = [...listOf([a, b]), ...outdated];
    for (const node of [a, b]) sim.boot(node);
    sim.leader();
    sim.boot(c);
    demandLinks(sim);
  },
};
