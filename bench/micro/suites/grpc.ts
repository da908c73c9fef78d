/** gRPC calls of etcd's API against a stub node, without sockets. */

import { etcdGrpc } from "../../../src/etcd/grpc";
import { encode } from "../../../src/etcd/protocol/binary";
import { etcdCalls } from "../../../src/etcd/service";
import { Http2Connection } from "../../../src/grpc/h2/connection";
import { FLAG, FRAME, FrameBuffer, NO_BYTES } from "../../../src/grpc/h2/frames";
import { encodeHeaders } from "../../../src/grpc/h2/hpack";
import { PREFIX_BYTES, writeLength } from "../../../src/grpc/message-stream";
import type { MicroBenchmark } from "../micro-benchmark";
import { keyAt, setCommand } from "../sample-data";
import { stubService } from "../stub-node";

const CALLS = 200;
/** Calls that arrive together. */
const BATCH_CALLS = 10;

const acceptCall = etcdGrpc(etcdCalls(stubService));

const command = setCommand(0);
const value =
  command.op === "set" && command.value.kind === "text"
    ? Buffer.from(command.value.text)
    : NO_BYTES;

/** Builds the frames of a batch of calls, with odd stream IDs starting at `first`. */
function frames(path: string, first: number, requestAt: (at: number) => Uint8Array): Uint8Array {
  const fields = {
    ":method": "POST",
    ":scheme": "http",
    ":path": `/etcdserverpb.${path}`,
    "content-type": "application/grpc",
    te: "trailers",
  };
  const block = encodeHeaders(
    Object.entries(fields).map(([name, text]) => ({ name, value: text })),
  );
  const out = new FrameBuffer();
  for (let at = 0; at < BATCH_CALLS; at++) {
    const message = requestAt(first + at);
    writeLength(message);
    const stream = 2 * (first + at) + 1;
    out.frame(FRAME.HEADERS, FLAG.END_HEADERS, stream, block);
    out.frame(FRAME.DATA, FLAG.END_STREAM, stream, message);
  }
  return out.view();
}

const callBenchmark = (path: string, requestAt: (at: number) => Uint8Array): MicroBenchmark => ({
  name: `grpc: ${path}`,
  operations: CALLS,
  isAsync: true,
  prepare() {
    const received = Array.from({ length: CALLS / BATCH_CALLS }, (_, at) =>
      frames(path, at * BATCH_CALLS, requestAt),
    );
    let responseBytes = 0;
    const write = ({ length }: Uint8Array) => {
      responseBytes += length;
      return length;
    };
    const connection = new Http2Connection({ write, end() {} }, (stream, fields) =>
      acceptCall(stream, fields, null),
    );
    const settings = new FrameBuffer();
    settings.settings([]);
    connection.receive(settings.view());
    return async () => {
      for (const bytes of received) {
        const before = responseBytes;
        connection.receive(bytes);
        while (responseBytes === before) await Promise.resolve();
      }
    };
  },
});

export default [
  callBenchmark("KV/Put", (at) =>
    encode("PutRequest", { key: Buffer.from(keyAt(at)), value }, PREFIX_BYTES),
  ),
  callBenchmark("KV/Range", (at) =>
    encode("RangeRequest", { key: Buffer.from(keyAt(at)) }, PREFIX_BYTES),
  ),
];
