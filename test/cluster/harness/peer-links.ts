/** Relays the links between nodes on Linux, to cut one off from its peers but not from clients. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { pause } from "./deadline";
import { freePort } from "./ports";

interface Link {
  readonly sockets: readonly Socket[];
  /** The local ports at the node that dialed and at the node that listens. */
  readonly ports: readonly number[];
  isCut: boolean;
}

export class PeerLinks implements Disposable {
  readonly #servers = new DisposableStack();
  readonly #links = new Set<Link>();
  #isCutting = false;

  /** Relays the port that peers dial. Returns the port on which the node must listen. */
  add(port: number): number {
    const listenPort = freePort();
    const server = createServer({ noDelay: true }, (near) => this.#forward(near, listenPort));
    server.listen(port, "127.0.0.1");
    this.#servers.defer(() => void server.close());
    return listenPort;
  }

  /** Drops all traffic between a node and its peers for `ms`. */
  async cut({ pid }: { readonly pid: number }, ms: number): Promise<void> {
    // TLS hides which node has dialed, so the owner of the port identifies it.
    const owned = localPortsOf(pid);
    for (const link of this.#links) link.isCut = link.ports.some((port) => owned.includes(port));
    this.#isCutting = true;
    await pause(ms);
    this.#isCutting = false;
    for (const link of this.#links) if (link.isCut) this.#close(link);
  }

  #forward(near: Socket, listenPort: number): void {
    const far = connect({ host: "127.0.0.1", port: listenPort, noDelay: true });
    const ports = [near.remotePort ?? 0, listenPort];
    // The other nodes keep their connections, so only cut links are dialed again.
    const link = { sockets: [near, far], ports, isCut: this.#isCutting };
    this.#links.add(link);
    near.on("data", (data) => link.isCut || far.write(data));
    far.on("data", (data) => link.isCut || near.write(data));
    const close = () => link.isCut || this.#close(link);
    for (const socket of link.sockets) socket.on("error", close).on("close", close);
  }

  #close(link: Link): void {
    this.#links.delete(link);
    for (const socket of link.sockets) socket.destroy();
  }

  [Symbol.dispose](): void {
    this.#servers.dispose();
    for (const link of this.#links) this.#close(link);
  }
}

function localPortsOf(pid: number): number[] {
  const files = readdirSync(`/proc/${pid}/fd`).map((descriptor) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${descriptor}`);
    } catch {
      return "closed meanwhile";
    }
  });
  return readFileSync(`/proc/${pid}/net/tcp`, "utf8")
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((columns) => files.includes(`socket:[${columns[9]}]`))
    .map(([, local = ""]) => Number.parseInt(local.slice(-4), 16));
}
