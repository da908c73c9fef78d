/**
 * A message-level network with one directed link per pair of nodes. It delays, drops, duplicates
 * and reorders encoded messages. Links perform a handshake when they open, and detect a partition
 * only by timeout. It replaces the production links in order to inject faults that TCP would hide.
 */
import type { LinkStatus, Peer, Transport } from "../../actors/links/transport";
import { assert } from "../../base/assert";
import type { Hello, Refusal } from "../../model/messages";
import type { NodeId } from "../../model/types";
import type { SimulatedProcess } from "../runtime/simulated-process";
import { type Endpoint, RESET_DELAY_MS, SimulatedNetwork } from "./network";

/** Time to open a link, and the retry interval. */
const OPEN_DELAY_MS = 2;
const RETRY_DELAY_MS = 100;
/** Resolution of the virtual clock. */
const TICK_MS = 0.001;

/** The network endpoint of one process. */
interface Port extends Endpoint {
  /** Peers to dial. A peer keeps its object identity until its address changes. */
  readonly peers: Map<NodeId, Peer>;
  /** Outgoing links that this node considers open. */
  readonly open: Map<NodeId, Link>;
}

interface Link {
  readonly from: Port;
  readonly peer: Peer;
  readonly to: Port;
  /** The handshake sent when the link opened. */
  readonly hello: Hello;
  /** When the last message is delivered. */
  lastDueMs: number;
}

export class MessageNetwork extends SimulatedNetwork<Port> {
  /** Silently drops all traffic in the direction `from → to`. */
  override cut(from: NodeId, to: NodeId): void {
    super.cut(from, to);
    const link = this.endpoints.get(from)?.open.get(to);
    if (link) this.#breakLater(link, "heartbeat timeout");
    // The reverse link fails too, because the replies to its pings are lost.
    const back = this.endpoints.get(to)?.open.get(from);
    if (back) this.#breakLater(back, "heartbeat timeout");
  }

  knock(to: NodeId, hello: Hello, onResponse: (refusal: Refusal | null) => void): void {
    const handlers = this.handlersOf(to);
    if (handlers) onResponse(handlers.validateHello(hello));
  }

  /** Resets a link. Both ends are notified, and the sender reconnects. */
  reset(from: NodeId, to: NodeId): void {
    const link = this.endpoints.get(from)?.open.get(to);
    if (link) this.#break(link, "connection reset");
  }

  linkOf(from: NodeId, to: NodeId): object | null {
    const link = this.endpoints.get(from)?.open.get(to);
    return link && !link.to.process.isOver ? link : null;
  }

  readingOf(): null {
    return null;
  }

  transportOf(id: NodeId, process: SimulatedProcess): Transport {
    const endpoint: Port = { id, process, peers: new Map(), handlers: null, open: new Map() };
    this.endpoints.set(id, endpoint);
    return {
      start: (handlers) => {
        endpoint.handlers = handlers;
        return Promise.resolve();
      },
      setPeers: (peers) => this.#setPeers(endpoint, peers),
      send: (to, message) => this.#send(endpoint, to, message),
      disconnect: (peer, reason) => {
        const link = this.endpoints.get(peer)?.open.get(id);
        if (link) this.#schedule(link, RESET_DELAY_MS, reason);
      },
      redial: (to) => {
        const peer = endpoint.peers.get(to);
        if (peer) this.clock.schedule(OPEN_DELAY_MS, () => this.#connect(endpoint, peer), process);
      },
      links: () =>
        [...endpoint.peers.values()].map((peer) => ({
          ...linkStatus(endpoint, peer),
          hasInbound: this.#hasInbound(id, peer.id),
        })),
      stop: () => Promise.resolve(),
    };
  }

  onProcessGone(id: NodeId, how: "killed" | "powerLost"): void {
    for (const endpoint of this.endpoints.values()) {
      const link = endpoint.open.get(id);
      if (!link) continue;
      if (how === "killed" && !this.isCut(id, endpoint.id)) {
        this.#schedule(link, RESET_DELAY_MS, "connection reset");
      } else this.#breakLater(link, "heartbeat timeout");
    }
  }

  #hasInbound(id: NodeId, peer: NodeId): boolean {
    const from = this.endpoints.get(peer);
    return from !== undefined && !from.process.isOver && from.open.has(id);
  }

