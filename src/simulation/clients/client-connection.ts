/** One TCP connection between a simulated client and a node. It carries one request or stream. */
import type { SimulatedCluster } from "../cluster/cluster";
import type { SimulatedNode } from "../node/node";
import type { SimulatedProcess } from "../runtime/simulated-process";

/** Retry interval of a blocked direction. */
const RETRANSMIT_MS = 200;

export type Direction = "toNode" | "toClient";

/** The client, the node and the network path between them. */
export interface Route {
  readonly cluster: SimulatedCluster;
  readonly clientProcess: SimulatedProcess;
  readonly node: SimulatedNode;
  delayMs(): number;
  isBlocked(direction: Direction): boolean;
  /** False makes the node's port refuse and reset connections. */
  isListening(): boolean;
  /** Called when data is sent or delivered, in either direction. */
  onTraffic(): void;
  /** Called when neither side uses the connection any more. */
  onGone(connection: ClientConnection): void;
}

/** An error with the `code` that Node gives to a failed socket. */
export const socketError = (code: "ECONNREFUSED" | "ECONNRESET"): Error =>
  Object.assign(new Error(code), { code });

/**
 * Each direction delivers in order, and holds its data while it is blocked or the receiver is
 * paused. A side whose machine loses power sends nothing, so the other side stays half-open.
 */
export class ClientConnection {
  readonly #route: Route;
  readonly #queues: Record<Direction, (() => void)[]> = { toNode: [], toClient: [] };
  readonly #clientGone = new AbortController();
  readonly #onBroken: (error: Error) => void;
  /** The process that accepted the connection. */
  #nodeProcess: SimulatedProcess | null = null;
  #isClosed = false;
  #isClientSilent = false;

  /** `onAccepted` runs on the node and `onBroken` on the client. */
  constructor(route: Route, onAccepted: () => void, onBroken: (error: Error) => void) {
    this.#route = route;
    this.#onBroken = onBroken;
    this.toNode(onAccepted);
  }

  get node(): SimulatedNode {
    return this.#route.node;
  }

  /** Aborts when the client's close reaches the node. */
  get signal(): AbortSignal {
    return this.#clientGone.signal;
  }

  /** Whether the process that accepted the connection is gone. */
  get isStale(): boolean {
    return this.#nodeProcess?.isOver === true;
  }

  toNode(deliver: () => void): void {
    if (!this.#isClosed) this.#send("toNode", deliver);
  }

  toClient(deliver: () => void): void {
    if (this.#isClosed || this.isStale) return;
    if (this.#route.isListening()) this.#send("toClient", deliver);
    else this.reset();
  }

  /** Closes the client's side. Data already sent still arrives if the connection was accepted. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#route.onGone(this);
    this.#queues.toClient.length = 0;
    if (this.#nodeProcess === null) this.#queues.toNode.length = 0;
    else this.#send("toNode", () => this.#clientGone.abort());
  }

  /** Both sides see a reset. */
  reset(): void {
    if (this.#isClientSilent) this.#deliver(this.#nodeProcess, () => this.#clientGone.abort());
    else this.#break("ECONNRESET");
  }

  /** The client's machine has lost power. */
  abandon(): void {
    this.#isClientSilent = true;
    this.#queues.toNode.length = 0;
  }

  /** Closes the node's side immediately, without an event. Used only for teardown. */
  discard(): void {
    this.#clientGone.abort();
  }

  #break(code: "ECONNREFUSED" | "ECONNRESET"): void {
    if (this.#isClosed) return;
    // The node must not accept a connection that the client has seen fail.
    this.#queues.toNode.length = 0;
    this.#send("toClient", () => {
      if (this.#isClosed) return;
      this.close();
      this.#onBroken(socketError(code));
    });
  }

  #send(direction: Direction, deliver: () => void): void {
    this.#route.onTraffic();
    if (this.#queues[direction].push(deliver) > 1) return;
    this.#route.cluster.clock.schedule(this.#route.delayMs(), () => this.#arrive(direction));
  }

  #arrive(direction: Direction): void {
    const { clientProcess, cluster, node } = this.#route;
    const queue = this.#queues[direction];
    if (queue.length === 0) return;
    const isNodeOff = direction === "toNode" && node.end?.kind === "powerLost";
    if (this.#route.isBlocked(direction) || isNodeOff) {
      cluster.clock.schedule(RETRANSMIT_MS, () => this.#arrive(direction));
      return;
    }
    this.#route.onTraffic();
    const flush = () => {
      for (const deliver of queue.splice(0)) deliver();
    };
    if (direction === "toClient") this.#deliver(clientProcess, flush);
    else if (this.isStale) this.#break("ECONNRESET");
    else if (this.#nodeProcess === null && (node.running === null || !this.#route.isListening())) {
      this.#break("ECONNREFUSED");
    } else {
      this.#nodeProcess = node.process;
      this.#deliver(node.process, flush);
    }
  }

  #deliver(process: SimulatedProcess | null, work: () => void): void {
    if (process !== null) this.#route.cluster.network.happenTo(process, work);
  }
}
