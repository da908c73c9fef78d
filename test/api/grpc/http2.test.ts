import { afterEach, describe, expect, jest, test } from "bun:test";
import type { Calls } from "../../../src/api/etcd/calls";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { ERROR, FLAG, FRAME, SETTING } from "../../../src/api/grpc/h2/frames";
import { encodeHeaders } from "../../../src/api/grpc/h2/hpack";
import { PING_ACK_DELAY_MS } from "../../../src/api/grpc/h2/sender";
import { FrameClient, framed, put, setting, settle, uint32 } from "./frame-client";

const PUT = "KV/Put";
const RANGE = "KV/Range";

/** A put responds immediately, a range with `limit` bytes, and a watch never. */
const calls: Calls = {
  "/etcdserverpb.KV/Put": async ({ value }) => ({ header: { revision: value.length } }),
  "/etcdserverpb.KV/Range": async ({ limit }) => ({ kvs: [{ value: new Uint8Array(limit) }] }),
  "/etcdserverpb.Watch/Watch": async function* (requests) {
    for await (const _ of requests) yield {};
  },
};
const rangeOf = (limit: number) => encode("RangeRequest", { limit });

const dataBytes = async (client: FrameClient, stream: number) =>
  (await client.frames())
    .filter((frame) => frame.type === "DATA" && frame.stream === stream)
    .reduce((sum, { payload }) => sum + payload.length, 0);

afterEach(() => void jest.useRealTimers());

