/** Sends the large requests. Runs on Node, with one command per line on stdin. */
import { createInterface } from "node:readline";
import { Etcd3 } from "etcd3";
import { presentKey } from "../peers/key-sequences";
import { DELETE_ALL, LARGE_REQUESTS, putKeys } from "./large-requests";

/** `send` sends the request that was prepared last. Each command returns its duration in ms. */
type LargeCommand = "fill" | "send" | { readonly prepare: string };

const { url, keys }: { url: string; keys: number } = JSON.parse(process.argv[2] ?? "");
const client = new Etcd3({ hosts: url, grpcOptions: { "grpc.max_receive_message_length": -1 } });
let send: (() => Promise<void>) | undefined;

async function run(command: LargeCommand): Promise<void> {
  if (command === "fill") return putKeys(client, keys, presentKey);
  if (command === "send") {
    if (send === undefined) throw new Error("no request is prepared");
    return send();
  }
  const request = [...LARGE_REQUESTS, DELETE_ALL].find(({ name }) => name === command.prepare);
  send = await request?.prepare(client, keys);
}

for await (const line of createInterface({ input: process.stdin })) {
  const startMs = performance.now();
  await run(JSON.parse(line));
  console.log(`${performance.now() - startMs}`);
}
client.close();
