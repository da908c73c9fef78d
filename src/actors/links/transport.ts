/**
 * The interface to the other nodes. Each node dials its peers to send to them, and receives on the
 * links that they have dialled. Messages on a link arrive in order and at most once. Those under
 * way are lost with the link, which Raft tolerates.
 */
import type { Hello, Refusal } from "../../model/messages";
import type { Address, NodeId } from "../../model/types";

/** A node to dial. */
export interface Peer {
  readonly id: NodeId;
  readonly address: Address;
}

/** What a link is doing, for status and log. */
export interface LinkStatus {
  readonly peer: NodeId;
  readonly address: Address;
  readonly state: "connecting" | "handshaking" | "open" | "backoff";
  /** Why the link is not open, in words; null while it is. */
  readonly reason: string | null;
  /**
   * When the peer last gave a sign of life on it: accepted it, answered a ping, or closed it. null
   * where it was never open. **Units**: ms of the node's clock.
   */
  readonly aliveMs: number | null;
  /** Whether the peer has dialled this node, so that its messages arrive. */
  readonly isHeard: boolean;
  /** The API address the peer announced, null before it was met. */
  readonly apiAddress: Address | null;
  readonly refusal: Refusal | null;
}

export interface TransportHandlers {
  /** This node's greeting on a new connection. */
  hello(): Hello;
  /** Whether a greeting is acceptable; the refusal is sent back before closing. */
  judge(hello: Hello): Refusal | null;
  /** A peer's greeting was accepted, on either link. */
  onMet(hello: Hello): void;
  /** The link to the peer closed; `reason` is for people. */
  onLost(peer: NodeId, reason: string): void;
  /**
   * The link from the peer closed or was replaced: messages that it sent there may be lost.
   */
  onUnheard?(peer: NodeId): void;
  /** A peer refused this node. */
  onRefused(peer: NodeId, refusal: Refusal): void;
  /** One encoded peer message (codec/messages) from a peer whose greeting was accepted. */
  onMessage(from: Hello, message: Uint8Array): void;
  /**
   * This node closed a connection because of its other end: invalid data, silence, or a greeting
   * that was refused. `remote` and `reason` are for the log.
   */
  onFault?(remote: string, reason: string): void;
}

export interface Transport {
  /** Begins listening. Errors: `StartupError` `port_in_use`. */
  start(handlers: TransportHandlers): Promise<void>;
  /**
   * Sets which peers to dial. Closes links to others, and dials those anew whose address has
   * changed. To be called after the start.
   */
  setPeers(peers: readonly Peer[]): void;
  /**
   * Queues one encoded peer message. False when it was dropped because the link is not open or its
   * queue is full.
   */
  send(to: NodeId, message: Uint8Array): boolean;
  /** Closes the link from `peer`, which must greet again. `reason` is for the log. */
  disconnect(peer: NodeId, reason: string): void;
  links(): readonly LinkStatus[];
  /** Sends what is queued, as far as peers take it, then closes everything. */
  stop(): Promise<void>;
}
