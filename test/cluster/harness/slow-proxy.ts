/** A loopback proxy that adds latency and limits bandwidth. It loses and reorders nothing. */
import { connect, createServer, type Socket } from "node:net";
import { pause } from "./deadline";

export interface LinkSpeed {
  readonly roundTripMs?: number;
  /** The bandwidth of each connection in each direction. */
  readonly megabitsPerSecond?: number;
}

const PACKET_BYTES = 4096;
/** The proxy stops reading while it holds this much, like a full TCP window. */
const WINDOW_BYTES = 2 ** 20;

/**
 * Forwards connections from one port to another at the current speed, until it is disposed.
 * `speedOf` receives the first bytes of the connection, which identify the node that dialed.
 */
export function slowProxy(
  fromPort: number,
  toPort: number,
  speedOf: (hello: string) => LinkSpeed,
): Disposable {
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port: toPort, allowHalfOpen: true });
    for (const socket of [near, far]) {
      sockets.add(socket.setNoDelay(true).on("close", () => sockets.delete(socket)));
    }
    let hello = "";
    near.once("data", (data: Buffer) => {
      hello = data.toString("latin1");
    });
    const speed = () => speedOf(hello);
    // TCP's handshake takes one round trip before the first byte leaves.
    forward(near, far, speed, speed().roundTripMs ?? 0);
    forward(far, near, speed, 0);
  }).listen(fromPort, "127.0.0.1");
  return {
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

function forward(source: Socket, sink: Socket, speed: () => LinkSpeed, setupMs: number): void {
  let idleAtMs = performance.now() + setupMs;
  let heldBytes = 0;
  let queue = Promise.resolve();
  const transmit = (bytes: number, deliver: () => void) => {
    const { megabitsPerSecond = Number.POSITIVE_INFINITY, roundTripMs = 0 } = speed();
    idleAtMs = Math.max(idleAtMs, performance.now()) + bytes / (megabitsPerSecond * 125);
    const dueMs = idleAtMs + roundTripMs / 2;
    heldBytes += bytes;
    if (heldBytes > WINDOW_BYTES) source.pause();
    queue = queue.then(async () => {
      const waitMs = dueMs - performance.now();
      if (waitMs > 1 && sink.writable) await pause(waitMs);
      if (sink.writable) deliver();
      heldBytes -= bytes;
      if (heldBytes <= WINDOW_BYTES) source.resume();
    });
  };
  source.on("data", (data: Buffer) => {
    for (let at = 0; at < data.length; at += PACKET_BYTES) {
      const packet = data.subarray(at, at + PACKET_BYTES);
      transmit(packet.length, () => sink.write(packet));
    }
  });
  source.on("end", () => transmit(0, () => sink.end()));
  // A reset does not wait for queued data.
  source.on("error", () => setTimeout(() => sink.destroy(), (speed().roundTripMs ?? 0) / 2));
}
