import { afterEach, describe, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { connect as connectTls } from "node:tls";
import { connectionsMax } from "../../../src/platform/net/listener";
import { CONNECTING_BYTES_MAX, Relay } from "../../../src/platform/net/relay";
import { credentialsOf, ours, theirs } from "../../support/certificates";
import { recordClientHello } from "../../support/client-hello";
import { until } from "../../support/until";
import { cert, HOST, key, open, stopListeners } from "./listener-setup";

const ca = ours.certificate;

afterEach(stopListeners);

const get = (url, tls = {}) => fetch(url, { tls, keepalive: false }).then((reply) => reply.text());
const http2 = () => ({ onData() {}, onDrain() {}, onClose() {} });

test("a port that verifies client certificates holds a third of the connections", () => {
  const holds = (credentials) =>
    connectionsMax({ certificate: { credentials }, acceptsPlain: false });
  expect(holds({ cert, key })).toBe(connectionsMax(null));
  expect(holds({ cert, key, ca })).toBe(Math.floor(connectionsMax(null) / 3));
});

describe.each([
  ["Bun's server on the port", {}],
  ["a relay", { acceptsPlain: true }],
  ["a relay beside HTTP/2", { http2 }],
])("a listener with %s", (_, options) => {
  test("refuses an address that is in use", () => {
    const { port } = open(options);
    const advice = "stop the process that uses it or choose another --test";
    expect(() => open({ ...options, at: { host: HOST, port } })).toThrow(
      `the test address ${HOST}:${port} is in use; ${advice}`,
    );
  });

  test("presents a renewed certificate to new connections", async () => {
    const { port, renew } = open(options);
    const url = `https://${HOST}:${port}`;
    expect(await get(url, { ca })).toBe("anonymous");
    const renewed = credentialsOf({ hosts: [HOST], authority: theirs });
    renew({ cert: renewed.cert, key: renewed.key });
    // The old server can accept connections for a moment longer.
    let text = null;
    while (text === null) text = await get(url, { ca: theirs.certificate }).catch(() => null);
    expect(text).toBe("anonymous");
  });

  test("survives a broken handshake, and a stop does not wait for it", async () => {
    const { listener, port } = open(options);
    const clients = ["", "\x16\x03\x01", "\x16\x03\x01\x00\x04junk"].map((text) => {
      const socket = connect(port, HOST).on("error", () => {});
      socket.resume().write(text, "latin1");
      return socket;
    });
    await Promise.all(clients.map((socket) => once(socket, "connect")));
    expect(await get(`https://${HOST}:${port}`, { ca })).toBe("anonymous");
    // Bun's own server waits for such connections until the grace period ends.
    await listener.stop(listener.server.port === port ? 0 : 600_000);
    for (const socket of clients) socket.destroy();
  });
});

describe("client certificates", () => {
  const credentials = { cert, key, ca };
  const foreign = { ...credentialsOf({ name: "app", authority: theirs }), ca };

  test("a valid certificate yields its name, and an invalid one fails the handshake", async () => {
    const url = `https://${open({ credentials }).listener.address}`;
    expect(await get(url, credentialsOf({ name: "app" }))).toBe("app");
    await expect(get(url, foreign)).rejects.toThrow();
    await expect(get(url, { ca })).rejects.toThrow();
  });

  test("fetchUnverified receives the reason for a rejected certificate", async () => {
    const fetchUnverified = (_, certError) => new Response(certError);
    const url = `https://${open({ credentials, fetchUnverified }).listener.address}`;
    expect(await get(url, { ca })).toBe("it presented no certificate");
    expect(await get(url, foreign)).toContain("signed by an untrusted CA");
  });

  test("cannot be bypassed with plaintext or through the loopback port", async () => {
    const { listener } = open({ credentials });
    await expect(get(`http://${listener.address}`)).rejects.toThrow();
    expect((await fetch(`http://${HOST}:${listener.server.port}`)).status).toBe(403);
  });

  test.each(["GET / HTTP/1.1\r\n\r\n", "DELETE / HTTP/1.1\r\n\r\n", "\n"])(
    "the plaintext %j closes the connection without a response",
    async (text) => {
      const { port } = open({ credentials, fetchUnverified: () => new Response() });
      const socket = connect(port, HOST).on("error", () => {});
      socket.resume().write(text);
      await until(() => socket.destroyed);
      expect(socket.bytesRead).toBe(0);
    },
  );

  test("simultaneous handshakes are spread over many turns of the event loop", async () => {
    const { port } = open({ credentials });
    const hello = await recordClientHello();
    const sockets = Array.from({ length: 100 }, () => connect(port, HOST).on("error", () => {}));
    await Promise.all(sockets.map((socket) => once(socket, "connect")));
    let answered = 0;
    for (const socket of sockets) socket.once("data", () => answered++).write(hello);
    let answeredInOneTurn = 0;
    while (answered < sockets.length) {
      const before = answered;
      await new Promise(setImmediate);
      answeredInOneTurn = Math.max(answeredInOneTurn, answered - before);
    }
    for (const socket of sockets) socket.destroy();
    expect(answeredInOneTurn).toBeLessThan(sockets.length / 2);
  });

  test("an identity is dropped on close, because the port can be reused", async () => {
    let source = null;
    await using server = Bun.serve({
      hostname: HOST,
      port: 0,
      fetch(request, self) {
        source = self.requestIP(request);
        return new Response(relay.identityOf(source));
      },
    });
    const relay = new Relay(server.port);
    using port = Bun.listen({
      hostname: HOST,
      port: 0,
      socket: {
        open(socket) {
          socket.data = relay.open(socket, "app", () => {});
        },
        data: ({ data }, bytes) => data.onData(bytes),
        close: ({ data }) => data.onClose(),
      },
    });
    expect(await get(`http://${HOST}:${port.port}`)).toBe("app");
    await until(() => relay.identityOf(source) === undefined);
  });
});

test.each([
  ["beside TLS", { acceptsPlain: true }],
  ["beside HTTP/2", { credentials: null, http2 }],
])("a crowd %s is not read faster than the relay connects", async (_, options) => {
  const body = "x".repeat(50_000);
  const fetch = async (request) => new Response(`length ${(await request.text()).length}`);
  const { port } = open({ ...options, fetch });
  const sockets = Array.from({ length: 200 }, () => connect(port, HOST));
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  const bunConnect = Bun.connect;
  const gate = Promise.withResolvers();
  using connects = spyOn(Bun, "connect").mockImplementation((to) =>
    gate.promise.then(() => bunConnect(to)),
  );
  const head = `POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n`;
  for (const socket of sockets) socket.write(head + body);
  const fitting = Math.floor(CONNECTING_BYTES_MAX / body.length);
  await until(() => connects.mock.calls.length >= fitting);
  for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
  expect(connects.mock.calls.length).toBeLessThan(sockets.length);

  gate.resolve();
  const responses = await Promise.all(sockets.map((socket) => once(socket, "data")));
  for (const socket of sockets) socket.destroy();
  for (const [response] of responses) expect(`${response}`).toEndWith(`length ${body.length}`);
});

test.skipIf(process.platform !== "linux")(
  "a crowd whose requests exceed the limit for socket buffers is reset in part",
  async () => {
    const fetch = async (request) => new Response(`length ${(await request.text()).length}`);
    const { port } = open({ credentials: null, http2, fetch, unreadBytesMax: 1_000_000 });
    const sizes = Array.from({ length: 300 }, (_, at) => (at % 2 === 0 ? 50_000 : 10));
    const sockets = sizes.map(() => connect(port, HOST));
    await Promise.all(sockets.map((socket) => once(socket, "connect")));
    const outcomes = await Promise.all(
      sockets.map((socket, at) => {
        const head = `POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${sizes[at]}\r\n\r\n`;
        socket.write(head + "x".repeat(sizes[at]));
        return once(socket, "data").then(
          () => `${sizes[at]} served`,
          () => `${sizes[at]} reset`,
        );
      }),
    );
    for (const socket of sockets) socket.destroy();
    expect(new Set(outcomes)).toEqual(new Set(["10 served", "50000 served", "50000 reset"]));
  },
);

describe.each([
  ["a relay", { acceptsPlain: true }],
  ["a relay beside HTTP/2", { acceptsPlain: true, http2 }],
])("stopping %s", (_, options) => {
  test("does not wait for an idle TLS client that never confirms the close", async () => {
    const { listener, port } = open(options);
    // A proxy that stops forwarding stands for a pooled connection that its client does not read.
    const upstream = connect(port, HOST);
    const proxy = createServer((socket) => socket.pipe(upstream).pipe(socket)).listen(0, HOST);
    await once(proxy, "listening");
    const client = connectTls({ host: HOST, port: proxy.address().port, ca });
    client.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await once(client, "data");
    upstream.unpipe().pause();
    await listener.stop(600_000);
    await expect(get(`https://${HOST}:${port}`, { ca })).rejects.toThrow();
    client.destroy();
    upstream.destroy();
    proxy.close();
  });
});
