import { describe, expect, spyOn, test } from "bun:test";
import type { Calls } from "../../../src/api/etcd/calls";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { HEADER_BYTES_MAX, IDLE_FRAMES_MAX } from "../../../src/api/grpc/h2/connection";
import { HEADER_BLOCK_BYTES_MAX } from "../../../src/api/grpc/h2/frame-reader";
import { ERROR, FLAG, FRAME, SETTING } from "../../../src/api/grpc/h2/frames";
import { STREAMS_MAX } from "../../../src/api/grpc/h2/intake";
import { testEtcd } from "../etcd/test-calls";
import { FrameClient, framed, put, setting, settle, uint32 } from "./frame-client";

const PUT = "KV/Put";

/** A put responds immediately, and a watch never responds. */
const calls: Calls = {
  "/etcdserverpb.KV/Put": async ({ value }) => ({ header: { revision: value.length } }),
  "/etcdserverpb.Watch/Watch": async function* (requests) {
    for await (const _ of requests) yield {};
  },
};

/** Returns the GOAWAY code that a connection gets for a protocol violation. */
async function goAwayOf(client: FrameClient): Promise<{ code: number; text: string } | null> {
  const last = (await client.frames()).find(({ type }) => type === "GOAWAY");
  if (last === undefined) return null;
  return { code: last.payload.readUInt32BE(4), text: last.payload.subarray(8).toString() };
}

describe("a client that breaks the protocol", () => {
  const cases: Readonly<
    Record<string, readonly [code: keyof typeof ERROR, act: (client: FrameClient) => void]>
  > = {
    "a frame that is too large": [
      "FRAME_SIZE_ERROR",
      (client) => client.send(FRAME.DATA, 0, 1, Buffer.alloc(16_385)),
    ],
    "a ping of the wrong size": ["FRAME_SIZE_ERROR", (client) => client.send(FRAME.PING, 0, 0)],
    "data for a stream that isn't open": [
      "PROTOCOL_ERROR",
      (client) => client.send(FRAME.DATA, 0, 1),
    ],
    "a stream with an even number": ["PROTOCOL_ERROR", (client) => client.open(2, PUT)],
    "a frame within a header block": [
      "PROTOCOL_ERROR",
      (client) => {
        client.send(FRAME.HEADERS, 0, 1);
        client.send(FRAME.PING, 0, 0, Buffer.alloc(8));
      },
    ],
    "more padding than payload": [
      "PROTOCOL_ERROR",
      (client) => client.send(FRAME.DATA, FLAG.PADDED, 1, Buffer.from([9, 0])),
    ],
    "a window that is too large": [
      "FLOW_CONTROL_ERROR",
      (client) => client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(2 ** 31 - 1)),
    ],
    "a header block that can't be read": [
      "COMPRESSION_ERROR",
      (client) => client.send(FRAME.HEADERS, FLAG.END_HEADERS, 1, Buffer.from([0x80])),
    ],
    "an endless header block": [
      "ENHANCE_YOUR_CALM",
      (client) => {
        client.send(FRAME.HEADERS, 0, 1);
        const part = Buffer.alloc(HEADER_BLOCK_BYTES_MAX / 4);
        for (let at = 0; at < 4; at++) client.send(FRAME.CONTINUATION, 0, 1, part);
      },
    ],
    "a flood of pings": [
      "ENHANCE_YOUR_CALM",
      (client) => {
        const ping = Buffer.alloc(8);
        for (let at = 0; at <= IDLE_FRAMES_MAX; at++) client.send(FRAME.PING, 0, 0, ping);
      },
    ],
    "a flood of calls that are cancelled": [
      "ENHANCE_YOUR_CALM",
      (client) => {
        for (let stream = 1; stream <= 2 * IDLE_FRAMES_MAX + 3; stream += 2) {
          client.open(stream, "Watch/Watch");
          client.send(FRAME.RST_STREAM, 0, stream, uint32(ERROR.CANCEL));
        }
      },
    ],
  };
  for (const [what, [code, act]] of Object.entries(cases)) {
    test(`by ${what} gets GOAWAY and is disconnected`, async () => {
      const client = new FrameClient(calls);
      // All of it happens within a second, however slow the machine is.
      const clock = spyOn(performance, "now").mockReturnValue(1_000);
      act(client);
      clock.mockRestore();
      expect((await goAwayOf(client))?.code).toBe(ERROR[code]);
      expect(client.isEnded).toBe(true);
    });
  }
  test("by malformed fields loses only that stream", async () => {
    const client = new FrameClient(calls);
    client.open(1, PUT, { Upper: "case" });
    client.open(3, PUT, { connection: "close" });
    client.call(5, PUT, put());
    const frameNames = await client.frameNames();
    expect(frameNames.filter((frame) => frame.startsWith("RST"))).toEqual([
      "RST_STREAM 1",
      "RST_STREAM 3",
    ]);
    expect(frameNames).toContain("DATA 5");
  });
  test("by exceeding its window loses only that stream", async () => {
    const client = new FrameClient({
      ...calls,
      "/etcdserverpb.Watch/Watch": async function* () {
        await new Promise(() => {});
        yield {};
      },
    });
    client.open(1, "Watch/Watch");
    const request = framed(
      encode("WatchRequest", { create_request: { key: Buffer.alloc(16_000) } }),
    );
    // Until it reads the settings, a client has the default window besides the granted one.
    for (let at = 0; at < 9; at++) client.send(FRAME.DATA, 0, 1, request);
    expect(await client.frameNames()).toContain("RST_STREAM 1");
  });
});

