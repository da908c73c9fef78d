/** Reads a range with `RangeStream` and gRPC's library for Node, and prints the messages. */
import { once } from "node:events";
import grpc from "@grpc/grpc-js";

// The client keeps its default limit of 4 MiB per message.
const client = new grpc.Client(process.argv[2], grpc.credentials.createInsecure());
const raw = (message) => message;
const rangeStream = (request) =>
  client.makeServerStreamRequest("/etcdserverpb.KV/RangeStream", raw, raw, Buffer.from(request));
/** `key` is "a" and `range_end` is "m". */
const RANGE = [10, 1, 97, 18, 1, 109];

// A canceled stream must not affect the next one on the connection.
const canceled = rangeStream(RANGE);
canceled.once("data", () => canceled.cancel());
await once(canceled, "error");

const messages = [];
for await (const message of rangeStream(RANGE)) messages.push(message.toString("base64"));
const [{ code }] = await once(rangeStream([]), "error");
console.log(JSON.stringify({ messages, emptyKeyCode: code }));
client.close();
