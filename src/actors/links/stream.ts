/**
 * The byte stream interface, implemented by TCP in production and in memory in the simulator. Both
 * therefore run the same framing, handshake and link code.
 */
import type { Address, NodeId } from "../../model/types";

/** The reason with which a dial fails if the machine is up, but nothing listens on the port. */
export const CONNECTION_REFUSED = "connection refused";

/** Who the other end claims to be. A node has an ID once it is a member, and may have a name. */
export interface NodeClaim {
  readonly nodeId?: NodeId | undefined;
  readonly name?: string | undefined;
  readonly address: Address;
}

/** One end of a connection. All methods are no-ops once either side has closed it. */
export interface ByteStream {
  /** The remote address, for log messages. */
  readonly remote: string;
  /**
   * Writes as much as possible and returns the number of bytes accepted. After a partial write,
   * `onDrain` is called when the stream is writable again. The caller may reuse `bytes`
   * immediately.
   */
  write(bytes: Uint8Array): number;
  /** Closes the stream after delivering all accepted bytes. */
  end(): void;
  /** Closes the stream immediately, discarding unsent data and aborting a pending connect. */
  terminate(): void;
  /**
   * Checks that the remote certificate is valid for the claimed node. Returns the reason for a
   * mismatch, or null. Not implemented by networks without TLS.
   */
  checkCertificate?(claim: NodeClaim): string | null;
  /** Whether the remote end has a certificate that was issued for the node with this name. */
  isCertifiedAs?(name: string): boolean;
}

/** Stream callbacks. None is called after the stream has closed or was terminated. */
export interface StreamHandlers {
  /** The outbound connection is established. Never called for inbound streams. */
  onOpen(): void;
  /** The handler takes ownership of `bytes`. */
  onData(bytes: Uint8Array): void;
  onDrain(): void;
  /** The peer or network closed the stream, or it failed to open. `reason` is human-readable. */
  onClose(reason: string): void;
  /** The stream was closed because the peer is not authorized, for example by its certificate. */
  onRejected?(reason: string): void;
}

export interface StreamListener {
  /** The bound address, including the actual port if port 0 was requested. */
  readonly address: Address;
  /** Stops accepting connections. Existing streams stay open. */
  stop(): void;
}

export interface StreamNetwork {
  /** Never throws and never calls a handler before it has returned. */
  dial(address: Address, handlers: StreamHandlers): ByteStream;
  /** Throws a `StartupError` with code `port_in_use` or `bad_flag`. */
  listen(address: Address, accept: (stream: ByteStream) => StreamHandlers): StreamListener;
}
