import { afterEach, describe, expect, jest, test } from "bun:test";
import { gzipSync } from "node:zlib";
import type { Calls } from "../../../src/api/etcd/calls";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { type CallContext, GrpcError, STATUS } from "../../../src/api/grpc/calls";
import { DEFAULT_WINDOW, FLAG, FRAME, SETTING } from "../../../src/api/grpc/h2/frames";
import { UNREAD_BYTES_MAX } from "../../../src/api/grpc/h2/sender";
import { QUEUED_BYTES_MAX } from "../../../src/api/grpc/h2/stream";
import { MESSAGE_BYTES_MAX } from "../../../src/api/grpc/message-stream";
import { FrameClient, framed, put, setting, settle, uint32 } from "./frame-client";

const PUT = "KV/Put";
const WATCH = "Watch/Watch";
const watchOf = (id: number) =>
  encode("WatchRequest", { create_request: { key: Buffer.from("k"), watch_id: BigInt(id) } });

/** Responds to a put with the length of its value, and to a watch request with its ID. */
const echo: Calls = {
  "/etcdserverpb.KV/Put": async ({ value }) => ({ header: { revision: value.length } }),
  "/etcdserverpb.Watch/Watch": async function* (requests) {
    for await (const { create_request } of requests) {
      yield { watch_id: create_request?.watch_id ?? -1n, created: true };
    }
  },
};

const failing = (error: Error): Calls => ({
  "/etcdserverpb.KV/Put": async () => {
    throw error;
  },
});

afterEach(() => void jest.useRealTimers());

