import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { FrontDoor } from "../../src/net/front-door";
import { credentialsOf } from "../certificates";
import { serve } from "./serving";

const HOST = "127.0.0.1";

function serveBehindDoor() {
  const certificate = { credentials: credentialsOf({ hosts: [HOST] }), onRenewed() {} };
  const options = { hostname: HOST, port: 0, certificate, acceptsPlain: true };
  let door: FrontDoor | undefined;
  const { server } = serve(HOST, {
    certificate,
    openDoor: (serverPort) => {
      door = new FrontDoor({ ...options, serverPort });
      return door;
    },
  });
  return { door, server };
}

test("a stop waits for a response in the relay, but not for idle clients", async () => {
  const { door, server } = serveBehindDoor();
  const body = new Uint8Array(12_000_000);
  server.server.reload({ fetch: ({ url }) => new Response(url.endsWith("/large") ? body : "") });
  const get = (path: string) => {
    const socket = connect(door?.port ?? 0, HOST);
    socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    return socket;
  };
  await new Promise((resolve) => get("/idle").once("data", resolve));
  const slow = get("/large");
  const closed = new Promise((resolve) => slow.on("close", resolve));
  let received = 0;
  slow.on("data", (bytes) => {
    received += bytes.length;
    slow.pause();
    setTimeout(() => slow.resume(), bytes.length / 30_000);
  });
  await new Promise((resolve) => slow.once("data", resolve));
  await server.stop(600_000);
  expect(Bun.peek.status(door?.whenIdle())).toBe("fulfilled");
  await closed;
  expect(received).toBeGreaterThan(body.length);
});

test("a stop does not wait for an idle TLS client that never confirms the close", async () => {
  const { door, server } = serveBehindDoor();
  // A proxy that stops forwarding stands for a pooled connection that its client does not read.
  const upstream = connect(door?.port ?? 0, HOST);
  const proxy = createServer((socket) => socket.pipe(upstream).pipe(socket)).listen(0, HOST);
  await once(proxy, "listening");
  const { port } = proxy.address();
  const client = connectSecurely({ host: HOST, port, rejectUnauthorized: false });
  client.write("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
  await once(client, "data");
  upstream.unpipe().pause();
  await server.stop(5_000);
  expect(Bun.peek.status(door?.whenIdle())).toBe("fulfilled");
  client.destroy();
  upstream.destroy();
  proxy.close();
});
