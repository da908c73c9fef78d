/** Checks that nodes with corrupted memory detect it and stop serving. */
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import { CORRUPTION_DETECTED } from "../check-names";
import { installs } from "../marks";

/** Deadline for detecting the corruption. */
const DETECTION_MS_MAX = 3000;

export class WrongCopies {
  readonly #cluster: SimulatedCluster;
  /** When each node was corrupted. Paused time does not count. */
  readonly #sinceMs = new Map<SimulatedNode, number>();

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  readonly observer: ClusterObserver = {
    onEnded: (node) => {
      this.#sinceMs.delete(node);
    },
    onChanged: (node, after, before) => {
      if (this.#sinceMs.has(node) && installs(node, after, before)) this.#sinceMs.delete(node);
    },
    onEvent: () => {
      for (const node of this.#sinceMs.keys()) {
        if (node.isPaused) this.#sinceMs.set(node, this.#cluster.clock.nowMs);
      }
    },
  };

  add(node: SimulatedNode): void {
    if (!this.#sinceMs.has(node)) this.#sinceMs.set(node, this.#cluster.clock.nowMs);
  }

  /** Whether a node's responses may be wrong. Throws if it has missed the deadline. */
  has(node: SimulatedNode): boolean {
    const sinceMs = this.#sinceMs.get(node);
    if (sinceMs === undefined) return false;
    const ms = this.#cluster.clock.nowMs - sinceMs;
    if (ms <= DETECTION_MS_MAX) return true;
    return this.#cluster.violate(
      CORRUPTION_DETECTED,
      `node ${node.id} still serves wrong data after ${ms} ms`,
    );
  }
}
