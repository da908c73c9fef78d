/**
 * The interface for messaging between nodes. Each node sends on its outbound links and receives on
 * its inbound links. Messages on a link arrive in order and at most once. Messages in flight are
 * lost when a link closes, which Raft tolerates.
 */
import type { Histogram } from "../../base/histogram";
import type { Inquiry, InquiryReply, ListedPeer } from "../../model/enrollment";
import type { Direction, Hello, Refusal } from "../../model/messages";
import type { Address, NodeId } from "../../model/types";

/** A node to dial. */
export interface Peer {
  readonly id: NodeId;
  readonly address: Address;
}

/** The state of the link to one peer, for status reports and logs. */
export interface LinkStatus {
  readonly peer: NodeId;
  readonly address: Address;
  readonly state: "connecting" | "handshaking" | "open" | "backoff";
  /** Human-readable reason why the link is not open, or null if it is. */
  readonly reason: string | null;
  /** Whether `reason` is that the peer accepted the connection but did not respond. */
  readonly isUnresponsive?: boolean;
  /**
   * Monotonic time at which the peer last accepted the link, replied to a ping or closed the link.
   * Null if the link was never open.
   */
  readonly aliveMs: number | null;
  /** Whether an inbound link from the peer is open. */
  readonly hasInbound: boolean;
  /** The API address that the peer advertised, or null before its first handshake. */
  readonly apiAddress: Address | null;
  readonly refusal: Refusal | null;
  /** Whether this node made `refusal`, which then describes the node that answered. */
  readonly isOwnRefusal?: boolean;
  /** The times from a ping to its pong. Absent if the transport sends no pings. */
  readonly roundTrips?: Histogram;
  /** The median of the recent round trips, if there are enough. */
  readonly roundTripMs?: number | null;
  /** The bandwidth to the peer, if the peer has recently measured a low one. */
  readonly outboundBytesPerSecond?: number | null;
  /** The bandwidth from the peer, if this node has recently measured a low one. */
  readonly inboundBytesPerSecond?: number | null;
}

export interface TransportHandlers {
  /** Returns this node's hello message for a new connection. */
  hello(): Hello;
  /** Returns null to accept a hello, or a refusal that is sent to the peer before closing. */
  validateHello(hello: Hello): Refusal | null;
  /** Whether a certificate for the hello's name is enough to identify its sender. Default: no. */
  trustsName?(hello: Hello): boolean;
  /** A handshake succeeded on an inbound or outbound link. */
  onHandshake(hello: Hello): void;
  /** The outbound link closed. `reason` is human-readable. */
  onLost(peer: NodeId, reason: string): void;
  /** The inbound link closed or was replaced, so messages from the peer may have been lost. */
  onInboundClosed?(peer: NodeId): void;
  /** An attempt to connect to the peer failed, and there is no inbound link from it either. */
  onUnreachable?(peer: NodeId): void;
  /** Part of a message has crossed a slow link. Called about once per `backlogReportMs`. */
  onBytesArrived?(peer: NodeId, direction: Direction): void;
  /** A peer refused this node. */
  onRefused(peer: NodeId, refusal: Refusal): void;
  /** Delivers one encoded message (`codec/messages`) from a peer that completed the handshake. */
  onMessage(from: Hello, message: Uint8Array): void;
  /**
   * This node closed a connection because of invalid data, a timeout or a refused handshake.
   * `remote` and `reason` are intended for logging.
   */
  onFault?(remote: string, reason: string): void;
}

export interface Transport {
  /** Starts listening. Throws a `StartupError` with code `port_in_use` if the port is taken. */
  start(handlers: TransportHandlers): Promise<void>;
  /**
   * Sets the peers to connect to. Closes links to other nodes, and reconnects to peers whose
   * address changed. Must be called after `start`.
   */
  setPeers(peers: readonly Peer[]): void;
  /**
   * Queues a copy of one encoded peer message. False when it was dropped because the link is not
   * open or its queue is full.
   */
  send(to: NodeId, message: Uint8Array): boolean;
  /** Closes the inbound link from `peer`, which forces a new handshake. `reason` is logged. */
  disconnect(peer: NodeId, reason: string): void;
  /** Reconnects to `peer` without waiting for the backoff, if its outbound link is closed. */
  redial(peer: NodeId): void;
  /** Sends an inquiry on its own connection, and calls back once. Needs a network of streams. */
  inquire?(to: ListedPeer, inquiry: Inquiry, done: (reply: InquiryReply) => void): void;
  links(): readonly LinkStatus[];
  /** Flushes queued messages on a best-effort basis and closes all links. */
  stop(): Promise<void>;
}
