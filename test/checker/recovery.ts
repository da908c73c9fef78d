/**
 * Histories in which `balsa recover` runs beside a live majority. The two sides fork on purpose, so
 * the invariants of one log do not apply. Instead, the sides must stay apart and report each other.
 */
import { drainMicrotasks } from "bun:jsc";
import { planRecovery } from "../../src/program/recovery/recover";
import { type Simulation, simulate } from "../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { SimulatedProcess } from "../../src/simulation/runtime/simulated-process";
import { Survivor } from "../../src/store/directory/survivor";
import { inspect } from "../support/inspect";
import {
  HISTORIES_APART,
  NO_SECOND_RECOVERY,
  NO_SIDE_CHOSEN,
  RIVAL_REPORTED,
  SIDE_HAS_LEADER,
  SIDE_VOTES,
  WRITE_REACHES_SIDE,
} from "./check-names";

const SETTLE_MS = 30_000;

/** Runs `balsa recover --yes --force` on a stopped node. */
export function recoverNode(sim: Simulation, node: SimulatedNode): void {
  const clock = sim.cluster.clock.clockOf(new SimulatedProcess(() => {}), () => 0);
  const directory = node.disk.mount(clock);
  const survivor = new Survivor(directory);
  const randomHex = `${node.host}`.repeat(12);
  survivor.begin(planRecovery(survivor, null, { randomHex, wallMs: node.wallMs }));
  node.disk.kill();
}

/** A simulation with a key for each side, which only that side may ever have. */
export class Fork {
  readonly sim: Simulation;
  readonly old: SimulatedNode[];
  readonly recovered: SimulatedNode[];

  constructor(
    seed: string,
    readonly isNamed: boolean,
  ) {
    this.sim = simulate({ seed, nodes: 3, streams: true, named: isNamed, snapshotEntries: 8 });
    const { sim } = this;
    sim.cluster.runMicrotasks = drainMicrotasks;
    this.old = [...sim.nodes];
    this.awaitVoters(this.old);
    this.write(this.old, "shared");
    this.recovered = this.old.splice(Math.floor(sim.cluster.random.fork("survivor").next() * 3), 1);
  }

  demand(promise: string, isReached: () => boolean): void {
    const { cluster } = this.sim;
    if (!cluster.runUntil(isReached, SETTLE_MS)) cluster.violate(promise, `not in ${SETTLE_MS} ms`);
  }

  leaderOf(side: readonly SimulatedNode[]): SimulatedNode {
    const find = () => side.find(({ running }) => running?.actor.raft.isServing);
    this.demand(SIDE_HAS_LEADER, () => find() !== undefined);
    return find() ?? this.sim.cluster.violate(SIDE_HAS_LEADER, "it is gone");
  }

  write(side: readonly SimulatedNode[], key: string): void {
    this.sim.set(key, key, { on: this.leaderOf(side) }).wait();
    this.demand(WRITE_REACHES_SIDE, () => side.every((one) => this.sim.textAt(one, key)));
  }

  awaitVoters(side: readonly SimulatedNode[]): void {
    const knowsAll = ({ running }: SimulatedNode) =>
      side.every(({ id }) => running?.actor.raft.configuration.voters.some((one) => one.id === id));
    this.demand(SIDE_VOTES, () => side.every(knowsAll));
  }

  /** Adds a voter that knows only this side. */
  grow(side: SimulatedNode[]): SimulatedNode {
    const on = this.leaderOf(side);
    const node = this.sim.cluster.addNode();
    side.push(node);
    node.peers = [...side];
    if (!this.isNamed) this.sim.addMember(node, { on }).wait();
    this.boot(node, on);
    this.awaitVoters(side);
    return node;
  }

  /** With `--join`, a node learns the cluster ID from the member that it queries. */
  boot(node: SimulatedNode, sponsor: SimulatedNode): void {
    const { recipe } = this.sim.cluster;
    const { clusterId } = recipe;
    Object.assign(recipe, { clusterId: clusterIdOf(sponsor) });
    this.sim.boot(node);
    Object.assign(recipe, { clusterId });
  }

