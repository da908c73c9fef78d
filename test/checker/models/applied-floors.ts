/**
 * Tracks how far each node had applied the log in any of its processes. Once a restarted node has
 * caught up, it is at least that far, because it has heard from the leader since its start.
 *
 * `MessageNetwork` also delivers duplicates that were sent to an earlier process, which no
 * connection can do. A node cannot recognize them, so it catches up only to their commit index.
 */

import { decodePeerMessage } from "../../../src/codec/messages";
import type { Hello } from "../../../src/model/messages";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";

export class AppliedFloors {
  readonly #indexes = new Map<SimulatedNode, number>();
  /** The process that accepted each handshake. A message carries the handshake of its link. */
  readonly #receivers = new WeakMap<Hello, SimulatedNode["process"]>();

  readonly observer: ClusterObserver = {
    onApplied: (node, { index }) => this.#indexes.set(node, Math.max(index, this.indexOf(node))),
    onMet: (node, hello) => this.#receivers.set(hello, node.process),
    onReceiving: (node, from, bytes) => {
      if ((this.#receivers.get(from) ?? node.process) === node.process) return;
      if (!node.running?.actor.handle.status.isStarting) return;
      const sent = decodePeerMessage(bytes);
      if (sent.kind !== "raft" || sent.message.type !== "AppendEntries") return;
      this.#indexes.set(node, Math.min(sent.message.leaderCommit, this.indexOf(node)));
    },
  };

  indexOf(node: SimulatedNode): number {
    return this.#indexes.get(node) ?? 0;
  }
}