describe("a unary call", () => {
  test("responds with a message and a status", async () => {
    const client = new FrameClient(echo);
    client.call(1, PUT, put(7));
    const { fields, status, messages } = await client.answers(1, "PutResponse");
    expect(fields).toMatchObject({ ":status": "200", "content-type": "application/grpc" });
    expect(status).toBe(STATUS.OK);
    expect(messages).toMatchObject([{ header: { revision: 7 } }]);
  });
  test("fails with the thrown status, and percent-encodes its message", async () => {
    const client = new FrameClient(failing(new GrpcError(STATUS.NOT_FOUND, "50% of „a“\n")));
    client.call(1, PUT, put());
    const { fields, status } = await client.answers(1, "PutResponse");
    expect(status).toBe(STATUS.NOT_FOUND);
    expect(fields["grpc-message"]).toBe("50%25 of %E2%80%9Ea%E2%80%9C%0A");
  });
  test.each([
    ["a", 4096],
    ["%", 1365],
    ["鍵", 455],
    ["🔑", 341],
    ["\ud800", 455],
  ])("truncates a long message of %j to whole characters in 4 KiB", async (character, count) => {
    const error = new GrpcError(STATUS.NOT_FOUND, character.repeat(100_000));
    const client = new FrameClient(failing(error));
    client.call(1, PUT, put());
    const { fields, status } = await client.answers(1, "PutResponse");
    expect(status).toBe(STATUS.NOT_FOUND);
    expect(decodeURIComponent(fields["grpc-message"])).toBe(character.toWellFormed().repeat(count));
  });
  test("fails with UNKNOWN for any other exception", async () => {
    const client = new FrameClient(failing(new Error("why")));
    client.call(1, PUT, put());
    expect(await client.answers(1, "PutResponse")).toMatchObject({
      status: STATUS.UNKNOWN,
      fields: { "grpc-message": "why" },
    });
  });
  test("may arrive in chunks of any size", async () => {
    const client = new FrameClient(echo);
    client.open(1, PUT);
    for (const byte of framed(put(300))) client.send(FRAME.DATA, 0, 1, Buffer.from([byte]));
    client.send(FRAME.DATA, FLAG.END_STREAM, 1);
    expect((await client.answers(1, "PutResponse")).messages).toMatchObject([
      { header: { revision: 300 } },
    ]);
  });
  test("receives its metadata and deadline", async () => {
    const contexts: CallContext[] = [];
    const client = new FrameClient({
      "/etcdserverpb.KV/Put": async (_, context) => {
        contexts.push(context);
        return {};
      },
    });
    client.call(1, PUT, put(), { token: ["t", "u"], "grpc-timeout": "5S" });
    client.call(3, PUT, put(), { "grpc-timeout": "soon" });
    await settle();
    expect(contexts[0]?.metadata.get("token")).toBe("t");
    expect(Math.round(((contexts[0]?.deadlineMs ?? 0) - performance.now()) / 1000)).toBe(5);
    expect(contexts[1]?.deadlineMs).toBeNull();
  });
  test("fails when its deadline passes", async () => {
    jest.useFakeTimers();
    let signal: AbortSignal | undefined;
    const client = new FrameClient({
      "/etcdserverpb.KV/Put": (_, context) => {
        signal = context.signal;
        return new Promise(() => {});
      },
    });
    client.call(1, PUT, put(), { "grpc-timeout": "20m" });
    jest.advanceTimersByTime(19);
    expect(signal?.aborted).toBe(false);
    jest.advanceTimersByTime(1);
    jest.useRealTimers();
    expect((await client.answers(1, "PutResponse")).status).toBe(STATUS.DEADLINE_EXCEEDED);
    expect(signal?.aborted).toBe(true);
  });
  test("is rejected if it is not a valid call", async () => {
    const client = new FrameClient(echo);
    const compressed = { "grpc-encoding": "deflate" };
    client.call(1, "KV/Other", put());
    client.call(3, PUT, put(), compressed);
    client.call(5, PUT, put(), { ":method": "GET" });
    client.call(7, PUT, put(), { "content-type": "application/json" });
    client.call(9, PUT, put(), { large: "x".repeat(16_384) });
    client.call(11, PUT, Buffer.from([0xff]));
    const fields = [...(await client.streams()).values()].slice(1).map((stream) => stream.fields);
    const statuses = fields.map((one) => one["grpc-status"] ?? one[":status"]);
    expect(statuses).toEqual(["12", "12", "405", "415", "8", "13"]);
    expect(fields[1]?.["grpc-accept-encoding"]).toBe("identity,gzip");
  });
  test("may be gzip-compressed, up to the message size limit", async () => {
    const client = new FrameClient(echo);
    const call = (stream: number, message: Uint8Array) => {
      client.open(stream, PUT, { "grpc-encoding": "gzip" });
      client.send(FRAME.DATA, FLAG.END_STREAM, stream, framed(message, true));
    };
    call(1, gzipSync(put(300)));
    expect((await client.answers(1, "PutResponse")).messages).toMatchObject([
      { header: { revision: 300 } },
    ]);
    call(3, gzipSync(put(MESSAGE_BYTES_MAX)));
    call(5, put(300));
    client.call(7, PUT, put(7), { "grpc-encoding": "gzip" });
    const streams = await client.streams();
    const statuses = [3, 5, 7].map((stream) => streams.get(stream)?.fields["grpc-status"]);
    expect(statuses).toEqual(["8", "13", "0"]);
  });
  test("requires exactly one message within the size limit and the declared encoding", async () => {
    const client = new FrameClient(echo);
    const data = (stream: number, bytes: Uint8Array, flags: number = FLAG.END_STREAM) => {
      client.open(stream, PUT);
      client.send(FRAME.DATA, flags, stream, bytes);
    };
    data(1, Buffer.alloc(0));
    data(3, Buffer.concat([framed(put()), framed(put())]));
    data(5, framed(put(), true));
    const tooLarge = Buffer.alloc(5);
    tooLarge.writeUInt32BE(MESSAGE_BYTES_MAX + 1, 1);
    data(7, tooLarge, 0);
    data(9, framed(put()).subarray(0, 6));
    const fields = [...(await client.streams()).values()].slice(1).map((stream) => stream.fields);
    const statuses = fields.map((one) => one["grpc-status"]);
    expect(statuses).toEqual(["13", "13", "13", "8", "13"]);
    expect(fields[3]?.["grpc-message"]).toContain("received message larger than max");
  });
});

test("no further responses are produced until a slow client reads", async () => {
  let made = 0;
  const client = new FrameClient({
    "/etcdserverpb.KV/Range": async () => {
      made++;
      return { kvs: [{ value: new Uint8Array(1_000_000) }] };
    },
  });
  const calls = 40;
  for (let at = 0; at < calls; at++) {
    client.call(2 * at + 1, "KV/Range", new Uint8Array(0));
    await settle();
  }
  expect(made).toBe(Math.ceil(UNREAD_BYTES_MAX / 1_000_000));
  client.send(FRAME.SETTINGS, 0, 0, setting(SETTING.INITIAL_WINDOW_SIZE, 2_000_000));
  client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(2_000_000_000));
  const streams = await client.streams();
  expect(made).toBe(calls);
  expect(streams.get(2 * calls - 1)?.fields["grpc-status"]).toBe("0");
});

