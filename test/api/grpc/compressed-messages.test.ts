/** A gzipped message counts toward the budget with the size that it expands to. */
import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { Budget } from "../../../src/actors/admission/budget";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { ERROR, FLAG, FRAME, FRAME_BYTES_MAX } from "../../../src/api/grpc/h2/frames";
import { MESSAGE_BYTES_MAX } from "../../../src/api/grpc/message-stream";
import { FrameClient, framed, put, settle, uint32 } from "./frame-client";

const GZIP = { "grpc-encoding": "gzip" };

/** Reservations wait for `grant`. The watch handler reads nothing before `startReading`. */
function connect() {
  const budget = new Budget("large_requests", 1, { nowMs: () => 0 });
  const waiting = [];
  const received = [];
  const reading = Promise.withResolvers();
  const calls = {
    async "/etcdserverpb.KV/Put"({ value }) {
      received.push({ bytes: value.length, held: budget.used });
      return {};
    },
    async *"/etcdserverpb.Watch/Watch"(requests) {
      await reading.promise;
      for await (const { create_request } of requests) received.push(create_request.key.length);
      yield {};
    },
  };
  const client = new FrameClient(calls, {
    uncountedBytesMax: 2048,
    smallBytesMax: 65_536,
    tryReserve: (bytes) => budget.toRelease(budget.take("a", bytes)),
    reserve: (bytes) =>
      new Promise((resolve) =>
        waiting.push(() => resolve(budget.toRelease(budget.take("a", bytes)))),
      ),
    toStatus: (error) => error,
  });
  const call = (id, path, ...messages) => {
    client.open(id, path, GZIP);
    client.send(FRAME.DATA, FLAG.END_STREAM, id, Buffer.concat(messages));
    return settle();
  };
  const grant = () => {
    waiting.shift()();
    return settle();
  };
  return { budget, call, client, grant, received, startReading: reading.resolve, waiting };
}

const zipped = (message) => framed(gzipSync(message), true);
const create = (bytes) => encode("WatchRequest", { create_request: { key: Buffer.alloc(bytes) } });
const LARGE = put(1_000_000);

test.each([
  ["true", gzipSync(LARGE)],
  ["that of an empty last member", Buffer.concat([gzipSync(LARGE), gzipSync("")])],
])("a large put whose trailer is %s waits for memory, and a medium one passes", async (_, sent) => {
  const { budget, call, grant, received } = connect();
  await call(1, "KV/Put", framed(sent, true));
  await call(3, "KV/Put", zipped(put(65_000)));
  expect(received.splice(0)).toEqual([{ bytes: 65_000, held: put(65_000).length + sent.length }]);
  await grant();
  expect([received, budget.used]).toEqual([[{ bytes: 1_000_000, held: LARGE.length }], 0]);
});

test("a large upload holds only its compressed size until it is complete", async () => {
  const { budget, client, grant, received } = connect();
  const sent = framed(gzipSync(put(100_000), { level: 0 }), true);
  client.open(1, "KV/Put", GZIP);
  for (let at = 0; at < sent.length; at += FRAME_BYTES_MAX) {
    client.send(FRAME.DATA, 0, 1, sent.subarray(at, at + FRAME_BYTES_MAX));
    if (at > 0) continue;
    await grant();
    expect(budget.used).toBe(sent.length - 5);
  }
  client.send(FRAME.DATA, FLAG.END_STREAM, 1);
  expect(received).toBeEmpty();
  await grant();
  expect(received).toEqual([{ bytes: 100_000, held: put(100_000).length }]);
});

test("a stream keeps its order, and expands nothing while its handler is behind", async () => {
  const { budget, call, client, grant, received, startReading, waiting } = connect();
  const sizes = [40_000, 40_001, 100_000, 1, 200_000];
  await call(1, "Watch/Watch", ...sizes.map(create).map(zipped), framed(create(2)));
  expect(waiting).toBeEmpty();
  startReading();
  await settle();
  expect(received).toEqual(sizes.slice(0, 2));
  await grant();
  await grant();
  expect([received, budget.used]).toEqual([[...sizes, 2], 0]);
  expect((await client.answers(1, "WatchResponse")).status).toBe(0);
});

test("a put that is too large or canceled frees its memory and its stream", async () => {
  const { budget, call, client, grant, received } = connect();
  await call(1, "KV/Put", zipped(put(MESSAGE_BYTES_MAX)));
  await call(3, "KV/Put", zipped(LARGE));
  client.send(FRAME.RST_STREAM, 0, 3, uint32(ERROR.CANCEL));
  await grant();
  await grant();
  expect((await client.answers(1, "PutResponse")).status).toBe(8);
  expect([received, budget.used, client.connection.streams.size]).toEqual([[], 0, 0]);
});