describe("an HTTP/2 connection", () => {
  test("starts with SETTINGS, and acknowledges the client's", async () => {
    const frames = await new FrameClient(calls).frames();
    expect(frames.map(({ type, flags }) => `${type} ${flags}`)).toEqual([
      "SETTINGS 0",
      "WINDOW_UPDATE 0",
      "SETTINGS 1",
    ]);
  });
  test("acknowledges pings after a delay, independently of other responses", async () => {
    jest.useFakeTimers();
    const client = new FrameClient(calls);
    await client.frames();
    // Go's clients send such a ping after each response.
    client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(87));
    client.send(FRAME.PING, 0, 0, Buffer.from("first..."));
    client.call(1, PUT, put());
    expect(await client.frameNames()).not.toContain("PING 0");
    client.send(FRAME.PING, 0, 0, Buffer.from("second.."));
    jest.advanceTimersByTime(PING_ACK_DELAY_MS);
    jest.useRealTimers();
    const frames = await client.frames();
    expect(frames.map(({ flags, payload, type }) => `${type} ${flags} ${payload}`)).toEqual([
      "PING 1 first...",
      "PING 1 second..",
    ]);
  });
  test("lets a small response overtake many large ones", async () => {
    const client = new FrameClient(calls);
    client.send(FRAME.SETTINGS, 0, 0, setting(SETTING.INITIAL_WINDOW_SIZE, 2 ** 30));
    client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(2 ** 30));
    await client.frames();
    client.capacity = 0;
    for (let stream = 1; stream <= 39; stream += 2) client.call(stream, RANGE, rangeOf(500_000));
    await settle();
    client.call(41, PUT, put());
    await settle();
    client.drain(1_000_000);
    expect(await client.frameNames()).toContain("DATA 41");
  });
  test("accepts padding, priorities, CONTINUATION frames and trailers", async () => {
    const client = new FrameClient(calls);
    const fields = { ":method": "POST", ":scheme": "http", ":path": "/etcdserverpb.KV/Put" };
    const all = Object.entries({ ...fields, "content-type": "application/grpc" });
    const block = encodeHeaders(all.map(([name, value]) => ({ name, value })));
    const start = Buffer.concat([
      Buffer.from([3, 0, 0, 0, 0, 9]),
      block.subarray(0, 9),
      Buffer.alloc(3),
    ]);
    client.send(FRAME.HEADERS, FLAG.PADDED | FLAG.PRIORITY, 1, start);
    client.send(FRAME.CONTINUATION, 0, 1, block.subarray(9, 20));
    client.send(FRAME.CONTINUATION, FLAG.END_HEADERS, 1, block.subarray(20));
    const padded = Buffer.concat([Buffer.from([200]), framed(put(9)), Buffer.alloc(200)]);
    client.send(FRAME.DATA, FLAG.PADDED, 1, padded);
    const trailers = encodeHeaders([{ name: "a", value: "b" }]);
    client.send(FRAME.HEADERS, FLAG.END_HEADERS | FLAG.END_STREAM, 1, trailers);
    expect((await client.answers(1, "PutResponse")).messages).toMatchObject([
      { header: { revision: 9 } },
    ]);
  });
  test("splits a large response into frames within the client's windows", async () => {
    const client = new FrameClient(calls);
    client.call(1, RANGE, rangeOf(200_000));
    expect(await dataBytes(client, 1)).toBe(65_535);
    client.send(FRAME.WINDOW_UPDATE, 0, 1, uint32(50_000));
    expect(await dataBytes(client, 1)).toBe(0);
    client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(40_000));
    expect(await dataBytes(client, 1)).toBe(40_000);
    // The window of open streams grows with the settings.
    client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(1_000_000));
    expect(await dataBytes(client, 1)).toBe(10_000);
    const window = setting(SETTING.INITIAL_WINDOW_SIZE, 65_535 + 20_000);
    client.send(FRAME.SETTINGS, 0, 0, window);
    expect(await dataBytes(client, 1)).toBe(20_000);
    client.send(FRAME.WINDOW_UPDATE, 0, 1, uint32(1_000_000));
    const frames = await client.frames();
    expect(Math.max(...frames.map(({ payload }) => payload.length))).toBe(16_384);
    expect(frames.at(-1)).toMatchObject({ type: "HEADERS", stream: 1 });
  });
  test("accounts for sent data when SETTINGS shrinks the windows", async () => {
    const client = new FrameClient(calls);
    client.call(1, RANGE, rangeOf(200_000));
    expect(await dataBytes(client, 1)).toBe(65_535);
    client.send(FRAME.SETTINGS, 0, 0, setting(SETTING.INITIAL_WINDOW_SIZE, 1000));
    client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(1_000_000));
    client.send(FRAME.WINDOW_UPDATE, 0, 1, uint32(64_535));
    expect(await dataBytes(client, 1)).toBe(0);
    client.send(FRAME.WINDOW_UPDATE, 0, 1, uint32(7));
    expect(await dataBytes(client, 1)).toBe(7);
  });
  test("sends a small response while a large one waits for its window", async () => {
    const client = new FrameClient(calls);
    client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(1000));
    client.call(1, RANGE, rangeOf(200_000));
    await settle();
    client.call(3, PUT, put());
    expect((await client.answers(3, "PutResponse")).messages).toHaveLength(1);
  });
  test("finishes a partial write when the transport drains", async () => {
    const client = new FrameClient(calls);
    await client.frames();
    client.capacity = 10;
    client.call(1, RANGE, rangeOf(5000));
    expect(await client.frames()).toEqual([]);
    client.drain(3000);
    await settle();
    client.drain();
    const { messages } = await client.answers(1, "RangeResponse");
    expect(messages[0]?.kvs[0]?.value.length).toBe(5000);
  });
  test("replenishes the window for large requests", async () => {
    const client = new FrameClient(calls);
    const bytes = framed(put(1_500_000));
    client.open(1, PUT);
    let window = 65_535;
    let connectionWindow = 65_535;
    for (let at = 0; at < bytes.length;) {
      for (const { type, stream, payload } of await client.frames()) {
        if (type !== "WINDOW_UPDATE") continue;
        if (stream === 1) window += payload.readUInt32BE(0);
        else connectionWindow += payload.readUInt32BE(0);
      }
      const size = Math.min(16_384, window, connectionWindow, bytes.length - at);
      expect(size).toBeGreaterThan(0);
      const isLast = at + size === bytes.length;
      client.send(FRAME.DATA, isLast ? FLAG.END_STREAM : 0, 1, bytes.subarray(at, at + size));
      at += size;
      window -= size;
      connectionWindow -= size;
    }
    expect((await client.answers(1, "PutResponse")).messages).toMatchObject([
      { header: { revision: 1_500_000 } },
    ]);
  });
  test("ignores late frames for a closed stream", async () => {
    const client = new FrameClient(calls);
    client.open(1, "KV/Other");
    expect(await client.frameNames()).toContain("RST_STREAM 1");
    client.send(FRAME.DATA, FLAG.END_STREAM, 1, framed(put()));
    client.send(FRAME.WINDOW_UPDATE, 0, 1, uint32(5));
    client.send(FRAME.RST_STREAM, 0, 1, uint32(ERROR.CANCEL));
    client.call(3, PUT, put());
    expect(await client.frameNames()).toEqual(["HEADERS 3", "DATA 3", "HEADERS 3"]);
  });
  test("drains: ends streams, finishes calls, rejects new ones, and closes", async () => {
    const { promise, resolve } = Promise.withResolvers<object>();
    const client = new FrameClient({ ...calls, "/etcdserverpb.KV/Put": () => promise });
    client.call(1, PUT, put());
    client.open(3, "Watch/Watch");
    await client.frames();
    client.connection.drain();
    client.call(5, PUT, put());
    const streams = await client.streams();
    expect([...streams.keys()]).toEqual([0, 3]);
    expect(streams.get(3)?.fields["grpc-message"]).toBe("etcdserver: server stopped");
    expect(client.isEnded).toBe(false);
    resolve({});
    expect((await client.answers(1, "PutResponse")).status).toBe(0);
    expect(client.isEnded).toBe(true);
  });
  test("pings an idle client", async () => {
    const client = new FrameClient(calls);
    await client.frames();
    expect([client.connection.isAlive(), client.connection.isAlive()]).toEqual([true, true]);
    expect(await client.frameNames()).toEqual(["PING 0"]);
    client.send(FRAME.PING, FLAG.ACK, 0, Buffer.alloc(8));
    expect([client.connection.isAlive(), client.connection.isAlive()]).toEqual([true, true]);
    expect(client.connection.isAlive()).toBe(false);
  });
});
