/** A simulated cluster with a monitor on each node, as in production. */

import { assert } from "../../src/base/assert";
import type { NodeId } from "../../src/model/types";
import { NodeMonitor } from "../../src/observe/node-monitor";
import type { Transition } from "../../src/observe/transitions";
import type { HealthReport } from "../../src/observe/why/why";
import {
  type NodeRef,
  type Simulation,
  type SimulationOptions,
  simulate,
} from "../../src/simulation";

export class WatchedCluster {
  readonly sim: Simulation;
  /** The monitor of each node's current run. */
  readonly #observatories = new Map<NodeId, NodeMonitor>();
  readonly #story: Transition[] = [];
  readonly #lastSeq = new Map<NodeId, number>();

  constructor(options: SimulationOptions) {
    this.sim = simulate({
      ...options,
      watch: (node, { clock, identity, recovered }) => {
        const monitor = new NodeMonitor({
          identity,
          recovered,
          files: node.disk.mount(clock),
          clock,
          logger: () => {},
          diagnostics: () => {
            assert(node.running !== null, "who is looked at runs");
            return node.running.actor.diagnostics();
          },
        });
        this.#observatories.set(node.id, monitor);
        clock.defer(() => monitor.start());
        return monitor.watch;
      },
    });
    this.#listen();
    this.sim.cluster.observe({ onEvent: () => this.#listen() });
  }

  monitor(ref: NodeRef): NodeMonitor {
    const monitor = this.#observatories.get(this.sim.node(ref).id);
    assert(monitor !== undefined, "every node is looked at");
    return monitor;
  }

  why(ref: NodeRef): HealthReport {
    return this.monitor(ref).why().why;
  }

  /** Returns a node's transitions, including earlier runs, optionally for one kind of machine. */
  transitions(ref: NodeRef, machine: string | null = null): readonly Transition[] {
    return this.monitor(ref).transitions({ machine, from: null }, Number.POSITIVE_INFINITY).items;
  }

  /** Returns the transitions of all nodes in chronological order, one line each. */
  story(machine: string): readonly string[] {
    return this.#story.filter((transition) => transition.machine === machine).map(lineOf);
  }

  #listen(): void {
    for (const { id } of this.sim.nodes) {
      const lastSeq = this.#lastSeq.get(id) ?? 0;
      const fresh = this.transitions(id).filter(({ seq }) => seq > lastSeq);
      this.#story.push(...fresh);
      this.#lastSeq.set(id, lastSeq + fresh.length);
    }
  }
}

/** "node 1 raft: candidate → leader.serving, won term 1 with 2 of 3 votes (nodes 1 and 2)". */
export const lineOf = ({ from, machine, node, reason, to }: Transition): string =>
  `node ${node} ${machine}: ${from ?? "·"} → ${to ?? "·"}, ${reason}`;
