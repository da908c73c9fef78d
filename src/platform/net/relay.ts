/** Passes the bytes of client connections to an HTTP server of this process, and back. */
import type { Socket, SocketAddress } from "bun";
import { limitUnreadBytes, unreadBytesOf } from "./socket-options";

/** The host on which the relayed HTTP server listens. */
export const RELAY_HOST = "127.0.0.1";

/** While this many bytes wait for their connections to the server, no new client is read. */
export const CONNECTING_BYTES_MAX = 4 * 1024 * 1024;
/** A client with at most this much in its socket is never reset. */
const SMALL_REQUEST_BYTES = 16 * 1024;

/** A relayed connection. Its owner reports the events of the client's socket to it. */
export interface Pipe {
  onData(bytes: Uint8Array): void;
  onDrain(): void;
  onClose(): void;
}

/**
 * Relays client connections to an HTTP server of this process on a loopback port. Other local
 * processes can reach that port too, so a server that relies on TLS must check `identityOf`.
 */
export class Relay<Identity> {
  /** Client identities, keyed by the source port of the relayed connection. */
  readonly #identities = new Map<number, Identity>();
  /** The clients that were announced with `expect`. */
  readonly #expected = new Set<Socket<unknown>>();
  /** The bytes that clients have sent before their connections to the server were open. */
  #connectingBytes = 0;
  /** Set above `CONNECTING_BYTES_MAX`, and cleared when none are left. */
  #isFull = false;
  /** What the clients that are paused for that reason have in their sockets. */
  #unreadBytes = 0;

  constructor(
    private readonly serverPort: number,
    private readonly unreadBytesMax = Number.POSITIVE_INFINITY,
  ) {}

  /**
   * Announces a client that is read before it is passed to `open`, and returns a function that
   * withdraws it. The event loop reads all waiting clients before it completes a connection to the
   * server. So a crowd is paused in between, or all its requests would be in memory at once.
   */
  expect(client: Socket<unknown>): () => void {
    this.#expected.add(client);
    if (this.#isFull) this.#pause(client);
    return () => {
      if (this.#expected.delete(client) && this.#isFull) client.resume();
    };
  }

  /** Returns the client of a relayed connection, or undefined if it was not relayed. */
  identityOf(source: Pick<SocketAddress, "address" | "port"> | null): Identity | undefined {
    return source?.address === RELAY_HOST ? this.#identities.get(source.port) : undefined;
  }

  /** Calls `onServerFlushed` if the server closes and none of its bytes are left to relay. */
  open(client: Socket<unknown>, identity: Identity, onServerFlushed: () => void): Pipe {
    const toServer = new Flow(client);
    let toClient: Flow | null = null;
    let port = 0;
    /** Null once the connection to the server has opened or failed. */
    let connectingBytes: number | null = 0;
    const endConnecting = () => {
      this.#countConnecting(-(connectingBytes ?? 0));
      connectingBytes = null;
    };
    const connecting = Bun.connect({
      hostname: RELAY_HOST,
      port: this.serverPort,
      socket: {
        binaryType: "uint8array",
        open: (server) => {
          server.setNoDelay(true);
          limitUnreadBytes(server);
          port = server.localPort;
          this.#identities.set(port, identity);
          toClient = new Flow(server);
          toClient.begin(client);
          toServer.begin(server);
          endConnecting();
        },
        data: (_, bytes) => toClient?.pass(bytes),
        drain: () => toServer.drain(),
        close: () => {
          // The system may now give the port to another process.
          this.#identities.delete(port);
          toClient?.end();
          // A TLS socket stays open until the client confirms the close, which an idle one may
          // never do. Wait only if a write was blocked, because data may still be buffered.
          if (!toClient?.wasBlocked) onServerFlushed();
        },
      },
    });
    connecting.catch(() => {
      client.terminate();
      endConnecting();
    });
    return {
      onData: (bytes) => {
        toServer.pass(bytes);
        if (connectingBytes === null) return;
        connectingBytes += bytes.length;
        this.#countConnecting(bytes.length);
      },
      onDrain: () => toClient?.drain(),
      onClose: () => toServer.end(),
    };
  }

  #countConnecting(change: number): void {
    this.#connectingBytes += change;
    const isFull = this.#connectingBytes > (this.#isFull ? 0 : CONNECTING_BYTES_MAX);
    if (isFull === this.#isFull) return;
    this.#isFull = isFull;
    this.#unreadBytes = 0;
    for (const client of this.#expected) {
      if (isFull) this.#pause(client);
      else client.resume();
    }
  }

  /** Socket buffers count toward a control group's limit, and only a reset frees them at once. */
  #pause(client: Socket<unknown>): void {
    client.pause();
    const bytes = unreadBytesOf(client);
    if (bytes <= SMALL_REQUEST_BYTES || this.#unreadBytes + bytes <= this.unreadBytesMax) {
      this.#unreadBytes += bytes;
      return;
    }
    this.#expected.delete(client);
    client.terminate();
  }
}

/** Copies bytes to a socket, with backpressure. */
class Flow {
  /** Whether a write to the destination was ever partial. */
  wasBlocked = false;
  #to: Socket<unknown> | null = null;
  #pending: Uint8Array[] = [];
  #isEnding = false;
  #hasPaused = false;

  /** `from` is paused while the destination's buffer is full. */
  constructor(private readonly from: Socket<unknown>) {}

  begin(to: Socket<unknown>): void {
    this.#to = to;
    this.drain();
  }

  pass(bytes: Uint8Array): void {
    this.#pending.push(bytes);
    if (this.#pending.length === 1) this.drain();
    if (this.#pending.length === 0) return;
    this.#hasPaused = true;
    this.from.pause();
  }

  drain(): void {
    const to = this.#to;
    if (to === null) return;
    for (let first = this.#pending[0]; first !== undefined; first = this.#pending[0]) {
      const written = Math.max(0, to.write(first));
      if (written < first.length) {
        this.#pending[0] = first.subarray(written);
        this.wasBlocked = true;
        return;
      }
      this.#pending.shift();
    }
    if (this.#isEnding) {
      to.end();
    } else if (this.#hasPaused) {
      this.#hasPaused = false;
      this.from.resume();
    }
  }

  /** Closes the destination after the pending bytes are written. */
  end(): void {
    this.#isEnding = true;
    if (this.#pending.length === 0) this.#to?.end();
  }
}