test("a watch that is cancelled immediately leaks nothing", async () => {
  const { calls: served, node } = testEtcd();
  const client = new FrameClient(served);
  client.open(1, "Watch/Watch");
  const create = encode("WatchRequest", { create_request: { key: Buffer.from("k") } });
  client.send(FRAME.DATA, 0, 1, framed(create));
  client.send(FRAME.RST_STREAM, 0, 1, uint32(ERROR.CANCEL));
  await settle();
  expect(node.watchCount).toBe(0);
});

test("calls that are cancelled during the request or response free their slots", async () => {
  const client = new FrameClient(calls);
  client.send(FRAME.SETTINGS, 0, 0, setting(SETTING.INITIAL_WINDOW_SIZE, 0));
  client.call(1, PUT, put());
  expect(await client.frameNames()).toContain("HEADERS 1");
  client.send(FRAME.RST_STREAM, 0, 1, uint32(ERROR.CANCEL));
  client.open(3, PUT);
  client.send(FRAME.RST_STREAM, 0, 3, uint32(ERROR.CANCEL));
  client.connection.drain();
  await settle();
  expect(client.isEnded).toBeTrue();
});

describe("limits of a connection", () => {
  test("apply to streams, including a call that continues after a reset", async () => {
    const client = new FrameClient({
      "/etcdserverpb.KV/Put": () => new Promise(() => {}),
    });
    const request = put();
    for (let at = 0; at < STREAMS_MAX; at++) {
      client.call(2 * at + 1, PUT, request);
      if (at < 100) client.send(FRAME.RST_STREAM, 0, 2 * at + 1, uint32(ERROR.CANCEL));
    }
    client.call(2 * STREAMS_MAX + 1, PUT, put());
    const reset = (await client.frames()).filter(({ type }) => type === "RST_STREAM");
    expect(reset.map(({ stream }) => stream)).toEqual([2 * STREAMS_MAX + 1]);
    expect(reset[0]?.payload.readUInt32BE(0)).toBe(ERROR.REFUSED_STREAM);
  });
  test("let a client end all its watches at once", async () => {
    const client = new FrameClient(calls);
    const create = framed(encode("WatchRequest", { create_request: { key: Buffer.from("k") } }));
    const streams = Array.from({ length: IDLE_FRAMES_MAX + 1 }, (_, at) => 2 * at + 1);
    for (const stream of streams) {
      client.open(stream, "Watch/Watch");
      client.send(FRAME.DATA, 0, stream, create);
    }
    expect((await client.streams()).size).toBeGreaterThan(IDLE_FRAMES_MAX);
    for (const stream of streams) {
      client.send(FRAME.RST_STREAM, 0, stream, uint32(ERROR.CANCEL));
    }
    expect(await goAwayOf(client)).toBeNull();
  });
  test("apply to header fields, without affecting later calls", async () => {
    const client = new FrameClient(calls);
    client.call(1, PUT, put(), { large: "x".repeat(HEADER_BYTES_MAX) });
    client.call(3, PUT, put());
    expect((await client.streams()).get(3)?.fields["grpc-status"]).toBe("0");
  });
});
