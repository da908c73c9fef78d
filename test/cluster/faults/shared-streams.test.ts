/** Tests many watches and lock waiters of one client behind a round-robin proxy. */
import { expect, test } from "bun:test";
import { connect, createServer } from "node:net";
import { createClient } from "../../../src/client";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";

/** More than the 256 requests that Bun makes at a time. */
const WATCHES = 1_000;
const WAITERS = 300;
const WAIT_MS = 60_000;

/** Sends each connection to the next node. */
async function roundRobin(ports: readonly number[]) {
  let turn = 0;
  const server = createServer((near) => {
    const far = connect(ports[turn++ % ports.length] ?? 0, "127.0.0.1");
    near.pipe(far).pipe(near);
    for (const socket of [near, far]) {
      socket.on("error", () => {});
      socket.on("close", () => [near, far].map((one) => one.destroy()));
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return server;
}

test(
  "watches and lock waiters continue in order when the leader dies",
  () =>
    withCluster({}, async (cluster) => {
      const leader = await cluster.leader();
      const proxy = await roundRobin(cluster.nodes.map(({ apiPort }) => apiPort));
      const endpoints = [`127.0.0.1:${proxy.address().port}`];
      const client = createClient({ endpoints, timeoutMs: WAIT_MS });
      const stop = new AbortController();
      const { signal } = stop;
      const until = (what, isSo) => eventually(what, WAIT_MS, async () => (await isSo()) || null);
      try {
        const { revision } = await client.set("key", 0);
        const received = Array.from({ length: WATCHES }, () => []);
        const watches = received.map(async (values) => {
          for await (const { events } of client.watch({ key: "key", from: revision, signal })) {
            values.push(...events.map(({ value }) => value));
          }
        });
        const tokens = [];
        const options = { signal, ttlMs: WAIT_MS };
        let waiters = [];
        let queue = [];
        const whileHeld = async () => {
          const wait = () => client.lock("job", (token) => tokens.push(token), options);
          waiters = Array.from({ length: WAITERS }, wait);
          await until("all waiters", async () => {
            queue = (await client.lockQueue("job")).waiting.map(({ token }) => token);
            return queue.length === WAITERS;
          });
          await client.set("key", 1);
          await leader.kill();
          await client.set("key", 2);
        };
        await client.lock("job", whileHeld, options);
        await Promise.all(waiters);
        expect(tokens).toEqual(queue);
        await until("all changes", () => received.every(({ length }) => length >= 3));
        expect(new Set(received.map(String))).toEqual(new Set(["0,1,2"]));
        stop.abort();
        await Promise.all(watches);
      } finally {
        stop.abort();
        proxy.close();
      }
    }),
  3 * WAIT_MS,
);
