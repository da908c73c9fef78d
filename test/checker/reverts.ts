/**
 * Histories in which all disks are reverted to copies, and that of the last node is the newest.
 * They break Raft's assumptions on purpose, so the invariants of one log do not apply.
 */
import { FatalError } from "../../src/model/errors";
import { type Simulation, simulate } from "../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { FORK_SPARES_MAJORITY, FORKED_NODE_STOPS } from "./check-names";

export type Step = "write" | "writeOnce" | "elect" | "snapshot" | "restart";

export class Revert {
  readonly sim: Simulation;
  readonly newest: SimulatedNode;
  readonly older: readonly SimulatedNode[];
  #writes = 0;

  /** Leaves all nodes stopped. Only the newest copy has what `ahead` has done. */
  constructor(
    seed: string,
    nodes: number,
    ahead: readonly Step[],
    observe?: (sim: Simulation) => void,
  ) {
    const sim = simulate({ seed, nodes, streams: true });
    observe?.(sim);
    this.sim = sim;
    this.newest = sim.node(nodes);
    this.older = sim.others(nodes);
    this.perform(["write"]);
    const copies = this.older.map((node) => ({ node, copy: node.disk.durableCopy() }));
    this.perform(ahead);
    for (const node of sim.nodes) sim.kill(node);
    for (const { copy, node } of copies) node.disk.rollBackTo(copy);
  }

  /** The value of "key" after the last write. */
  get lastValue(): string {
    return `${this.#writes}`.padEnd(500);
  }

  perform(steps: readonly Step[], nodes: readonly SimulatedNode[] = this.sim.nodes): void {
    const { sim } = this;
    for (const step of steps) {
      sim.leader();
      sim.run(100);
      if (step === "elect") sim.transfer(null).wait();
      else if (step === "write") this.#write(4, nodes);
      else if (step === "writeOnce") this.#write(1, nodes);
      else if (step === "restart") this.#restart();
      else for (const node of nodes) if (node.isUp) sim.takeSnapshot(node).wait();
      sim.run(100);
    }
  }

  /** Starts the older copies, lets them perform `steps`, and then starts the newest. */
  startOlderFirst(steps: readonly Step[]): void {
    const { sim } = this;
    for (const node of this.older) sim.boot(node);
    sim.leader();
    sim.run(100);
    this.perform(steps);
    sim.boot(this.newest);
    sim.run(3000);
  }

  checkNewestHasStopped(): void {
    const { end } = this.newest;
    const reason = end?.kind === "stopped" ? end.reason : "it runs";
    if (reason instanceof FatalError && reason.code === "history_forked") return;
    this.sim.cluster.violate(FORKED_NODE_STOPS, String(reason));
  }

  #restart(): void {
    const { sim } = this;
    const running = sim.nodes.filter(({ isUp }) => isUp);
    for (const node of running) sim.kill(node);
    for (const node of running) sim.boot(node);
    sim.leader();
  }

  #write(times: number, nodes: readonly SimulatedNode[]): void {
    const options = nodes.includes(this.newest) ? {} : { on: this.sim.leader() };
    for (let count = 0; count < times; count++) {
      this.#writes++;
      this.sim.set("key", this.lastValue, options).wait();
    }
  }
}

const COMPACT: readonly Step[] = ["write", "snapshot", "write", "snapshot"];

const story =
  (ahead: readonly Step[], later: readonly Step[], then?: (revert: Revert) => void) =>
  (seed: string): void => {
    const revert = new Revert(seed, 3, ahead);
    revert.startOlderFirst(later);
    then?.(revert);
    const stopped = revert.older.find(({ isUp }) => !isUp);
    if (stopped) revert.sim.cluster.violate(FORK_SPARES_MAJORITY, `node ${stopped.id} has stopped`);
    revert.checkNewestHasStopped();
  };

/** In each story, one rule of `ForkCheck` is needed to stop the newest copy and no other. */
export const REVERTS = {
  committedEntry: story(["write"], []),
  compactedEntry: story(COMPACT, []),
  olderSnapshot: story(
    ["elect", "elect", "write"],
    ["write", "write", ...COMPACT, "elect", "restart"],
  ),
  reusedTerm: story(["elect", "write", "write"], [], (revert) => revert.perform(["write"])),
  lowReadIndex: story(["elect", "write"], [], ({ newest, sim }) => {
    sim.get("key", { on: newest });
    sim.run(500);
  }),
  higherTerm: story(["elect", "elect", "write"], ["write"], ({ sim }) => sim.run(10_000)),
  restart: story(["write"], [], (revert) => {
    revert.perform(["write", "write", ...COMPACT, "restart"]);
    revert.sim.boot(revert.newest);
    revert.sim.run(3000);
  }),
};
