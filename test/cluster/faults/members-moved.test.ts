/** A member restarts at another address, which it announces itself or an operator sets. */
import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { sameContents } from "../harness/bulk";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { change, membersBy, membershipRequest, peerAddressOf } from "../harness/members";
import type { NodeProcess } from "../harness/node-process";
import { freePort } from "../harness/ports";
import { endpointsOf } from "../harness/steady-writes";
import { Application } from "./procedures/application";

const FOUND_MS_MAX = 15_000;
/** Long enough for a leader to revert the operator's change, if it were going to. */
const CONTRADICTION_MS = 1_500;

/** Waits until all other nodes have the new address of `node` and are connected to it. */
async function isFound(cluster: Cluster, { id }: NodeProcess, peerAddress: string) {
  for (const via of cluster.running) {
    await eventually(
      `node ${via.id} to find node ${id} at ${peerAddress}`,
      FOUND_MS_MAX,
      async () => {
        const { committed, members } = await membersBy(cluster, via);
        const member = members.find((other) => other.id === id);
        return committed && member?.healthy && member.peer_address === peerAddress ? true : null;
      },
    );
  }
}

for (const who of ["a follower", "the leader"] as const) {
  test(`${who} is reachable after moving to another port and back`, () =>
    withCluster({}, async (cluster) => {
      const leader = await cluster.leader();
      const node = who === "the leader" ? leader : cluster.others(leader)[0];
      if (!node) throw new Error("three nodes");
      await node.kill();
      await cluster.writable(cluster.others(node));
      const elsewhere = `127.0.0.1:${freePort()}`;
      const moved = cluster.restarted(node, { flags: ["--peer", elsewhere] });
      await isFound(cluster, moved, elsewhere);
      await cluster.writable([moved]);
      await cluster.catchesUp(moved);

      // The node keeps the address without the flag, and can move back.
      expect(await moved.stop()).toBe(0);
      const there = cluster.restarted(moved, { flags: [] });
      await isFound(cluster, there, elsewhere);
      expect(await there.stop()).toBe(0);
      const home = cluster.restarted(there, { flags: ["--peer", peerAddressOf(node)] });
      await isFound(cluster, home, peerAddressOf(node));
      await cluster.writable([home]);
      await cluster.catchesUp(home);
    }));
}

test("all nodes move one by one under load without losing writes", () =>
  withCluster({}, async (cluster) => {
    const history = await underLoad(
      cluster,
      async () => {
        for (const node of cluster.nodes) {
          expect(await node.stop()).toBe(0);
          const elsewhere = `127.0.0.1:${freePort()}`;
          const moved = cluster.restarted(node, { flags: ["--peer", elsewhere] });
          await isFound(cluster, moved, elsewhere);
          await cluster.catchesUp(moved);
        }
      },
      { clients: 16, persistent: true },
    );
    expect(history.failures).toEqual([]);
    await cluster.caughtUp();
    await sameContents(cluster);
    expectLinearizable(history);
  }));

const PLAIN = ["--insecure", "plain-peers"];
const onAllAddresses = (port: number) => ["--peer", `0.0.0.0:${port}`, ...PLAIN];

test("all nodes move at once with a new --cluster, which they remember", () =>
  withCluster({}, async (cluster) => {
    await cluster.writable();
    const moves = cluster.nodes.map((node) => ({ node, port: freePort() }));
    const founders = moves.map(({ node, port }) => `${node.id}=127.0.0.1:${port}`).join(",");
    for (const { node } of moves) await node.kill();
    // One node listens on all interfaces, so only --cluster gives its address.
    const everywhere = ({ id }: NodeProcess, port: number) =>
      id === 1 ? onAllAddresses(port) : [];
    for (const { node, port } of moves) {
      cluster.restarted(node, { founders, flags: everywhere(node, port) });
    }
    for (const { node, port } of moves) {
      await isFound(cluster, cluster.node(node.id), `127.0.0.1:${port}`);
    }
    await cluster.caughtUp();
    for (const node of cluster.nodes) expect(await node.stop()).toBe(0);
    for (const node of cluster.nodes) cluster.restarted(node, { founders: null, flags: PLAIN });
    await cluster.writable();
    await cluster.caughtUp();
    await sameContents(cluster);
  }));

test("a node on a wildcard address is reachable once its address is set", () =>
  withCluster({}, async (cluster) => {
    const [node] = cluster.others(await cluster.leader());
    if (!node) throw new Error("three nodes");
    expect(await node.stop()).toBe(0);
    const port = freePort();
    const moved = cluster.restarted(node, { flags: onAllAddresses(port) });
    const [via] = cluster.others(moved);
    if (!via) throw new Error("three nodes");
    const peer_address = `127.0.0.1:${port}`;
    await change(cluster, via, "PUT", `members/${moved.id}`, { body: { peer_address } });
    await isFound(cluster, moved, peer_address);
    await cluster.writable([moved]);
  }));

/** Starts a TCP proxy to `port`. */
async function relayTo(port: number) {
  let connections = 0;
  const server = createServer((near) => {
    connections++;
    const far = connect(port, "127.0.0.1");
    near.pipe(far).pipe(near);
    near.on("error", () => far.destroy());
    far.on("error", () => near.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("a relay without a port");
  return {
    address: `127.0.0.1:${address.port}`,
    connections: () => connections,
    close: () => server.close(),
  };
}

for (const who of ["a follower", "the leader"] as const) {
  test(`an operator moves ${who} behind a relay, and the address persists`, () =>
    withCluster({}, async (cluster) => {
      const leader = await cluster.leader();
      const [follower, via] = cluster.others(leader);
      const node = who === "the leader" ? leader : follower;
      if (!node || !via) throw new Error("three nodes");
      const client = createClient({
        endpoints: endpointsOf(cluster.nodes),
        timeoutMs: EVENT_MS_MAX,
      });
      await using application = await Application.start(client);
      const relay = await relayTo(node.options.peerPort);
      try {
        const moved = await membershipRequest(cluster, via, "PUT", `members/${node.id}`, {
          body: { peer_address: relay.address },
        });
        expect(moved).toMatchObject({ ok: true, body: { peer_address: relay.address } });
        await isFound(cluster, node, relay.address);
        await pause(CONTRADICTION_MS);
        await isFound(cluster, node, relay.address);
        expect(relay.connections()).toBe(2);
        await cluster.writable([node]);
        await application.verify();
        await cluster.caughtUp();
        // The address also survives a restart of the node and of its peers.
        for (const other of cluster.nodes) {
          expect(await other.stop()).toBe(0);
          other.start();
          await cluster.writable([other]);
        }
        await isFound(cluster, node, relay.address);
      } finally {
        relay.close();
      }
    }));
}
