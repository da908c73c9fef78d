/** Checks that nodes with corrupted memory detect it and stop serving. */
import { decodePeerMessage } from "../../../src/codec/messages";
import type { CommandResult } from "../../../src/model/command";
import { FatalError } from "../../../src/model/errors";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import { CORRUPTION_MARKER_FILE } from "../../../src/store/directory/corruption-marker";
import { isFull } from "../actions/full-disk";
import { CORRUPTION_DETECTED } from "../check-names";
import { installs } from "../marks";
import { canonicalResult } from "../models/kv-model";
import type { Run } from "../run";

/** Deadline for detecting the corruption. */
const DETECTION_MS_MAX = 3000;

const resultKey = (result: CommandResult): string => `${result.index} ${canonicalResult(result)}`;

/** Whether the next start must complete an empty marker, and the disk is still full. */
const lacksSpaceForMarker = (node: SimulatedNode): boolean =>
  isFull(node) &&
  node.disk.has(CORRUPTION_MARKER_FILE) &&
  node.disk.file(CORRUPTION_MARKER_FILE).size === 0;

export class WrongCopies {
  readonly #cluster: SimulatedCluster;
  /** When each node was corrupted. Paused time does not count. */
  readonly #sinceMs = new Map<SimulatedNode, number>();
  readonly #run: Run;
  readonly #wrongResults = new Set<string>();

  constructor(run: Run) {
    this.#run = run;
    this.#cluster = run.cluster;
  }

  readonly observer: ClusterObserver = {
    onEnded: (node, end) => {
      if (!this.#sinceMs.delete(node) || end.kind !== "stopped") return;
      // A node that a majority contradicts discards its log at the next start.
      const hasDiverged = end.reason instanceof FatalError && end.reason.code === "state_diverged";
      if (hasDiverged) this.#run.recordLoss(node, "tail");
    },
    onChanged: (node, after, before) => {
      if (this.#sinceMs.has(node) && installs(node, after, before)) this.#sinceMs.delete(node);
    },
    // A leader repeats a cached result without computing it again.
    onReceiving: (_node, _from, bytes) => {
      const message = this.#wrongResults.size > 0 ? decodePeerMessage(bytes) : null;
      const response = message?.kind === "answer" ? message.response : null;
      if (response?.type === "proposed" && this.isWrong(response.result)) this.#resetClients();
    },
    onEvent: () => {
      for (const node of this.#sinceMs.keys()) {
        if (node.isPaused) this.#sinceMs.set(node, this.#cluster.clock.nowMs);
      }
    },
  };

  add(node: SimulatedNode): void {
    const { exemptions } = this.#run;
    exemptions.allowStop(node, "corruptMemory");
    exemptions.allowStop(node, "noSpaceToStart", () => lacksSpaceForMarker(node));
    if (!this.#sinceMs.has(node)) this.#sinceMs.set(node, this.#cluster.clock.nowMs);
  }

  /**
   * Returns whether the node may compute a wrong result. A follower still receives and processes
   * that result, but the client programs lose their connections before they can act on it.
   */
  excuse(node: SimulatedNode, result: CommandResult): boolean {
    const { exemptions, globalState } = this.#run;
    if (!exemptions.applies("corruptResult", this.has(node))) return false;
    this.#wrongResults.add(resultKey(result));
    if ([...globalState.leaders.values()].includes(node.id)) this.#resetClients();
    return true;
  }

  #resetClients(): void {
    for (const host of this.#run.programs.network.hosts) host.resetConnections();
  }

  /** Whether a corrupt node has computed this result, and it differs from the right one. */
  isWrong(result: CommandResult): boolean {
    return this.#wrongResults.size > 0 && this.#wrongResults.has(resultKey(result));
  }

  /** Whether a node's responses may be wrong. Throws if it has missed the deadline. */
  has(node: SimulatedNode): boolean {
    const sinceMs = this.#sinceMs.get(node);
    if (sinceMs === undefined) return false;
    const ms = this.#cluster.clock.nowMs - sinceMs;
    if (this.#run.exemptions.applies("corruptNode", ms <= DETECTION_MS_MAX)) return true;
    return this.#cluster.violate(
      CORRUPTION_DETECTED,
      `node ${node.id} still serves wrong data after ${ms} ms`,
    );
  }
}
