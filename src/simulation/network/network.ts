/**
 * Base class of the two simulated networks. `MessageNetwork` carries whole messages and can drop,
 * duplicate and reorder them. `StreamNetwork` carries bytes for the production links.
 *
 * A network knows a node by its `host` number. Only the peer of a link is given by its member ID.
 * The two are equal unless nodes have names.
 */
import type { Transport, TransportHandlers } from "../../actors/links/transport";
import type { LinkOptions } from "../../assembly/node-setup";
import { assert } from "../../base/assert";
import type { Hello, Refusal } from "../../model/messages";
import { type Address, type NodeId, nodeId } from "../../model/types";
import type { Seeded } from "../runtime/seeded";
import type { SimulatedProcess } from "../runtime/simulated-process";
import type { VirtualClock } from "../runtime/virtual-clock";
import { Reachability } from "./reachability";

/** Network fault settings. Probabilities apply per message, or per chunk on streams. */
export interface NetworkFaults {
  readonly delayMsMean: number;
  /** A fixed delay that is added to the random one. Applies only to whole messages. */
  readonly latencyMs?: number;
  /** Streams retransmit, so a drop only delays them. */
  readonly dropProbability: number;
  /** Only Raft messages are duplicated. Forwarded requests are delivered at most once. */
  readonly repeatProbability: number;
  /** Maximum delay of a duplicate. It can arrive in a later term or after a restart. */
  readonly repeatDelayMsMax: number;
  /** Whether messages arrive in order. Streams always preserve order. */
  readonly keepsOrder: boolean;
  /** Maximum time to detect a broken link. Streams use the production timeouts instead. */
  readonly silenceMsMax: number;
  /** Maximum size of one delivered chunk. Applies only to streams. */
  readonly chunkBytesMax: number;
  /** Size of the send buffer. Applies only to streams. */
  readonly sendBufferBytesMax: number;
}
export const calmNetwork: NetworkFaults = {
  delayMsMean: 0.5,
  dropProbability: 0,
  repeatProbability: 0,
  repeatDelayMsMax: 0,
  keepsOrder: true,
  silenceMsMax: 3000,
  chunkBytesMax: 64 * 1024,
  sendBufferBytesMax: 256 * 1024,
};

/** The lasting speed of one direction of a connection. */
export interface LinkSpeed {
  readonly latencyMs: number;
  readonly bytesPerMs: number;
  /** The default of 4 KiB saves events, but leaves long gaps on a very slow link. */
  readonly packetBytes?: number;
}

/** Returns a node's initial address. */
export const initialAddress = (id: NodeId): Address => `node-${id}:9080`;

/** Time for a reset to reach a reachable peer. */
export const RESET_DELAY_MS = 1;

/** An outgoing message, before faults are applied. */
export interface Sending {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly message: Uint8Array;
  /** The connection number, or null on a `MessageNetwork`. */
  readonly connection: number | null;
}

export interface NetworkOptions {
  readonly clock: VirtualClock;
  readonly random: Seeded;
  /** Whether a message may arrive twice. */
  isRepeatable(message: Uint8Array): boolean;
  /** Throws if the sender crashes while sending. */
  onSend(sending: Sending): void;
}

/** The node ID of an unused address, and of callers from outside the cluster. */
export const NO_NODE = nodeId(0);

/** The network endpoint of one process. */
export interface Endpoint {
  readonly id: NodeId;
  readonly process: SimulatedProcess;
  handlers: TransportHandlers | null;
}

export abstract class SimulatedNetwork<
  NodeEndpoint extends Endpoint = Endpoint,
> extends Reachability {
  faults: NetworkFaults = calmNetwork;
  /** Returns null for a fast link. Applies only to streams, and `heal` does not change it. */
  speedOf: (from: NodeId, to: NodeId) => LinkSpeed | null = () => null;
  /** The endpoint of each node's latest process. */
  protected readonly endpoints = new Map<NodeId, NodeEndpoint>();
  /** Maps node IDs to addresses and back. */
  readonly #addresses = new Map<NodeId, Address>();
  readonly #nodes = new Map<Address, NodeId>();

  constructor(protected readonly options: NetworkOptions) {
    super(options.clock);
  }

  /** Moves a node to this address and frees its previous one. */
  place(id: NodeId, address: Address): void {
    const before = this.#addresses.get(id);
    if (before !== undefined && this.#nodes.get(before) === id) this.#nodes.delete(before);
    this.#addresses.set(id, address);
    this.#nodes.set(address, id);
  }

  /** Returns the node at this address. */
  protected nodeAt(address: Address): NodeId {
    return this.#nodes.get(address) ?? NO_NODE;
  }

  /** Returns the node's current address. */
  addressOf(id: NodeId): Address {
    const address = this.#addresses.get(id);
    assert(address !== undefined, `node ${id} must have a network address`);
    return address;
  }

  /** Creates the transport for one process of a node that has an address. */
  abstract transportOf(id: NodeId, process: SimulatedProcess, options?: LinkOptions): Transport;

  /** Resets the link `from → to` once. */
  abstract reset(from: NodeId, to: NodeId): void;

  /**
   * Returns the open link from `from` to the current process of `to`, or null if there is none or
   * it is half-open. Each reconnect yields a new object.
   */
  abstract linkOf(from: NodeId, to: NodeId): object | null;

  /** Returns the connection that a node is reading, or null on a `MessageNetwork`. */
  abstract readingOf(id: NodeId): number | null;

  /** Sends a handshake from outside the cluster. `onResponse` receives null if it is accepted. */
  abstract knock(to: NodeId, hello: Hello, onResponse: (refusal: Refusal | null) => void): void;

  /** Handles a process exit. A kill resets its connections, but a power loss does not. */
  abstract onProcessGone(id: NodeId, how: "killed" | "powerLost"): void;

  /** Returns a node's handshake, or null if it is not running. */
  helloOf(id: NodeId): Hello | null {
    return this.handlersOf(id)?.hello() ?? null;
  }

  /** Returns a node's handlers, or null if it is not running. */
  protected handlersOf(id: NodeId): TransportHandlers | null {
    const endpoint = this.endpoints.get(id);
    return endpoint?.process.isRunning ? endpoint.handlers : null;
  }

  /** Runs `work` in a process now, or when it resumes if it is paused. */
  happenTo(process: SimulatedProcess, work: () => void): void {
    if (process.isPaused) this.clock.schedule(0, work, process);
    else process.run(work);
  }
}
