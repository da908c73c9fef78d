/** TCP as Bun gives it, with TLS or without, behind the byte-stream port. */
import type { X509Certificate } from "node:crypto";
import type { Socket, SocketHandler, TCPSocketListener } from "bun";
import type {
  ByteStream,
  StreamHandlers,
  StreamListener,
  StreamNetwork,
} from "../actors/links/stream";
import { formatAddress, parseAddress } from "../base/addresses";
import { StartupError } from "../model/errors";
import type { Address, NodeId } from "../model/types";
import { withAllFiles } from "../platform/open-files";
import { HostResolver } from "./dns";
import { codeOf, reasonOf } from "./socket-errors";
import { run } from "./sockets";
import { flawOf, newsFilter, type PeerTls, TLS_HANDSHAKE, upgrade, whyNotNode } from "./tls";

/** What Bun keeps for each socket: whose it is. */
interface Owner {
  readonly stream: TcpStream;
  /** Whether the stream goes on over TLS, through a socket of its own. */
  readonly isBelowTls?: true;
}

/** `certificate` is null where connections are not secured. */
export function tcpNetwork(
  certificate: PeerTls["certificate"] | null,
  { acceptsPlain }: { readonly acceptsPlain: boolean },
): StreamNetwork {
  const tls = certificate && { certificate, acceptsPlain };
  const isNews = newsFilter();
  /** Peers that did not take part in the last attempt with TLS. */
  const withoutTls = new Set<Address>();
  const resolver = new HostResolver();
  return {
    dial(address, handlers) {
      // Versions before TLS hang up at its first byte, as does one that distrusts a certificate.
      const isPlain = tls === null || (tls.acceptsPlain && withoutTls.delete(address));
      const stream = new TcpStream(address, handlers);
      if (!isPlain) stream.onUnheard = () => withoutTls.add(address);
      void connect(stream, isPlain ? null : tls, resolver);
      return stream;
    },

    listen(address, accept): StreamListener {
      const place = parseAddress(address);
      if (place === null) {
        throw new StartupError("bad_flag", `${address} is not an address: write it as host:port`);
      }
      const open = (stream: TcpStream) => {
        stream.isNews = (reason) => isNews(`${stream.remote.replace(/:\d+$/, "")} ${reason}`);
        return accept(stream);
      };
      const listener = bind({ address, ...place }, open, tls);
      return {
        address: formatAddress(place.host, listener.port),
        stop: () => listener.stop(),
      };
    },
  };
}

export const bunTcp: StreamNetwork = tcpNetwork(null, { acceptsPlain: true });

/** One TCP connection, from the dial or the accept to its close. */
class TcpStream implements ByteStream {
  /** Called when it closes before anything has come from the other end. */
  onUnheard: () => void = () => {};
  /** Whether a refusal is to be told. */
  isNews: (reason: string) => boolean = () => true;
  private socket: Socket<Owner> | null = null;
  closed = false;
  private isHeard = false;
  /** Whether this node has dialled, and the other end has shown who it is. */
  private isOpen = false;
  /** An accepted connection that began without TLS. */
  isPlain = false;
  /** Of the other end, once the handshake is through; null without TLS. */
  private certificate: X509Certificate | null = null;

  constructor(
    readonly remote: string,
    public handlers: StreamHandlers,
  ) {}

  write(bytes: Uint8Array): number {
    if (this.closed || this.socket === null) return 0;
    // Bun answers -1 once the other end is gone; the close event says the rest.
    return Math.max(0, this.socket.write(bytes));
  }

  end(): void {
    if (!this.closed) this.socket?.end();
  }

  terminate(): void {
    if (this.closed) return;
    this.closed = true;
    this.socket?.terminate();
  }

  whyNot(node: NodeId, address: Address): string | null {
    return this.certificate && whyNotNode(this.certificate, node, address);
  }

  /** The handshake has ended. Returns whether the other end is admitted. */
  secured(socket: Socket<Owner>, isDone: boolean, error: unknown): boolean {
    const flaw = flawOf(socket, isDone, error);
    if (flaw === null) this.certificate = socket.getPeerX509Certificate();
    else this.reject(flaw);
    return flaw === null;
  }

  reject(reason: string): void {
    if (this.closed) return;
    this.terminate();
    this.onUnheard();
    if (this.handlers.onRejected && this.isNews(reason)) this.handlers.onRejected(reason);
    else this.handlers.onClose(reason);
  }

  opened(): void {
    this.isOpen = true;
    if (!this.closed) this.handlers.onOpen();
  }

  adopt(socket: Socket<Owner>): this {
    // Bun cannot give up a dial; one that comes through too late is closed here.
    if (this.closed) socket.terminate();
    else this.socket = socket;
    return this;
  }

  received(bytes: Uint8Array): void {
    this.isHeard = true;
    if (!this.closed) this.handlers.onData(bytes);
  }

  drained(): void {
    if (!this.closed) this.handlers.onDrain();
  }

  lost(reason: string): void {
    if (this.closed) return;
    this.closed = true;
    if (!this.isHeard) this.onUnheard();
    // A node that does not accept a certificate can only hang up: the handshake is over by then.
    const isDistrusted = this.isOpen && !this.isHeard && this.certificate !== null;
    const hint = isDistrusted ? "; it may not accept this node's certificate: see its log" : "";
    this.handlers.onClose(reason + hint);
  }
}

