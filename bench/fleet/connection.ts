/** A loopback connection for small messages, which can be written before it is open. */
import type { Socket, TLSOptions } from "bun";

export class Connection {
  /** How many TCP connections servers have accepted from this process. */
  static accepted = 0;
  /** Whether the connection has been established, including its TLS handshake. */
  isOpen = false;
  isClosed = false;
  onOpen: () => void = () => {};
  onData: (bytes: Buffer) => void = () => {};
  onClose: () => void = () => {};
  #socket: Socket | null = null;
  readonly #unsent: (string | Uint8Array)[] = [];

  constructor(
    readonly port: number,
    tls?: TLSOptions,
  ) {
    const close = () => this.close();
    const handshake = (socket: Socket, hasSucceeded: boolean) => {
      if (this.isClosed || !hasSucceeded) return close();
      this.isOpen = true;
      for (const message of this.#unsent.splice(0)) socket.write(message);
      this.onOpen();
    };
    const open = (socket: Socket) => {
      Connection.accepted++;
      if (this.isClosed) return socket.terminate();
      socket.setNoDelay(true);
      this.#socket = socket;
      if (tls === undefined) handshake(socket, true);
    };
    Bun.connect({
      hostname: "127.0.0.1",
      port,
      ...(tls && { tls }),
      socket: { open, handshake, close, error: close, data: (_, bytes) => this.onData(bytes) },
    }).catch(close);
  }

  get isAccepted(): boolean {
    return this.#socket !== null;
  }

  write(message: string | Uint8Array): void {
    if (this.isOpen) this.#socket?.write(message);
    else this.#unsent.push(message);
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#socket?.terminate();
    queueMicrotask(() => this.onClose());
  }
}
