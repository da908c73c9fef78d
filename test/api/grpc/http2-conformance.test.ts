/** Rules of RFC 9113 for settings, control frames, header fields and graceful shutdown. */
import { expect, test } from "bun:test";
import type { Calls } from "../../../src/api/etcd/calls";
import { ERROR, FLAG, FRAME, SETTING, WINDOW_MAX } from "../../../src/api/grpc/h2/frames";
import { FrameClient, put, setting, uint32 } from "./frame-client";

const PUT = "KV/Put";
const calls: Calls = { "/etcdserverpb.KV/Put": async () => ({}) };

test.each([0x0104, 0xfe04, 0xfe02, 0xfe05])("the unknown setting %d is ignored", async (id) => {
  for (const value of [0, 2 ** 32 - 1]) {
    const client = new FrameClient(calls);
    client.send(FRAME.SETTINGS, 0, 0, Buffer.concat([uint32(id).subarray(2), uint32(value)]));
    client.call(1, PUT, put());
    expect((await client.answers(1, "PutResponse")).status).toBe(0);
  }
});

test.each([
  ["ENABLE_PUSH 2", "PROTOCOL_ERROR", FRAME.SETTINGS, 0, setting(SETTING.ENABLE_PUSH, 2)],
  ["a small MAX_FRAME_SIZE", "PROTOCOL_ERROR", FRAME.SETTINGS, 0, setting(5, 16_383)],
  ["a large MAX_FRAME_SIZE", "PROTOCOL_ERROR", FRAME.SETTINGS, 0, setting(5, 2 ** 24)],
  ["an overflowing window", "FLOW_CONTROL_ERROR", FRAME.SETTINGS, 0, setting(4, WINDOW_MAX)],
  ["PRIORITY on stream 0", "PROTOCOL_ERROR", FRAME.PRIORITY, 0, Buffer.alloc(5)],
  ["a short PRIORITY", "FRAME_SIZE_ERROR", FRAME.PRIORITY, 1, Buffer.alloc(4)],
  ["GOAWAY on a stream", "PROTOCOL_ERROR", FRAME.GOAWAY, 1, Buffer.alloc(8)],
  ["a short GOAWAY", "FRAME_SIZE_ERROR", FRAME.GOAWAY, 0, Buffer.alloc(7)],
] as const)("%s is a connection error %s", async (_, code, type, stream, payload) => {
  const client = new FrameClient(calls);
  client.open(1, PUT);
  client.send(FRAME.WINDOW_UPDATE, 0, 1, uint32(1));
  client.send(type, 0, stream, payload);
  const goAway = (await client.frames()).find((frame) => frame.type === "GOAWAY");
  expect(goAway?.payload.readUInt32BE(4)).toBe(ERROR[code]);
});

test.each([{ te: "gzip" }, { ":path": "" }, { token: "a\r\nb" }, { token: "a\0" }])(
  "a request with %j is malformed",
  async (fields) => {
    const client = new FrameClient(calls);
    client.open(1, PUT, fields);
    expect(await client.frameNames()).toContain("RST_STREAM 1");
  },
);

test("headers after the end of a request reset its stream", async () => {
  const client = new FrameClient(calls);
  client.call(1, PUT, put());
  client.send(FRAME.HEADERS, FLAG.END_HEADERS | FLAG.END_STREAM, 1);
  const reset = (await client.frames()).find(({ type }) => type === "RST_STREAM");
  expect(reset?.payload.readUInt32BE(0)).toBe(ERROR.STREAM_CLOSED);
});