test("a call that is cancelled while waiting for backpressure never runs", async () => {
  const made: number[] = [];
  const client = new FrameClient({
    "/etcdserverpb.KV/Range": async ({ limit }) => {
      made.push(limit);
      return { kvs: [{ value: new Uint8Array(limit) }] };
    },
  });
  const range = (limit: number) => encode("RangeRequest", { limit });
  const large = UNREAD_BYTES_MAX + DEFAULT_WINDOW;
  client.call(1, "KV/Range", range(large));
  await settle();
  // A single large response does not block other calls.
  client.call(3, "KV/Range", range(large));
  await settle();
  client.call(5, "KV/Range", range(5));
  client.call(7, "KV/Range", range(7));
  client.send(FRAME.RST_STREAM, 0, 5, uint32(0));
  client.send(FRAME.RST_STREAM, 0, 1, uint32(0));
  await settle();
  expect(made).toEqual([large, large, 7]);
});

describe("a streaming call", () => {
  test("responds to requests as they arrive", async () => {
    const client = new FrameClient(echo);
    await client.frames();
    client.open(1, WATCH);
    expect(await client.frameNames()).toEqual(["WINDOW_UPDATE 1"]);
    client.send(FRAME.DATA, 0, 1, Buffer.concat([framed(watchOf(4)), framed(watchOf(5))]));
    expect((await client.answers(1, "WatchResponse")).messages).toMatchObject([
      { watch_id: 4n },
      { watch_id: 5n },
    ]);
    client.send(FRAME.DATA, FLAG.END_STREAM, 1, framed(watchOf(6)));
    expect(await client.answers(1, "WatchResponse")).toMatchObject({
      messages: [{ watch_id: 6n }],
      status: STATUS.OK,
    });
  });
  test("ends together with its request stream when the client cancels", async () => {
    const ends: string[] = [];
    const client = new FrameClient({
      "/etcdserverpb.Watch/Watch": async function* (requests, { signal }) {
        signal.addEventListener("abort", () => ends.push("signal"));
        for await (const _ of requests) yield {};
        ends.push("requests");
      },
    });
    client.open(1, WATCH);
    client.send(FRAME.RST_STREAM, 0, 1, Buffer.alloc(4));
    await settle();
    expect(ends).toEqual(["signal", "requests"]);
  });
  test("pauses while the client does not read", async () => {
    let yielded = 0;
    const client = new FrameClient({
      "/etcdserverpb.Watch/Watch": async function* () {
        for (; yielded < 1000; yielded++) yield { cancel_reason: "x".repeat(1000) };
      },
    });
    client.open(1, WATCH);
    await settle();
    await settle();
    // The limit is the client's window plus the stream's queue.
    const bytes = DEFAULT_WINDOW + QUEUED_BYTES_MAX;
    expect(1000 * yielded).toBeGreaterThan(bytes - 2000);
    expect(1000 * yielded).toBeLessThan(bytes + 2000);
    for (let at = 0; at < 100; at++) {
      client.send(FRAME.WINDOW_UPDATE, 0, 0, Buffer.from([0, 0, 255, 0]));
      client.send(FRAME.WINDOW_UPDATE, 0, 1, Buffer.from([0, 0, 255, 0]));
      await settle();
    }
    expect((await client.answers(1, "WatchResponse")).messages).toHaveLength(1000);
  });
  test("applies backpressure to a client that sends faster than the handler reads", async () => {
    const read = Promise.withResolvers<void>();
    const client = new FrameClient({
      "/etcdserverpb.Watch/Watch": async function* (requests) {
        await read.promise;
        for await (const _ of requests) yield {};
      },
    });
    client.open(1, WATCH);
    await client.frames();
    const request = framed(encode("WatchRequest", { create_request: { key: Buffer.alloc(8000) } }));
    for (let at = 0; at < 8; at++) client.send(FRAME.DATA, 0, 1, request);
    expect(await client.frameNames()).not.toContain("WINDOW_UPDATE 1");
    read.resolve();
    expect(await client.frameNames()).toContain("WINDOW_UPDATE 1");
  });
});