  checkApart(): void {
    const { cluster } = this.sim;
    const sides = [
      [this.old, this.recovered, "recovered"],
      [this.recovered, this.old, "old"],
    ] as const;
    for (const [side, others, foreignKey] of sides) {
      for (const node of side) {
        if (node.running === null) continue;
        const isLinked = inspect(node.running)
          .view.links()
          .some(
            (link) => link.state === "open" && others.some((one) => one.address === link.address),
          );
        if (isLinked || this.sim.textAt(node, foreignKey) !== null) {
          cluster.violate(HISTORIES_APART, `${node.name} has accepted the ${foreignKey} side`);
        }
        if (others.some((other) => clusterIdOf(other) === clusterIdOf(node))) {
          cluster.violate(HISTORIES_APART, `${node.name} has the ID of the ${foreignKey} side`);
        }
      }
    }
  }
}

const clusterIdOf = ({ running }: SimulatedNode) => running && inspect(running).view.clusterId;

const seesRival = ({ running }: SimulatedNode) =>
  running !== null && inspect(running).rivalCheck.rivals.some(({ cause }) => cause === "recovered");

/** After a failover, three old nodes boot twice. Only two of them can reach the recovered node. */
export function playFailover(seed: string): void {
  const fork = new Fork(seed, true);
  const { old, recovered, sim } = fork;
  old.push(...recovered);
  const copy = fork.grow(old);
  const [last, ...first] = sim.others(copy);
  if (last === undefined) throw new Error("the cluster has no nodes");
  for (const node of old) sim.kill(node);
  for (const node of old) node.peers = node === copy ? [copy] : sim.others(copy);
  recoverNode(sim, copy);
  sim.boot(copy);
  fork.write([copy], "recovered");
  sim.cut(last, copy);
  const advice = () => (last.running && inspect(last.running).rivalCheck.recoveryAdvice()) ?? "";
  for (let round = 0; round < 2; round++) {
    for (const node of first) {
      sim.boot(node);
      sim.run(2_000);
    }
    sim.boot(last);
    fork.demand(NO_SECOND_RECOVERY, () => advice().includes(`cluster ${clusterIdOf(copy)} at`));
    sim.run(5_000);
    if (advice().includes("balsa recover")) sim.cluster.violate(NO_SECOND_RECOVERY, advice());
    for (const node of sim.others(copy)) sim.kill(node);
  }
}

/** Both sides gain a voter that the other has never heard of, and then meet under faults. */
export function playRecovery(seed: string, isNamed: boolean): void {
  const fork = new Fork(seed, isNamed);
  const { old, recovered, sim } = fork;
  const random = sim.cluster.random.fork("recovery");
  const pick = (nodes: readonly SimulatedNode[]) =>
    nodes[Math.floor(random.next() * nodes.length)] ?? sim.node(1);
  const survivor = pick(recovered);
  for (const node of sim.nodes) node.peers = [...sim.nodes];
  sim.kill(survivor);
  fork.grow(old);
  fork.write(old, "old");
  recoverNode(sim, survivor);
  sim.boot(survivor);
  sim.cluster.observe({ onEvent: () => fork.checkApart() });
  fork.write(recovered, "recovered");
  fork.demand(RIVAL_REPORTED, () => seesRival(survivor) && old.slice(0, 2).every(seesRival));
  fork.grow(recovered);

  // The survivor stays up, because it remembers only in memory that the old side has had a leader.
  for (let round = 0; round < 4; round++) {
    const node = pick(sim.others(survivor));
    if (random.next() < 0.5) sim.losePower(node);
    else sim.isolate(node);
    sim.run(random.next() * 1_500);
    sim.heal();
    sim.boot(node);
    sim.run(1_000);
  }
  fork.write(old, "old again");
  fork.write(recovered, "recovered again");
  if (!isNamed) return;

  const applicant = sim.join();
  sim.run(3_000);
  if (applicant.running !== null) sim.cluster.violate(NO_SIDE_CHOSEN, "an empty node has joined");
  const [kept, abandoned] = random.next() < 0.5 ? [old, recovered] : [recovered, old];
  for (const node of abandoned) sim.kill(node);
  kept.push(applicant);
  fork.awaitVoters(kept);
}
