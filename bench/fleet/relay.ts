/** Counts the connections of real clients to one node, and can delay or stall them. */
import { connect, createServer, type Socket } from "node:net";
import { freePort } from "../../test/cluster/harness/ports";

export class Relay implements Disposable {
  readonly port = freePort();
  /** The connections that the node has accepted. */
  accepted = 0;
  #isStalled = false;
  /** The connection of each client, and its counterpart at the node. */
  readonly #sockets = new Map<Socket, Socket>();
  readonly #server = createServer({ noDelay: true }, (client) => this.#forward(client));

  constructor(
    private readonly nodePort: number,
    /** How long the node's first bytes on each connection are held back. */
    private readonly holdMs = 0,
  ) {
    this.#server.listen(this.port, "127.0.0.1");
  }

  #forward(client: Socket): void {
    const node = connect({ host: "127.0.0.1", port: this.nodePort, noDelay: true });
    node.on("connect", () => this.accepted++);
    if (!this.#isStalled) client.pipe(node);
    const timer = setTimeout(() => node.pipe(client), this.holdMs);
    const close = () => {
      clearTimeout(timer);
      this.#sockets.delete(client);
      client.destroy();
      node.destroy();
    };
    this.#sockets.set(client, node);
    for (const socket of [client, node]) socket.on("error", close).on("close", close);
  }

  /** The open connections, and those of the next `ms`, never carry data again. */
  async stall(ms: number): Promise<void> {
    this.#isStalled = true;
    for (const socket of [...this.#sockets].flat()) socket.unpipe();
    await Bun.sleep(ms);
    this.#isStalled = false;
  }

  closeConnections(): void {
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.closeConnections();
  }
}
