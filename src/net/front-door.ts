/**
 * Takes the connections of clients for a server that listens on this machine alone, and passes
 * their bytes on. It does what Bun's server cannot: speak with TLS and without it on one port, and
 * tell whose certificate a client has shown.
 */
import type { Socket, SocketAddress, SocketHandler, TCPSocketListener } from "bun";
import type { Visitor } from "../base/certificates";
import { type Pipe, Relay } from "./sockets";
import { flawOf, type PeerTls, TLS_HANDSHAKE, upgrade } from "./tls";

export interface FrontDoorOptions extends PeerTls {
  readonly hostname: string;
  readonly port: number;
  /** Of the server behind it, on 127.0.0.1. */
  readonly serverPort: number;
}

/** What is known of an accepted connection: null before its first bytes. */
interface Client {
  passage: Pipe | "below TLS" | null;
}

export class FrontDoor {
  readonly port: number;
  readonly #listener: TCPSocketListener<Client>;
  readonly #relay: Relay<Visitor>;

  /** **Errors**: those of `Bun.listen`. */
  constructor(private readonly options: FrontDoorOptions) {
    const { hostname, port } = options;
    this.#relay = new Relay(options.serverPort);
    this.#listener = Bun.listen<Client>({
      hostname,
      port,
      exclusive: true,
      socket: {
        ...clientHandlers,
        open: (socket) => {
          socket.setNoDelay(true);
          socket.data = { passage: null };
        },
        data: (socket, bytes) => {
          const { passage } = socket.data;
          if (passage === null) this.#begin(socket, bytes);
          else if (passage !== "below TLS") passage.onData(bytes);
        },
      },
    });
    this.port = this.#listener.port;
  }

  /** The client behind a connection to the server; undefined if it did not come this way. */
  visitorAt(source: SocketAddress | null): Visitor | undefined {
    return this.#relay.identityOf(source);
  }

  /** Accepts nothing more. Connections that are there stay. */
  stop(): void {
    this.#listener.stop();
  }

  /** See `Relay.whenIdle`. */
  whenIdle(): Promise<void> {
    return this.#relay.whenIdle();
  }

  /** Goes on as the first bytes of a connection demand. */
  #begin(socket: Socket<Client>, bytes: Uint8Array): void {
    const { acceptsPlain, certificate } = this.options;
    if (bytes[0] !== TLS_HANDSHAKE) {
      if (!acceptsPlain) {
        socket.terminate();
        return;
      }
      socket.data.passage = this.#relay.open(socket, { name: null, flaw: null });
      socket.data.passage.onData(bytes);
      return;
    }
    socket.data.passage = "below TLS";
    const { credentials } = certificate;
    const requestCert = credentials.ca !== undefined;
    upgrade(socket, bytes, {
      data: { passage: null },
      // A client whose certificate is not accepted is told so in an answer, not by a broken line.
      tls: { ...credentials, requestCert, rejectUnauthorized: false },
      socket: {
        ...clientHandlers,
        data: ({ data: { passage } }, plain) => {
          if (passage !== null && passage !== "below TLS") passage.onData(plain);
        },
        handshake: (secured, isDone, error) => {
          const flaw = requestCert ? flawOf(secured, isDone, error) : null;
          const name = requestCert && flaw === null ? commonNameOf(secured) : null;
          secured.data.passage = this.#relay.open(secured, { name, flaw });
        },
      },
    });
  }
}

const passageOf = ({ data }: Socket<Client | undefined>): Pipe | null =>
  data === undefined || data.passage === "below TLS" ? null : data.passage;

const clientHandlers = {
  binaryType: "uint8array",
  drain: (socket) => passageOf(socket)?.onDrain(),
  close: (socket) => passageOf(socket)?.onClose(),
} satisfies SocketHandler<Client>;

function commonNameOf(socket: Socket<unknown>): string | null {
  const [name = null] = [socket.getPeerCertificate().subject?.CN].flat();
  return name;
}
