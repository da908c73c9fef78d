/** Many watches and large requests through etcd's API: all are served, and memory stays bounded. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { Cluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { residentBytes } from "../harness/footprint";
import { freePort } from "../harness/ports";
import { WatchingClient } from "./watching-client";

const MIB = 1_048_576;
const port = freePort();
const flags = ["--etcd", `127.0.0.1:${port}`, "--history-bytes", "16MiB"];
const cluster = new Cluster({ size: 1, flags });
const connect = (reads = true) => new WatchingClient({ reads }).connect(port);

const put = (key: string, valueBytes = 1) =>
  encode("PutRequest", { key: Buffer.from(key), value: new Uint8Array(valueBytes).fill(0x61) });
const watch = (key: string) =>
  encode("WatchRequest", { create_request: { key: Buffer.from(key) } });

/** The resident memory of the node. */
function mebibytes(): number {
  const [node] = cluster.nodes;
  return node === undefined ? 0 : Math.round(residentBytes(node) / MIB);
}

async function ends(client: WatchingClient, calls: number): Promise<void> {
  await eventually(`${calls} answers`, EVENT_MS_MAX, () => client.ended >= calls || null);
}

beforeAll(async () => {
  cluster.start();
  await cluster.writable();
});
afterAll(() => cluster.dispose());

test("10,000 watches get their events and close with their clients", async () => {
  const clients = await Promise.all(Array.from({ length: 10 }, () => connect()));
  const keys = Array.from({ length: 1000 }, (_, at) => `watched-${at}`);
  const streams = clients.map((client) =>
    keys.map((key) => client.call("Watch/Watch", watch(key), { ends: false })),
  );
  const received = (events: number) =>
    clients.every((client, at) =>
      (streams[at] ?? []).every((stream) => {
        const messages = client.messages(stream, "WatchResponse");
        return (
          messages.flatMap((message) => message.events).length === events && messages.length > 0
        );
      }),
    ) || null;
  await eventually("all watches to begin", EVENT_MS_MAX, () => received(0));
  const writer = await connect();
  for (const key of keys) writer.call("KV/Put", put(key), { ends: true });
  await ends(writer, keys.length);
  await eventually("all watches to hear of a change", EVENT_MS_MAX, () => received(1));
  for (const client of clients) client.vanish();
  // A node that leaked them would eventually reject new ones or use more memory.
  const before = mebibytes();
  for (let round = 0; round < 5; round++) {
    const client = await connect();
    for (const key of keys) client.call("Watch/Watch", watch(key), { ends: false });
    client.vanish();
  }
  expect(mebibytes() - before).toBeLessThan(100);
});

test("a client that never reads uses little memory and blocks no others", async () => {
  const silent = await connect(false);
  for (let at = 0; at < 100; at++) silent.call("Watch/Watch", watch("large"), { ends: false });
  const writer = await connect();
  const before = mebibytes();
  for (let at = 1; at <= 50; at++) {
    writer.call("KV/Put", put("large", 500_000), { ends: true });
    await ends(writer, at);
  }
  expect(mebibytes() - before).toBeLessThan(300);
  silent.vanish();
});

test("serves many concurrent requests of 1.5 MiB", async () => {
  const writer = await connect();
  for (let at = 0; at < 100; at++) {
    writer.call("KV/Put", put(`large-${at % 10}`, 1_500_000), { ends: true });
  }
  await ends(writer, 100);
  expect(writer.messages(199, "PutResponse")).toMatchObject([{ prev_kv: null }]);
  writer.vanish();
});
