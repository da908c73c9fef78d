/**
 * A byte-stream network under the production links. Connections can be refused, delayed, split into
 * chunks, blocked by backpressure, partitioned, and reset at one or both ends. Streams never
 * reorder or duplicate data.
 */
import { PeerLinks } from "../../actors/links/peer-links";
import {
  type ByteStream,
  CONNECTION_REFUSED,
  type StreamHandlers,
  type StreamNetwork as StreamPort,
} from "../../actors/links/stream";
import type { Transport, TransportHandlers } from "../../actors/links/transport";
import type { LinkOptions } from "../../assembly/node-setup";
import type { Hello, Refusal } from "../../model/messages";
import type { Address, NodeId } from "../../model/types";
import type { Seeded } from "../runtime/seeded";
import { SimulatedProcess } from "../runtime/simulated-process";
import { ForeignDialler } from "./foreign-dialler";
import { type Endpoint, NO_NODE, SimulatedNetwork } from "./network";
import type { Wire } from "./stream-connection";
import { StreamConnection, type StreamOwner } from "./stream-connection";

/** Retry interval of an unanswered dial, equal to Linux's TCP_TIMEOUT_INIT. */
const DIAL_AGAIN_MS = 1000;

type Accept = (stream: ByteStream) => StreamHandlers;

/** The network endpoint of one process. */
class Port implements Endpoint, StreamOwner {
  handlers: TransportHandlers | null = null;
  reading: StreamConnection | null = null;
  links: PeerLinks | null = null;
  /** Accepts connections. Null until the process listens. */
  accept: Accept | null = null;
  /** Addresses of its peers. */
  peers: ReadonlyMap<NodeId, Address> = new Map();
  /** The last dial that each peer has accepted. A replaced member has its successor's address. */
  readonly opened = new Map<NodeId, StreamConnection>();

  constructor(
    readonly id: NodeId,
    readonly process: SimulatedProcess,
  ) {}
}

export class StreamNetwork extends SimulatedNetwork<Port> implements Wire {
  readonly #connections = new Set<StreamConnection>();
  /** Machines without power. */
  readonly #poweredOff = new Set<NodeId>();
  /** One random stream per pair of nodes. */
  readonly #randoms = new Map<string, Seeded>();
  #dials = 0;

  isPoweredOff(id: NodeId): boolean {
    return this.#poweredOff.has(id);
  }

  linkOf(from: NodeId, to: NodeId): object | null {
    const port = this.endpoints.get(from);
    const link = port?.links?.links().find(({ peer }) => peer === to);
    const connection = port?.opened.get(to);
    return link?.state === "open" && connection?.isWhole ? connection : null;
  }

  readingOf(id: NodeId): number | null {
    return this.endpoints.get(id)?.reading?.number ?? null;
  }

  /** Returns the peers to which a node has open links, and its number of incoming connections. */
  connectionsOf(id: NodeId): { readonly reached: readonly NodeId[]; readonly accepted: number } {
    const port = this.endpoints.get(id);
    const links = port?.links?.links() ?? [];
    const acceptors = [...this.#connections].map(({ acceptor }) => acceptor);
    const accepted = acceptors.filter((end) => end?.process === port?.process && !end?.isClosed);
    const reached = links.filter(({ state }) => state === "open").map(({ peer }) => peer);
    return { reached, accepted: accepted.length };
  }

  knock(to: NodeId, hello: Hello, onResponse: (refusal: Refusal | null) => void): void {
    const port = new Port(NO_NODE, new SimulatedProcess(() => {}));
    const foreignDialler = new ForeignDialler(hello, onResponse);
    foreignDialler.knock((handlers) => this.#dial(port, this.addressOf(to), handlers));
  }

  /** Resets both ends or only one. In the latter case, the other is half-open until it writes. */
  reset(from: NodeId, to: NodeId): void {
    for (const { acceptor, dialler, random } of this.#dialsOf(from, to)) {
      for (const end of random.pick([[dialler, acceptor], [dialler], [acceptor]])) {
        if (end) this.happenTo(end.process, () => end.fail("connection reset"));
      }
    }
  }

  /** Returns the sockets of a process that creates its own links. */
  streamsOf(id: NodeId, process: SimulatedProcess): StreamPort {
    return this.#portOf(this.#attach(id, process));
  }

  #attach(id: NodeId, process: SimulatedProcess): Port {
    const port = new Port(id, process);
    this.endpoints.set(id, port);
    this.#poweredOff.delete(id);
    return port;
  }

  transportOf(id: NodeId, process: SimulatedProcess, options?: LinkOptions): Transport {
    const port = this.#attach(id, process);
    const links = new PeerLinks({
      listen: this.addressOf(id),
      network: this.#portOf(port),
      clock: this.clock.clockOf(process, () => 0),
      seed: this.options.random.fork(`links-${id}-${this.clock.nowMs}`).word(),
      ...options,
    });
    port.links = links;
    return {
      start: (handlers) => {
        port.handlers = handlers;
        const onHandshake = (hello: Hello) => {
          if (port.reading?.dialler.holder === port) port.opened.set(hello.nodeId, port.reading);
          handlers.onHandshake(hello);
        };
        return links.start({ ...handlers, onHandshake });
      },
      setPeers: (peers) => {
        port.peers = new Map(peers.map((peer) => [peer.id, peer.address]));
        links.setPeers(peers);
      },
      send: (to, message) => this.#send(port, links, { to, message }),
      disconnect: (peer, reason) => links.disconnect(peer, reason),
      redial: (peer) => links.redial(peer),
      inquire: (to, inquiry, done) => links.inquire(to, inquiry, done),
      links: () => links.links(),
      stop: () => links.stop(),
    };
  }

  /** The kernel closes a dead process's sockets, and may or may not flush them. */
  onProcessGone(id: NodeId, how: "killed" | "powerLost"): void {
    if (how === "powerLost") this.#poweredOff.add(id);
    const { process } = this.endpoints.get(id) ?? {};
    if (process === undefined) return;
    for (const connection of this.#connections) {
      const closeMode = connection.random.pick(["reset", "flushed"] as const);
      for (const end of connection.endsOf(process))
        end.leave(how === "killed" ? closeMode : "silent");
    }
  }

  #portOf(port: Port): StreamPort {
    return {
      dial: (address, handlers) => this.#dial(port, address, handlers),
      listen: (address, accept) => {
        port.accept = accept;
        return {
          address,
          stop: () => {
            port.accept = null;
          },
        };
      },
    };
  }

