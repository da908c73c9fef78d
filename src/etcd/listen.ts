/**
 * The port for etcd's clients: gRPC over HTTP/2, and the JSON gateway over HTTP/1 or HTTP/2. The
 * first bytes of a connection select the protocol.
 */
import type { Server, Socket, SocketHandler, TCPSocketListener, TLSOptions } from "bun";
import { formatAddress, type HostAndPort } from "../base/addresses";
import { type AcceptCall, isGrpc } from "../grpc/grpc";
import { Http2Connection } from "../grpc/h2/connection";
import { NO_BYTES, PREFACE } from "../grpc/h2/frames";
import { type HttpHandler, serveHttp } from "../grpc/h2/http-exchange";
import { StartupError } from "../model/errors";
import { BODY_BYTES_MAX } from "../model/limits";
import type { Address } from "../model/types";
import { endAfterDelivery, type Pipe, RELAY_HOST, Relay, run, waitAtMost } from "../net/sockets";
import type { Admit } from "./admission";
import type { Calls } from "./calls";
import { etcdGrpc } from "./grpc";

export interface EtcdPort {
  /** Where it listens, with the port that the system chose if none was asked for. */
  readonly address: Address;
  /** Answers HTTP/1.1 behind the port. */
  readonly server: Server<undefined>;
  /**
   * Whoever connects from now on gets this certificate, where there was one from the start.
   * **Errors**: `StartupError`, and the old one stays.
   */
  renew(tls: TLSOptions): void;
  /**
   * Ends streams, lets other calls finish within `graceMs`, then closes all connections. It waits
   * twice as long if a client is still transferring data.
   */
  stop(graceMs: number): Promise<void>;
}

export interface EtcdPortOptions {
  readonly at: HostAndPort;
  readonly calls: Calls;
  /** Authenticates a gRPC call before its messages are decoded. */
  readonly admit?: Admit;
  /** Handles every request that is not gRPC. */
  readonly gateway: HttpHandler;
  readonly tls?: TLSOptions | null;
}

/** What a connection is before and after its first bytes have told. */
interface ConnectionRole extends Pipe {
  /** Asked every `CHECK_MS`; false closes the connection. */
  isAlive(): boolean;
  /** The port closes: ends the connection as soon as what is under way is answered. */
  finish(): void;
}

/**
 * A connection of a client. One that was reset before it could be accepted fails and closes without
 * ever having had a role.
 */
type ClientSocket = Socket<Owner | undefined>;
interface Owner {
  role: ConnectionRole;
}

/** How often a client that sends nothing is asked for a sign of life. */
const CHECK_MS = 30_000;
/** In order of preference. A proxy that offers both may carry gRPC, which needs HTTP/2. */
const PROTOCOLS = new TextEncoder().encode("\x02h2\x08http/1.1\x08http/1.0");

/** **Errors**: `StartupError`. */
export function listenEtcd(options: EtcdPortOptions): EtcdPort {
  const { at, tls = null } = options;
  const connections = new Connections((socket) => opening(socket, accept, relay));
  const { handlers } = connections;
  const accept = streamRouter(options);
  let listener = bind({ ...at, isShared: false }, tls, handlers);
  const sharedPort = { ...at, port: listener.port, isShared: true };
  if (tls !== null) {
    // Of listeners that share a port no one notices another program: the first one is alone there.
    listener.stop();
    listener = bind(sharedPort, tls, handlers);
  }
  const { relay, server } = serveHttp1(options.gateway);
  const check = setInterval(() => connections.closeDead(), CHECK_MS);
  return {
    address: formatAddress(at.host, listener.port),
    server,
    renew(renewed) {
      const old = listener;
      listener = bind(sharedPort, renewed, handlers);
      // Connections that are open stay so.
      old.stop();
    },
    async stop(graceMs) {
      clearInterval(check);
      listener.stop();
      void server.stop();
      server.closeIdleConnections();
      await connections.close(graceMs);
      await server.stop(true);
    },
  };
}

/** The open connections of the port, across the listeners that certificate renewals create. */
class Connections {
  readonly #sockets = new Set<ClientSocket>();
  #onAllClosed = () => {};
  /** Whether any client has sent data or made room for more since this was reset. */
  #hasTraffic = false;

  constructor(private readonly roleOf: (socket: ClientSocket) => ConnectionRole) {}

