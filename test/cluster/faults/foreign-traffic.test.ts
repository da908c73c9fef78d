/** Sends malformed and foreign traffic to the peer port and the API port. */
import { expect, test } from "bun:test";
import { seededRandom } from "../../support/seeded-random";
import { EVENT_MS_MAX, realMs } from "../../support/timeouts";
import { type Cluster, STEADY_LEADER, withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { NodeProcess } from "../harness/node-process";
import { freePort } from "../harness/ports";
import { isTimed } from "../harness/timing";

const ROUNDS = 60;
const BYTES_MAX = 100_000;
const LINGER_MS = 50;

/** Sends bytes to a port and disconnects shortly after. The server may disconnect first. */
async function sendBytes(port: number, bytes: Uint8Array): Promise<void> {
  const socket = await Bun.connect({ hostname: "127.0.0.1", port, socket: { data() {} } });
  socket.write(bytes);
  await pause(LINGER_MS);
  socket.terminate();
}

/** Checks that the term is unchanged, because foreign traffic must not cause an election. */
async function undisturbed(cluster: Cluster, scenario: (leader: NodeProcess) => Promise<void>) {
  const before = await cluster.status(await cluster.leader());
  await scenario(await cluster.leader());
  const outageMs = await cluster.writable();
  if (isTimed) expect(outageMs).toBeLessThan(realMs(1_000));
  expect(cluster.running).toHaveLength(cluster.nodes.length);
  expect((await cluster.status(await cluster.leader())).term).toBe(before.term);
}

test("garbage on the peer port closes that connection and nothing else", () =>
  withCluster({ flags: STEADY_LEADER }, async (cluster) => {
    const { below } = seededRandom("strangers");
    await undisturbed(cluster, async (leader) => {
      const { peerPort } = leader.options;
      await sendBytes(peerPort, new Uint8Array(0));
      await sendBytes(peerPort, Buffer.from("GET / HTTP/1.1\r\nhost: x\r\n\r\n"));
      await sendBytes(peerPort, new Uint8Array(BYTES_MAX).fill(0xff));
      await Promise.all(
        Array.from({ length: ROUNDS }, () => {
          const bytes = Uint8Array.from({ length: below(BYTES_MAX) }, () => below(256));
          return sendBytes(peerPort, bytes);
        }),
      );
    });
  }));

test("a node of another cluster is rejected, and both sides log the reason", () =>
  withCluster({ flags: STEADY_LEADER }, async (cluster) => {
    await undisturbed(cluster, async (leader) => {
      const [victim] = cluster.others(leader);
      if (!victim) throw new Error("a cluster of one");
      const foreigner = new NodeProcess({
        ...victim.options,
        apiPort: freePort(),
        dataDirectory: `${cluster.folder}/foreign`,
        logFile: `${cluster.folder}/foreign.log`,
        flags: ["--cluster-token", "another", "--peer", `127.0.0.1:${freePort()}`],
      });
      foreigner.start();
      try {
        const refused = /belongs to cluster|foreign_cluster/;
        await eventually("the refusal in both logs", EVENT_MS_MAX, () =>
          refused.test(foreigner.log()) && refused.test(leader.log()) ? true : null,
        );
        const reply = await cluster.withClient(foreigner, (client) =>
          client.set("k", 1, { timeoutMs: 500 }),
        );
        expect(reply.ok).toBe(false);
      } finally {
        await foreigner.kill();
      }
    });
  }));

test("a truncated request body changes nothing", () =>
  withCluster({ flags: STEADY_LEADER }, async (cluster) => {
    const [node] = cluster.nodes;
    if (!node) throw new Error("a cluster of none");
    const whole = JSON.stringify({ key: "cut", value: "short" });
    const head =
      `POST /set HTTP/1.1\r\nhost: 127.0.0.1:${node.apiPort}\r\n` +
      `content-type: application/json\r\ncontent-length: ${whole.length}\r\n\r\n`;
    for (let length = 0; length < whole.length; length++) {
      await sendBytes(node.apiPort, Buffer.from(head + whole.slice(0, length)));
    }
    const read = await cluster.withClient(node, (client) => client.get("cut"));
    expect(read.ok && read.body).toEqual({});
    await cluster.writable();
  }));