  #send(port: Port, links: PeerLinks, { to, message }: { to: NodeId; message: Uint8Array }) {
    if (port.process.isOver || !links.send(to, message)) return false;
    // The message is buffered until the end of this turn, so a crash here loses it.
    const connection = port.opened.get(to)?.number ?? null;
    this.options.onSend({ from: port.id, to, message, connection });
    return true;
  }

  #dial(port: Port, address: Address, handlers: StreamHandlers): ByteStream {
    for (const old of this.#connections) if (old.isOver) this.#connections.delete(old);
    const to = this.nodeAt(address);
    const random = this.#randomOf(port.id, to);
    const connection = new StreamConnection(++this.#dials, port, address, random);
    connection.dialler.handlers = handlers;
    this.#connections.add(connection);
    // Nothing responds at a former address, so the dial times out.
    if (!this.hasStaleAddress(port.id, to))
      this.#reachIn(this.#delayMs(connection, to), connection);
    return connection.dialler;
  }

  #reachIn(ms: number, connection: StreamConnection): void {
    this.clock.schedule(ms, () => this.#reach(connection));
  }

  #reach(connection: StreamConnection): void {
    const { address, dialler, random } = connection;
    if (dialler.isClosed) return;
    const to = this.nodeAt(address);
    const isLost = random.chance(this.faults.dropProbability);
    const isCut = this.isCut(dialler.id, to) || this.isCut(to, dialler.id);
    if (isLost || isCut || this.isPoweredOff(to)) {
      this.#reachIn(DIAL_AGAIN_MS, connection);
      return;
    }
    const port = this.endpoints.get(to);
    const isListening = port?.accept && !port.process.isOver;
    if (isListening) this.#accept(connection, port);
    const notify = () => (isListening ? dialler.open() : dialler.fail(CONNECTION_REFUSED));
    const backMs = this.#delayMs(connection, to);
    this.clock.schedule(backMs, () => this.happenTo(dialler.process, notify));
  }

  /** The kernel accepts connections even for a paused process. */
  #accept(connection: StreamConnection, port: Port): void {
    const acceptor = connection.reach(port, this);
    this.happenTo(port.process, () => {
      // Closing a listener resets the connections that it has not accepted yet.
      if (!port.accept) return acceptor.terminate();
      if (acceptor.isClosed) return;
      acceptor.handlers = port.accept(acceptor);
      acceptor.isAccepted = true;
    });
  }

  #delayMs({ dialler, random }: StreamConnection, to: NodeId): number {
    const latencyMs = this.speedOf(dialler.id, to)?.latencyMs ?? 0;
    const delayMs = latencyMs + random.exponential(this.faults.delayMsMean);
    return Math.max(delayMs, this.clogMs(dialler.id, to));
  }

  /** Returns the unfinished connections that a node has dialled to a peer: links and inquiries. */
  #dialsOf(from: NodeId, to: NodeId): readonly StreamConnection[] {
    const port = this.endpoints.get(from);
    return [...this.#connections].filter(
      ({ address, dialler, isOver }) =>
        !isOver && dialler.holder === port && address === port.peers.get(to),
    );
  }

  #randomOf(from: NodeId, to: NodeId): Seeded {
    const label = `${from}-${to}`;
    return this.#randoms.getOrInsertComputed(label, () => this.options.random.fork(label));
  }
}
