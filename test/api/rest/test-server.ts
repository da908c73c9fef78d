/** Serves an API on a real socket, and talks to it in raw bytes. */
import { afterEach } from "bun:test";
import { connect } from "node:net";
import type { Listener, ListenerTls } from "../../../src/platform/net/listener";
import { listenApi } from "../../../src/program/node/client-ports";
import { type TestApiOptions, testApi } from "./test-api";

const servers: Listener[] = [];
afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.stop(0)));
});

/** The API of a simulated node, on a socket of its own until the test ends. */
export function serve(
  host = "127.0.0.1",
  security: ListenerTls | null = null,
  options: TestApiOptions = {},
) {
  const made = testApi({
    ...options,
    certificateName: (request: Request) => server.certificateName(request),
  });
  const server: Listener = listenApi(made.api, { host, port: 0 }, security);
  servers.push(server);
  const scheme = security === null ? "http" : "https";
  return { ...made, server, url: `${scheme}://${server.address}` };
}

/** Sends raw bytes, half-closes the connection, and returns the whole response. */
export function sendAndClose(address: string, bytes: string | Buffer): Promise<string> {
  const { hostname, port } = new URL(`http://${address}`);
  return new Promise((resolve, reject) => {
    let received = "";
    const socket = connect(Number(port), hostname, () => socket.end(bytes));
    socket.on("data", (chunk) => {
      received += chunk.toString("latin1");
    });
    socket.on("close", () => resolve(received));
    socket.on("error", reject);
  });
}
