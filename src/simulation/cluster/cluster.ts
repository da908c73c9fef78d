/**
 * A cluster of 1 to 7 production nodes in one process, with virtual time and fault injection for
 * the network and disks. The same seed and the same calls produce an identical history.
 */

import { defaultLimits } from "../../actors/limits";
import { defaultHistory } from "../../actors/retention/history-compactor";
import type { SnapshotSettings } from "../../actors/snapshots/snapshotter.actor";
import { assert } from "../../base/assert";
import type { RaftContext, RaftTiming } from "../../machines/raft/types";
import {
  type Address,
  clusterId,
  initialConfiguration,
  type LogIndex,
  type NodeId,
  nodeId,
} from "../../model/types";
import { IDEMPOTENCY_LIMITS } from "../../store/kv/idempotency";
import type { Identity } from "../../store/ports";
import { MessageNetwork } from "../network/message-network";
import {
  initialAddress,
  type NetworkOptions,
  type Sending,
  type SimulatedNetwork,
} from "../network/network";
import { StreamNetwork } from "../network/stream-network";
import type { LogTracker } from "../node/log-tracker";
import type { ClusterObserver, ClusterParts, NodeRecipe } from "../node/node";
import { SimulatedNode } from "../node/node";
import { isRaftMessage, Observers, SentMessage } from "../node/observer";
import { Seeded } from "../runtime/seeded";
import { InvariantViolation } from "../runtime/violation";
import { VirtualClock } from "../runtime/virtual-clock";

/** Limits on the cluster size. */
export const NODES_MIN = 1;
export const NODES_MAX = 7;

/** Raft timing for a fast local network. */
export const simulatedTiming: RaftTiming = { electionTimeoutMs: 150, heartbeatIntervalMs: 40 };
/** Store limits so small that a few hundred entries fill many segments. */
export const tinyStore = {
  segmentBytesMax: 16 * 1024,
  preallocateBytes: 2 * 1024,
  reserveBytes: 2 * 1024,
  markEveryBytes: 8 * 1024,
  snapshotBlockBytes: 512,
} as const;

/** Frequent snapshots, so that even short runs truncate their logs. */
export const simulatedSnapshotSettings: SnapshotSettings = {
  snapshotIntervalMs: 5_000,
  snapshotEntries: 200,
};

export interface ClusterOptions extends Partial<NodeRecipe> {
  readonly seed: number | string;
  readonly nodes: number;
  /** Runs the production links over byte streams. By default, whole messages are delivered. */
  readonly streams?: boolean;
  /** Starts the nodes with `--name` and `--peers` instead of fixed IDs. It implies `streams`. */
  readonly named?: boolean;
}

type Founding = Pick<Identity, "clusterId" | "founders">;

export class SimulatedCluster {
  readonly clock: VirtualClock;
  readonly network: SimulatedNetwork;
  /** The root random generator. Fork it by label. */
  readonly random: Seeded;
  readonly recipe: NodeRecipe;
  /**
   * Called after each event. A runtime that can run pending microtasks synchronously does it here,
   * so that code with promises works under `run`; others use `runUntilSettled`.
   */
  runMicrotasks: () => void = () => {};
  readonly #parts: ClusterParts;
  readonly #nodes: SimulatedNode[];
  readonly #observers = new Observers<SimulatedNode>();
  /** Chain hashes of all entries that any node has applied, starting at `#firstAppliedIndex`. */
  readonly #appliedChains: number[] = [];
  /** Above 1 if the nodes started with a snapshot. The entries that it covers have the hash 0. */
  #firstAppliedIndex = Number.POSITIVE_INFINITY;
  readonly #lastContexts = new Map<SimulatedNode, RaftContext>();
  /** The log of each member's latest process. It outlives the disk of a named node. */
  readonly #witnesses = new Map<NodeId, LogTracker>();
  #founding: Founding;
  #violation: InvariantViolation | null = null;

