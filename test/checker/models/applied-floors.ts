/**
 * A node's *floor* is the lowest index at which it may finish catching up after a restart. That is
 * the highest index that it has applied in any process, because a leader of the same or a later
 * term has committed it. The floor is lower if the node can hear of an older commit index:
 *
 * - It has lost the term in which it applied the entries, so it may follow a deposed leader.
 * - It receives a duplicate that was sent to an earlier process. Only `MessageNetwork` does that.
 */
import { decodePeerMessage } from "../../../src/codec/messages";
import type { Hello } from "../../../src/model/messages";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";

interface Floor {
  index: number;
  /** The node's term when it applied that index. */
  term: number;
  /** Each index to which the floor was lowered. */
  readonly drops: number[];
}

export class AppliedFloors {
  readonly #floors = new Map<SimulatedNode, Floor>();
  /** The process that accepted each handshake. A message carries the handshake of its link. */
  readonly #receivers = new WeakMap<Hello, SimulatedNode["process"]>();

  readonly observer: ClusterObserver = {
    onApplied: (node, entry) => {
      const floor = this.#floorOf(node);
      if (entry.index <= floor.index) return;
      floor.index = entry.index;
      floor.term = inspect(node)?.context.currentTerm ?? entry.term;
    },
    onChanged: (node, { currentTerm }, before) => {
      if (before === null && currentTerm < this.#floorOf(node).term) this.#lower(node, 0);
    },
    onMet: (node, hello) => this.#receivers.set(hello, node.process),
    onReceiving: (node, from, bytes) => {
      if ((this.#receivers.get(from) ?? node.process) === node.process) return;
      const parts = inspect(node);
      if (!parts || parts.lag.lastCatchUp !== null) return;
      const sent = decodePeerMessage(bytes);
      if (sent.kind !== "raft" || sent.message.type !== "AppendEntries") return;
      if (sent.message.term < parts.context.currentTerm) return;
      this.#lower(node, Math.max(sent.message.leaderCommit, parts.lag.leaderCommit));
    },
  };

  /** Returns a function that returns the node's lowest floor since this call. */
  lowestFromNow(node: SimulatedNode): () => number {
    const { drops, index } = this.#floorOf(node);
    const earlierDrops = drops.length;
    return () => Math.min(index, ...drops.slice(earlierDrops));
  }

  #lower(node: SimulatedNode, index: number): void {
    const floor = this.#floorOf(node);
    if (index >= floor.index) return;
    floor.index = index;
    floor.drops.push(index);
  }

  #floorOf(node: SimulatedNode): Floor {
    const floor = this.#floors.get(node) ?? { index: 0, term: 0, drops: [] };
    this.#floors.set(node, floor);
    return floor;
  }
}
