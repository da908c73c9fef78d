/** Clients abandon TLS handshakes at random points, many of them while Bun has postponed them. */
import { expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { connect as connectTls, createSecureContext } from "node:tls";
import { createClient } from "../../../src/client";
import { credentialsOf } from "../../support/certificates";
import { recordClientHello } from "../../support/client-hello";
import { requires } from "../../support/requirements";
import { seededRandom } from "../../support/seeded-random";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { freePort } from "../harness/ports";
import { sized } from "../harness/size";

const HOST = "127.0.0.1";
const HANDSHAKES = sized(5_000, 100_000);
const CLIENTS = 300;
const REQUESTS = ["GET /livez HTTP/1.1\r\nhost: a\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"];
const { below, pick } = seededRandom();
const own = credentialsOf({ name: "app" });
const secureContext = createSecureContext(own);
const hello = await recordClientHello();

/** Runs a real handshake and a request, and leaves during one of the writes after the hello. */
function leaveLate(socket, leave) {
  let writesLeft = 2 + below(2);
  const wire = new Duplex({
    read() {},
    write(bytes, _, done) {
      if (--writesLeft > 0) socket.write(bytes);
      else if (writesLeft === 0) leave(bytes);
      done();
    },
  });
  const secured = connectTls({ socket: wire, host: HOST, secureContext, ...own });
  secured.on("error", () => socket.destroy());
  secured.on("secureConnect", () => secured.end(pick(REQUESTS)));
  socket.on("data", (bytes) => wire.push(bytes)).on("close", () => secured.destroy());
}

function abandonHandshake(port: number): Promise<unknown> {
  const socket = connect(port, HOST).on("error", () => {});
  const close = pick([() => socket.destroy(), () => socket.resetAndDestroy(), () => socket.end()]);
  const leave = (bytes) => {
    socket.resume().write(bytes.subarray(0, pick([bytes.length, below(bytes.length)])));
    if (below(2) === 0) close();
    else setTimeout(close, below(200));
  };
  const late = () => leaveLate(socket, leave);
  const early = () => leave(below(10) === 0 ? Buffer.from(pick(REQUESTS)) : hello);
  socket.on("connect", pick([close, early, early, late, late]));
  return new Promise((resolve) => socket.on("close", resolve));
}

test.if(requires(process.platform === "linux", "not Linux"))(
  `a node survives ${HANDSHAKES} abandoned handshakes, and closes their connections`,
  () =>
    withCluster({ size: 1 }, async (cluster) => {
      const { ca, cert, key } = credentialsOf({ name: "node-1", hosts: [HOST] });
      const files = Object.entries({ "tls-cert": cert, "tls-key": key, "tls-client-ca": ca });
      const etcdPort = freePort();
      const flags = ["--etcd", `${HOST}:${etcdPort}`];
      for (const [flag, text] of files) {
        writeFileSync(join(cluster.folder, flag), text, { mode: 0o600 });
        flags.push(`--${flag}`, join(cluster.folder, flag));
      }
      await cluster.node(1).stop();
      const node = cluster.restarted(cluster.node(1), { flags });
      const endpoints = [`${HOST}:${node.apiPort}`];
      const client = createClient({ endpoints, timeoutMs: EVENT_MS_MAX, ...own });
      await client.set("key", 1);
      const countFiles = () => readdirSync(`/proc/${node.pid}/fd`).length;
      const filesBefore = countFiles();

      let left = HANDSHAKES;
      const clients = Array.from({ length: CLIENTS }, async () => {
        while (left-- > 0 && node.isRunning) await abandonHandshake(pick([node.apiPort, etcdPort]));
      });
      // After a pause, the node finds a client's bytes together with its departure.
      while (left > 0 && node.isRunning) {
        node.signal("SIGSTOP");
        await pause(below(100));
        node.signal("SIGCONT");
        await pause(below(500));
      }
      await Promise.all(clients);

      expect(node.isRunning).toBe(true);
      expect(await client.get("key")).toMatchObject({ value: 1 });
      await eventually("the connections to close", EVENT_MS_MAX, async () =>
        countFiles() < filesBefore + 10 ? true : null,
      );
    }),
  sized(300_000, 1_800_000),
);