  constructor({ seed, nodes, named = false, streams = false, ...recipe }: ClusterOptions) {
    assert(nodes >= NODES_MIN, "a cluster needs at least one node");
    assert(nodes <= NODES_MAX, "a cluster has at most seven nodes");
    const random = new Seeded(`${seed}`);
    const ids = Array.from({ length: nodes }, (_, offset) => nodeId(offset + 1));
    this.random = random;
    this.clock = new VirtualClock(random.fork("clock"));
    this.recipe = {
      clusterId: clusterId("51e0ba15a0000000"),
      founders: initialConfiguration(
        ids.map((id) => ({ id, peerAddress: initialAddress(id), diskId: null })),
      ),
      timing: simulatedTiming,
      limits: { ...defaultLimits, leaseGraceMs: 0 },
      storeLimits: tinyStore,
      compaction: simulatedSnapshotSettings,
      history: defaultHistory,
      idempotencyLimits: IDEMPOTENCY_LIMITS,
      ...recipe,
    };
    const wiring: NetworkOptions = {
      clock: this.clock,
      random: random.fork("network"),
      isRepeatable: isRaftMessage,
      onSend: (sending) => this.#onSend(sending),
    };
    this.#founding = this.recipe;
    this.network = streams || named ? new StreamNetwork(wiring) : new MessageNetwork(wiring);
    const { clock, network, recipe: options } = this;
    const appliedChain = (index: LogIndex) =>
      index < this.#firstAppliedIndex ? 0 : this.#appliedChains[index - this.#firstAppliedIndex];
    this.#parts = {
      appliedChain,
      clock,
      network,
      options,
      random,
      observers: this.#observers,
      isNamed: named,
      allNodes: () => this.#nodes,
    };
    this.#nodes = ids.map((id) => new SimulatedNode(id, this.#parts));
    this.#observers.add({
      onBooted: (node) => this.#recordStart(node),
      // Registered first, so that a node's last action is checked before its exit is reported.
      onEnded: (node) => this.#reportFinalChange(node),
      // A chunk can deliver several messages in one event. Check the state between them.
      onReceiving: (node) => this.#reportChange(node),
      onApplied: (node, { index }) => this.#recordApplied(node, index),
    });
  }

  /** All nodes ever created, ordered by `host`, including removed ones. */
  get nodes(): readonly SimulatedNode[] {
    return this.#nodes;
  }

  get first(): SimulatedNode {
    return this.node(nodeId(1));
  }

  /** The cluster's ID and initial configuration. For named nodes, those of the last to start. */
  get founding(): Founding {
    return this.#founding;
  }

  observe(observer: ClusterObserver): void {
    this.#observers.add(observer);
  }

  /** Creates a stopped node with an empty disk. It is not a member yet. */
  addNode(): SimulatedNode {
    const id = nodeId(this.nodes.length + 1);
    assert(id <= NODES_MAX, "a cluster has at most seven nodes");
    const node = new SimulatedNode(id, this.#parts);
    this.#nodes.push(node);
    return node;
  }

  /** Changes the address that the node listens on and advertises after its next start. */
  rehouse(node: SimulatedNode, address: Address): void {
    node.movedTo = address;
    this.network.place(node.host, address);
  }

  /** Boots every node that is not running. */
  boot(): void {
    for (const node of this.nodes) node.boot();
    this.#notifyObservers();
  }

  /** Returns the node with this `host` number, which is its ID unless nodes have names. */
  node(id: NodeId): SimulatedNode {
    const node = this.nodes[id - 1];
    assert(node !== undefined, `node ${id} must belong to this cluster`);
    return node;
  }

  /** Returns the node that has this member ID, or null if no disk has it. */
  member(id: NodeId): SimulatedNode | null {
    if (!this.#parts.isNamed) return this.#nodes[id - 1] ?? null;
    return this.#nodes.find((node) => node.id === id) ?? null;
  }

  /** Returns the log that a member has or last had, or null if it has never started. */
  witnessOf(id: NodeId): LogTracker | null {
    return this.member(id)?.witness ?? this.#witnesses.get(id) ?? null;
  }

  /** Returns the leader with the highest term, or null. */
  leader(): SimulatedNode | null {
    let highest: SimulatedNode | null = null;
    let highestTerm = 0;
    for (const node of this.nodes) {
      const context = node.running?.actor.raft.context;
      if (!context?.leadership || context.currentTerm <= highestTerm) continue;
      highestTerm = context.currentTerm;
      highest = node;
    }
    return highest;
  }

  /** Runs an external action now, then notifies the observers. */
  act(work: () => void): void {
    work();
    this.#notifyObservers();
  }

  /** Runs one event. Returns false if none is due by `untilMs`. Throws `InvariantViolation`. */
  step(untilMs: number): boolean {
    const happened = this.clock.step(untilMs);
    if (!happened) return false;
    this.#notifyObservers();
    this.runMicrotasks();
    for (const node of this.nodes) this.#reportChange(node);
    if (this.#violation !== null) throw this.#violation;
    return true;
  }

  /** Advances virtual time by `ms`. Throws `InvariantViolation`. */
  run(ms: number): void {
    const untilMs = this.clock.nowMs + ms;
    while (this.step(untilMs));
  }

  /** Advances time until `isReached` holds. Returns false if that takes longer than `ms`. */
  runUntil(isReached: () => boolean, ms: number): boolean {
    const untilMs = this.clock.nowMs + ms;
    while (!isReached()) {
      if (!this.step(untilMs)) return isReached();
    }
    return true;
  }

  /** Reports a violated invariant. The first violation is kept even if a caller catches it. */
  violate(invariant: string, detail: string): never {
    this.#violation ??= new InvariantViolation(invariant, detail);
    throw this.#violation;
  }

  #recordStart({ id, running, witness }: SimulatedNode): void {
    if (!this.#parts.isNamed || running === null) return;
    this.#founding = running.identity;
    this.#witnesses.set(id, witness);
  }

  #recordApplied({ witness }: SimulatedNode, index: LogIndex): void {
    if (this.#appliedChains.length === 0) this.#firstAppliedIndex = index;
    if (index !== this.#firstAppliedIndex + this.#appliedChains.length) return;
    const chain = witness.chainAt(index);
    assert(chain !== undefined, "an applied entry must be in the log");
    this.#appliedChains.push(chain);
  }

  #reportFinalChange(node: SimulatedNode): void {
    this.#reportChange(node);
    this.#lastContexts.delete(node);
  }

  #reportChange(node: SimulatedNode): void {
    const after = node.running?.actor.raft.context;
    if (after === undefined) return;
    const before = this.#lastContexts.get(node);
    if (before === after) return;
    this.#lastContexts.set(node, after);
    if (this.#violation === null) this.#observers.emit("onChanged", node, after, before ?? null);
  }

  #notifyObservers(): void {
    for (const node of this.nodes) this.#reportChange(node);
    if (this.#violation === null) this.#observers.emit("onEvent");
    if (this.#violation !== null) throw this.#violation;
  }

  #onSend({ connection, from, message, to }: Sending): void {
    const sender = this.node(from);
    sender.beginSend();
    if (this.#observers.hasListeners("onSent")) {
      this.#observers.emit("onSent", sender, new SentMessage(sender.id, to, message, connection));
    }
  }
}