  readonly handlers: SocketHandler<Owner | undefined> = {
    binaryType: "uint8array",
    open: (socket) =>
      run(() => {
        socket.setNoDelay(true);
        socket.data = { role: this.roleOf(socket) };
        this.#sockets.add(socket);
      }),
    data: ({ data }, bytes) => {
      this.#hasTraffic = true;
      run(() => data?.role.onData(bytes));
    },
    drain: ({ data }) => {
      this.#hasTraffic = true;
      run(() => data?.role.onDrain());
    },
    close: (socket) =>
      run(() => {
        this.#sockets.delete(socket);
        socket.data?.role.onClose();
        if (this.#sockets.size === 0) this.#onAllClosed();
      }),
  };

  closeDead(): void {
    for (const socket of this.#sockets) if (!socket.data?.role.isAlive()) socket.terminate();
  }

  /** See `EtcdPort.stop`. */
  async close(graceMs: number): Promise<void> {
    if (this.#sockets.size === 0) return;
    const allClosed = new Promise<void>((resolve) => {
      this.#onAllClosed = resolve;
    });
    for (const socket of this.#sockets) socket.data?.role.finish();
    await waitAtMost(allClosed, graceMs / 2);
    this.#hasTraffic = false;
    await waitAtMost(allClosed, graceMs / 2);
    if (this.#hasTraffic) await waitAtMost(allClosed, graceMs);
    for (const socket of this.#sockets) socket.terminate();
  }
}

/** Sends each HTTP/2 stream to gRPC or to the gateway, by its content type. */
function streamRouter({ admit, calls, gateway }: EtcdPortOptions): AcceptCall {
  const acceptCall = etcdGrpc(calls, admit);
  return (stream, fields, certificateName) =>
    fields === null || isGrpc(fields)
      ? acceptCall(stream, fields, certificateName)
      : serveHttp(stream, fields, gateway);
}

/** Starts the inner HTTP/1 server. It refuses connections that bypass the public port's TLS. */
function serveHttp1(gateway: HttpHandler): { relay: Relay<true>; server: Server<undefined> } {
  const server: Server<undefined> = Bun.serve({
    hostname: RELAY_HOST,
    port: 0,
    reusePort: false,
    development: false,
    maxRequestBodySize: BODY_BYTES_MAX,
    // Watches may be quiet for hours, and clients keep idle connections.
    idleTimeout: 0,
    fetch: (request) =>
      relay.identityOf(server.requestIP(request))
        ? gateway(request)
        : new Response("this port is for the node itself\n", { status: 403 }),
  });
  const relay = new Relay<true>(server.port ?? 0);
  return { relay, server };
}

function bind(
  { host, isShared, port }: HostAndPort & { readonly isShared: boolean },
  tls: TLSOptions | null,
  socket: SocketHandler<Owner | undefined>,
): TCPSocketListener<Owner | undefined> {
  const secured = tls === null ? {} : { tls: { ...tls, ALPNProtocols: PROTOCOLS } };
  try {
    const place = { hostname: host, port: port ?? 0, exclusive: !isShared, reusePort: isShared };
    return Bun.listen({ ...place, socket, ...secured });
  } catch (error) {
    const address = formatAddress(host, port ?? 0);
    if (error instanceof Error && "code" in error && error.code === "EADDRINUSE") {
      const what = `the address ${address} for etcd's clients is in use`;
      throw new StartupError("port_in_use", `${what}; stop what listens there or choose another`);
    }
    const why = error instanceof Error ? error.message : String(error);
    throw new StartupError(
      "bad_flag",
      `cannot listen on --etcd ${address} (${why}); choose another`,
    );
  }
}

/** Waits for the bytes that tell what the client speaks. */
function opening(socket: ClientSocket, acceptCall: AcceptCall, relay: Relay<true>): ConnectionRole {
  let bytes: Uint8Array = NO_BYTES;
  let checks = 0;
  const become = (role: ConnectionRole, rest: Uint8Array) => {
    socket.data = { role };
    if (rest.length > 0) role.onData(rest);
  };
  return {
    onData(part) {
      bytes = Buffer.concat([bytes, part]);
      const compared = Math.min(bytes.length, PREFACE.length);
      if (Buffer.compare(bytes.subarray(0, compared), PREFACE.subarray(0, compared)) !== 0) {
        // The inner server manages the lifetime of its connections.
        become({ ...relay.open(socket, true), isAlive: () => true, finish() {} }, bytes);
      } else if (bytes.length >= PREFACE.length) {
        become(http2On(socket, acceptCall), bytes.subarray(PREFACE.length));
      }
    },
    onDrain() {},
    onClose() {},
    isAlive: () => ++checks < 3,
    finish: () => void socket.end(),
  };
}

function http2On(socket: ClientSocket, acceptCall: AcceptCall): ConnectionRole {
  const names = socket.authorized ? socket.getPeerCertificate().subject?.CN : undefined;
  const [certificateName = null] = [names].flat();
  const connection = new Http2Connection(
    {
      // Bun answers -1 once the client is gone.
      write: (bytes) => Math.max(0, socket.write(bytes)),
      end: () => endAfterDelivery(socket),
    },
    (stream, fields) => acceptCall(stream, fields, certificateName),
  );
  return {
    onData: (bytes) => connection.receive(bytes),
    onDrain: () => connection.drained(),
    onClose: () => connection.lost(),
    isAlive: () => connection.isAlive(),
    finish: () => connection.drain(),
  };
}