/**
 * Events of every socket, handed to the stream that owns it. A connection that was reset before it
 * could be accepted (its process was frozen, say) fails and closes without ever having had one.
 */
const shared = {
  binaryType: "uint8array",
  data: ({ data }, bytes) => run(() => data?.stream.received(bytes)),
  drain: ({ data }) => run(() => data?.stream.drained()),
  close: ({ data }, error) =>
    run(() => data?.stream.lost(error ? reasonOf(error) : "closed by the peer")),
  error: ({ data }, error) => run(() => data?.stream.lost(reasonOf(error))),
} satisfies SocketHandler<Owner | undefined>;

/** Resolves the stream's host again, and tries its addresses until one accepts. */
async function connect(
  stream: TcpStream,
  tls: PeerTls | null,
  resolver: HostResolver,
): Promise<void> {
  let reason = "host not found";
  const place = parseAddress(stream.remote);
  if (place === null)
    return queueMicrotask(() => stream.lost(`${stream.remote} is not an address`));
  for (const ip of await resolver.resolve(place.host)) {
    if (stream.closed) return;
    try {
      // A link to a peer is as much the node's own as a file of its log.
      await withAllFiles(() => connectTo({ ...place, ip }, stream, tls));
      return;
    } catch (error) {
      reason = reasonOf(error);
    }
  }
  run(() => stream.lost(reason));
}

/** Rejects if the TCP connection fails; later events go to `stream`. */
function connectTo(
  { host, ip, port }: { readonly host: string; readonly ip: string; readonly port: number },
  stream: TcpStream,
  tls: PeerTls | null,
): Promise<unknown> {
  const open = (socket: Socket<Owner>) =>
    run(() => {
      socket.setNoDelay(true);
      stream.adopt(socket);
      if (tls === null) stream.opened();
    });
  const common = { hostname: ip, port, data: { stream } };
  if (tls === null) return Bun.connect<Owner>({ ...common, socket: { ...shared, open } });
  const name = host === ip ? {} : { serverName: host };
  return Bun.connect<Owner>({
    ...common,
    // Who the other end is, is judged when the handshake has ended, with the reason.
    tls: { ...tls.certificate.credentials, ...name, rejectUnauthorized: false },
    socket: {
      ...shared,
      open,
      handshake: (socket, isDone, error) =>
        run(() => {
          if (stream.secured(socket, isDone, error)) stream.opened();
        }),
    },
  });
}

type Place = { readonly address: Address; readonly host: string; readonly port: number };

function bind(
  { address, host, port }: Place,
  accept: (stream: TcpStream) => StreamHandlers,
  tls: PeerTls | null,
): TCPSocketListener<Owner> {
  try {
    return Bun.listen<Owner>({
      hostname: host,
      port,
      socket: {
        ...shared,
        ...(tls !== null && { data: (socket, bytes) => run(() => secure(socket, bytes, tls)) }),
        open: (socket) =>
          run(() => {
            socket.setNoDelay(true);
            const stream = new TcpStream(remoteOf(socket), notYet).adopt(socket);
            socket.data = { stream };
            stream.handlers = accept(stream);
          }),
      },
    });
  } catch (error) {
    const what = `cannot listen on ${address}: ${reasonOf(error)}`;
    if (codeOf(error) === "EADDRINUSE") {
      throw new StartupError("port_in_use", `${what}; stop what uses it, or choose another port`);
    }
    throw new StartupError("bad_flag", `${what}; give an address of this machine`);
  }
}

/** Begins TLS on an accepted connection, as its first bytes demand. */
function secure(socket: Socket<Owner>, bytes: Uint8Array, tls: PeerTls): void {
  // The connection below one with TLS goes on telling what arrives.
  const { data } = socket as Socket<Owner | undefined>;
  if (data === undefined || data.isBelowTls) return;
  const { stream } = data;
  if (stream.isPlain || (bytes[0] !== TLS_HANDSHAKE && tls.acceptsPlain)) {
    stream.isPlain = true;
    stream.received(bytes);
  } else if (bytes[0] !== TLS_HANDSHAKE) {
    stream.reject("it speaks without TLS, which this node demands");
  } else {
    socket.data = { stream, isBelowTls: true };
    upgrade<Owner>(socket, bytes, {
      data: { stream },
      tls: { ...tls.certificate.credentials, requestCert: true, rejectUnauthorized: true },
      socket: {
        ...shared,
        handshake: (secured, isDone, error) =>
          run(() => {
            if (stream.secured(secured, isDone, error)) stream.adopt(secured);
          }),
      },
    });
  }
}

/** Where the other end is; a connection that was reset before it was accepted has no such place. */
function remoteOf({
  remoteAddress: host,
  remotePort: port,
}: Partial<Pick<Socket, "remoteAddress" | "remotePort">>): string {
  return host === undefined || port === undefined
    ? "a connection that was reset"
    : formatAddress(host, port);
}

/** Stands in until `accept` has answered; nothing can happen to a stream before. */
const notYet: StreamHandlers = { onOpen() {}, onData() {}, onDrain() {}, onClose() {} };
