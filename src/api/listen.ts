/** Opens the port that the API is served on, and closes it again. */

import { formatAddress, type HostAndPort } from "../base/addresses";
import type { Credentials, Visitor } from "../base/certificates";
import { StartupError, unauthenticated } from "../model/errors";
import { BODY_BYTES_MAX, IDLE_TIMEOUT_SECONDS } from "../model/limits";
import type { Address } from "../model/types";
import { RELAY_HOST, waitAtMost } from "../net/sockets";
import type { Api } from "./app";
import { isOpen } from "./http/callers";
import { problemOf } from "./http/problem";

type Server = Bun.Server<undefined>;

export interface ApiServer {
  /** Where it listens, with the port that the system chose if none was asked for. */
  readonly address: Address;
  /** Bun's own server object. */
  readonly server: Server;
  /** Who sends a request, as the connection shows; null where it says nothing of that. */
  visitorOf(request: Request): Visitor | null;
  /** Lets requests under way finish for at most `graceMs`, then closes every connection. */
  stop(graceMs: number): Promise<void>;
}

/** Takes the connections of clients in place of the server, which listens on 127.0.0.1 then. */
export interface Door {
  readonly port: number;
  visitorAt(source: Bun.SocketAddress | null): Visitor | undefined;
  stop(): void;
  /** Resolves when no response is still passing through it. */
  whenIdle(): Promise<void>;
}

/** How long clients may take to leave a server with an old certificate. **Units**: ms. */
const RETIREMENT_MS = 3_000;

/** How the port is secured. */
export interface ApiSecurity {
  readonly certificate: {
    readonly credentials: Credentials;
    /** Calls `listener` whenever it was renewed. */
    onRenewed(listener: () => void): void;
  };
  /** Opens a door to the server at `serverPort`; null where the server takes clients itself. */
  readonly openDoor: ((serverPort: number) => Door) | null;
}

/** Serves `api` at `at`; port 0 or null lets the system choose. **Errors**: `StartupError`. */
export function listenApi(
  api: Api,
  at: HostAndPort,
  security: ApiSecurity | null = null,
): ApiServer {
  if (security === null) return served(api, at, { server: bind(at, () => serve(api, at)) });
  const { certificate, openDoor } = security;
  if (openDoor !== null) {
    const asksClients = certificate.credentials.ca !== undefined;
    return listenBehindDoor(api, at, { asksClients, openDoor });
  }
  // Of servers that share a port no one notices another program: the first look is for it alone.
  const probe = bind(at, () => serve(api, at));
  const place = { ...at, port: probe.port ?? 0 };
  void probe.stop(true);
  const serveSecurely = () => serve(api, place, { reusePort: true, tls: certificate.credentials });
  const current = { server: bind(place, serveSecurely) };
  certificate.onRenewed(() => {
    const { server } = current;
    current.server = serveSecurely();
    api.server = current.server;
    retire(server, api);
  });
  return served(api, at, current);
}

/**
 * Closes a server's connections, each behind its next answer, so that clients connect to the new
 * one on the same port. The rest is closed after `RETIREMENT_MS`.
 */
function retire(server: Server, api: Api): void {
  server.reload({
    async fetch(request) {
      const response = await api.fetch(request);
      response.headers.set("connection", "close");
      return response;
    },
  });
  setTimeout(() => void server.stop(), RETIREMENT_MS).unref();
}

function listenBehindDoor(
  api: Api,
  at: HostAndPort,
  {
    asksClients,
    openDoor,
  }: {
    /** Whether clients must show certificates; else everybody is admitted alike. */
    readonly asksClients: boolean;
    readonly openDoor: (serverPort: number) => Door;
  },
): ApiServer {
  /** Kept, because asking for a request's port takes a tenth of a small request's time. */
  const visitors = new WeakMap<Request, Visitor>();
  const visitorOf = (request: Request): Visitor => {
    const known = visitors.get(request);
    if (known !== undefined) return known;
    const visitor = door.visitorAt(server.requestIP(request)) ?? {
      name: null,
      flaw: "this port is for the node itself",
    };
    visitors.set(request, visitor);
    return visitor;
  };
  const admitted = (request: Request) => {
    const { flaw } = visitorOf(request);
    const isAdmitted = flaw === null || isOpen(request);
    return isAdmitted ? api.fetch(request) : refusal(flaw, request.method);
  };
  const server = serve(api, { host: RELAY_HOST, port: 0 }, asksClients ? { fetch: admitted } : {});
  const door = bind(at, () => openDoor(server.port ?? 0));
  return { ...served(api, at, { server, door }), visitorOf };
}

/** The answer to a client whose certificate is not accepted. */
function refusal(flaw: string, method: string): Response {
  const error = unauthenticated(`this client is not admitted: ${flaw}`);
  const { body, headers, status } = problemOf(error, method);
  return new Response(body, {
    status,
    headers: { ...headers, "content-type": "application/problem+json" },
  });
}

function served(
  api: Api,
  { host }: HostAndPort,
  current: { server: Server; readonly door?: Door },
): ApiServer {
  const { door } = current;
  api.server = current.server;
  return {
    address: formatAddress(host, (door ?? current.server).port ?? 0),
    get server() {
      return current.server;
    },
    visitorOf: () => null,
    async stop(graceMs) {
      door?.stop();
      const stopped = current.server.stop();
      // A response that the server has sent may still be on its way through the door.
      await waitAtMost(Promise.all([stopped, door?.whenIdle()]), graceMs);
      await current.server.stop(true);
    },
  };
}

/** What differs between servers. */
interface Special {
  readonly fetch?: (request: Request) => Response | Promise<Response>;
  readonly reusePort?: true;
  readonly tls?: Credentials;
}

const serve = (api: Api, { host, port }: HostAndPort, special: Special = {}): Server =>
  Bun.serve({
    hostname: host,
    port: port ?? 0,
    // Elysia's own `listen` would let other processes share the port.
    fetch: api.fetch,
    reusePort: false,
    ...special,
    development: false,
    maxRequestBodySize: BODY_BYTES_MAX,
    idleTimeout: IDLE_TIMEOUT_SECONDS,
  });

/** **Errors**: `StartupError` where `listen` fails. */
function bind<Listener>({ host, port }: HostAndPort, listen: () => Listener): Listener {
  try {
    return listen();
  } catch (error) {
    const address = formatAddress(host, port ?? 0);
    const code = error instanceof Error && "code" in error ? error.code : undefined;
    if (code === "EADDRINUSE") {
      throw new StartupError(
        "port_in_use",
        `the API address ${address} is in use; stop what listens there or choose another --api`,
      );
    }
    const why = error instanceof Error ? error.message : String(error);
    throw new StartupError(
      "bad_flag",
      `cannot listen on --api ${address} (${why}); choose another`,
    );
  }
}
