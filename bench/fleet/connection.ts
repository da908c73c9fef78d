/** A loopback TCP connection for small messages, which can be written before it is open. */
import type { Socket } from "bun";

export class Connection {
  isClosed = false;
  onData: (bytes: Buffer) => void = () => {};
  onClose: () => void = () => {};
  #socket: Socket | null = null;
  readonly #unsent: (string | Uint8Array)[] = [];

  constructor(readonly port: number) {
    const close = () => this.close();
    const open = (socket: Socket) => {
      if (this.isClosed) return socket.terminate();
      socket.setNoDelay(true);
      this.#socket = socket;
      for (const message of this.#unsent.splice(0)) socket.write(message);
    };
    Bun.connect({
      hostname: "127.0.0.1",
      port,
      socket: { open, close, error: close, data: (_, bytes) => this.onData(bytes) },
    }).catch(close);
  }

  write(message: string | Uint8Array): void {
    if (this.#socket === null) this.#unsent.push(message);
    else this.#socket.write(message);
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#socket?.terminate();
    queueMicrotask(() => this.onClose());
  }
}