  /** Notifies handlers last, as the production links do, because they may call back in. */
  #setPeers(from: Port, peers: readonly Peer[]): void {
    assert(from.handlers !== null, "a transport dials only once it has started");
    const addresses = new Map(peers.map(({ id, address }) => [id, address]));
    const ended: Link[] = [];
    for (const { id, address } of [...from.peers.values()]) {
      if (addresses.get(id) === address) continue;
      const link = from.open.get(id);
      if (link) ended.push(link);
      from.open.delete(id);
      from.peers.delete(id);
    }
    for (const [id, address] of addresses) {
      if (from.peers.has(id)) continue;
      const peer = { id, address };
      from.peers.set(id, peer);
      this.#dial(from, peer, OPEN_DELAY_MS);
    }
    for (const link of ended)
      this.#notifyClosed(link, "the peer was removed or its address changed");
  }

  #dial(from: Port, peer: Peer, delayMs: number): void {
    const attempt = () => {
      if (!this.#connect(from, peer)) this.#dial(from, peer, RETRY_DELAY_MS);
    };
    this.clock.schedule(delayMs, attempt, from.process);
  }

  /**
   * Performs the handshake, which needs both directions and both nodes running. Returns false if
   * another attempt is needed.
   */
  #connect(from: Port, peer: Peer): boolean {
    if (from.peers.get(peer.id) !== peer || from.open.has(peer.id)) return true;
    const isFound =
      this.nodeAt(peer.address) === peer.id && !this.hasStaleAddress(from.id, peer.id);
    const to = isFound ? this.endpoints.get(peer.id) : undefined;
    if (to !== undefined && this.#isHealthy(from, to)) return this.#handshake(from, to, peer);
    if (this.linkOf(peer.id, from.id) === null || to?.process.isOver) {
      from.handlers?.onUnreachable?.(peer.id);
    }
    return false;
  }

  #isHealthy(from: Port, to: Port): boolean {
    return to.process.isRunning && !this.isCut(from.id, to.id) && !this.isCut(to.id, from.id);
  }

  #handshake(from: Port, to: Port, peer: Peer): boolean {
    if (from.handlers === null || to.handlers === null) return false;
    const { handlers } = to;
    const hello = from.handlers.hello();
    const refusal = handlers.validateHello(hello);
    if (refusal !== null) {
      from.handlers.onRefused(to.id, refusal);
      return false;
    }
    const answer = handlers.hello();
    if (from.handlers.validateHello(answer) !== null) return false;
    from.open.set(to.id, { from, peer, to, hello, lastDueMs: 0 });
    to.process.run(() => handlers.onHandshake(hello));
    from.handlers.onHandshake(answer);
    return true;
  }

  #send(from: Port, to: NodeId, message: Uint8Array): boolean {
    const link = from.open.get(to);
    if (!link || from.process.isOver) return false;
    const { clock, random, isRepeatable, onSend } = this.options;
    const { delayMsMean, dropProbability, keepsOrder, repeatDelayMsMax, repeatProbability } =
      this.faults;
    onSend({ from: from.id, to, message, connection: null });
    const copy = message.slice();
    if (!random.chance(dropProbability)) {
      const arrive = () => this.#arrive(link, copy);
      const delayMs = (this.faults.latencyMs ?? 0) + random.exponential(delayMsMean);
      const dueMs = Math.max(link.lastDueMs + TICK_MS, clock.nowMs + delayMs);
      link.lastDueMs = dueMs;
      this.#carry(link, keepsOrder ? dueMs - clock.nowMs : delayMs, arrive);
    }
    if (repeatProbability > 0 && random.chance(repeatProbability) && isRepeatable(copy)) {
      const arrive = () => this.#deliver(link.hello, to, copy);
      this.#carry(link, random.next() * repeatDelayMsMax, arrive);
    }
    return true;
  }

  #carry({ from, to }: Link, delayMs: number, arrive: () => void): void {
    this.clock.schedule(Math.max(delayMs, this.clogMs(from.id, to.id)), arrive);
  }

  /** A connection belongs to one process. A restarted node resets it. */
  #arrive(link: Link, message: Uint8Array): void {
    const { from, hello, to } = link;
    if (!to.process.isOver) this.#deliver(hello, to.id, message);
    else if (this.endpoints.get(to.id)?.process.isRunning && !this.isCut(from.id, to.id)) {
      this.#schedule(link, RESET_DELAY_MS, "connection reset");
    }
  }

  /** A duplicate reaches the node's current process, even after a restart. */
  #deliver(hello: Hello, to: NodeId, message: Uint8Array): void {
    const endpoint = this.endpoints.get(to);
    if (!endpoint || endpoint.process.isOver || this.isCut(hello.nodeId, to)) return;
    const { handlers, process } = endpoint;
    if (!handlers) return;
    this.happenTo(process, () => handlers.onMessage(hello, message));
  }

  #breakLater(link: Link, reason: string): void {
    this.#schedule(link, this.options.random.next() * this.faults.silenceMsMax, reason);
  }

  #schedule(link: Link, delayMs: number, reason: string): void {
    this.clock.schedule(delayMs, () => this.#break(link, reason), link.from.process);
  }

  /** Closes the link and notifies both ends, unless the sender has already replaced it. */
  #break(link: Link, reason: string): void {
    const { from, peer, to } = link;
    if (from.process.isOver || from.open.get(to.id) !== link) return;
    // A link that recovers before the timeout stays open.
    if (this.#isHealthy(from, to) && reason === "heartbeat timeout") return;
    from.open.delete(to.id);
    this.#notifyClosed(link, reason);
    this.#dial(from, peer, RETRY_DELAY_MS);
  }

  #notifyClosed({ from, to }: Link, reason: string): void {
    from.process.run(() => from.handlers?.onLost(to.id, reason));
    this.clock.schedule(0, () => to.handlers?.onInboundClosed?.(from.id), to.process);
  }
}

const linkStatus = ({ open }: Port, { address, id }: Peer): Omit<LinkStatus, "hasInbound"> => ({
  peer: id,
  address,
  state: open.has(id) ? "open" : "connecting",
  reason: null,
  apiAddress: null,
  aliveMs: null,
  refusal: null,
});
