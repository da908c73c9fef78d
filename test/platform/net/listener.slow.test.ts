/** The slow cases of `listener.test.ts`. */

import { afterEach, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { credentialsOf, theirs } from "../../support/certificates";
import { requires } from "../../support/requirements";
import { until } from "../../support/until";
import { HOST, open, stopListeners } from "./listener-setup";

afterEach(stopListeners);

const http2 = () => ({ onData() {}, onDrain() {}, onClose() {} });

/** The values of the columns `st` and `tr` in `/proc/net/tcp`. */
const ESTABLISHED = 1;
const ZERO_WINDOW_TIMER = 4;

/**
 * The bytes that the kernel queues in the listener's sockets, including those of its relay.
 * Null until each sender's window is closed, because a send queue also counts bytes in flight.
 */
function queuedBytesOnceBlocked(port: number, serverPort: number): number | null {
  const lines = readFileSync("/proc/net/tcp", "utf8").trim().split("\n").slice(1);
  const sockets = lines.flatMap((line) => {
    const [, , local, , remote, state, unsent, unread, timer] = line
      .trim()
      .split(/[\s:]+/)
      .map((field) => Number.parseInt(field, 16));
    return state === ESTABLISHED ? [{ local, remote, timer, bytes: unsent + unread }] : [];
  });
  const blockedOn = (from) =>
    sockets.find(({ local, timer }) => local === from && timer === ZERO_WINDOW_TIMER);
  const own = [blockedOn(port)];
  if (port !== serverPort) {
    const server = blockedOn(serverPort);
    const relay = sockets.find(
      (each) => each.local === server?.remote && each.remote === serverPort,
    );
    own.push(server, relay);
  }
  return own.includes(undefined) ? null : own.reduce((sum, { bytes }) => sum + bytes, 0);
}

describe.each([
  ["Bun's server on the port", {}],
  ["a relay", { acceptsPlain: true }],
  ["a relay beside HTTP/2", { http2 }],
])("a listener with %s", (_, options) => {
  test.if(requires(process.platform === "linux", "not Linux"))(
    "queues little for a client that stops reading, also after a renewal",
    async () => {
      const body = new Uint8Array(64 * 1024 * 1024);
      const { listener, port, renew } = open({ ...options, fetch: () => new Response(body) });
      const renewed = credentialsOf({ hosts: [HOST], authority: theirs });
      renew({ cert: renewed.cert, key: renewed.key });
      const connectToRenewed = async () => {
        const socket = connectTls({ host: HOST, port, ca: theirs.certificate });
        await once(socket, "secureConnect");
        return socket.on("error", () => {});
      };
      const socket = await until(connectToRenewed, { retriesErrors: true });
      // The kernel enlarges the buffers of a connection that is read quickly.
      let received = 0;
      socket.on("data", ({ length }) => {
        received += length;
        if (received > body.length / 4) socket.pause();
      });
      socket.write("GET / HTTP/1.1\r\nHost: test\r\n\r\n");
      const queued = await until(
        () => socket.isPaused() && queuedBytesOnceBlocked(port, listener.server.port),
        { intervalMs: 50 },
      );
      socket.destroy();
      expect(queued).toBeLessThan(512 * 1024);
    },
  );
});

describe.each([
  ["a relay", { acceptsPlain: true }],
  ["a relay beside HTTP/2", { acceptsPlain: true, http2 }],
])("stopping %s", (_, options) => {
  test("waits for a response in transit, but not for idle clients", async () => {
    const body = new Uint8Array(12_000_000);
    const fetch = ({ url }) => new Response(url.endsWith("/large") ? body : "");
    const { listener, port } = open({ ...options, fetch });
    const request = (path) => {
      const socket = connect(port, HOST);
      socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
      return socket;
    };
    await once(request("/idle"), "data");
    const slow = request("/large");
    const closed = once(slow, "close");
    let received = 0;
    slow.on("data", (bytes) => {
      received += bytes.length;
      slow.pause();
      setTimeout(() => slow.resume(), bytes.length / 30_000);
    });
    await once(slow, "data");
    await listener.stop(600_000);
    await closed;
    expect(received).toBeGreaterThan(body.length);
  });
});
