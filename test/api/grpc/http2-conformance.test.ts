/** Rules of RFC 9113 for settings, control frames, header fields and graceful shutdown. */
import { expect, test } from "bun:test";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import type { Calls } from "../../../src/api/etcd/calls";
import { ERROR, FLAG, FRAME, PREFACE, SETTING, WINDOW_MAX } from "../../../src/api/grpc/h2/frames";
import { encodeHeaders } from "../../../src/api/grpc/h2/hpack";
import { listenEtcd } from "../../../src/program/node/client-ports";
import { credentialsOf, ours } from "../../support/certificates";
import { FrameClient, framed, put, setting, uint32 } from "./frame-client";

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

const frame = (type: number, flags: number, stream: number, payload: Uint8Array) =>
  Buffer.concat([
    uint32(payload.length).subarray(1),
    Buffer.of(type, flags),
    uint32(stream),
    payload,
  ]);

test.each(["TCP", "TLS"])("a stop delivers a large response to a slow %s client", async (kind) => {
  const value = new Uint8Array(6_000_000);
  const { cert, key } = credentialsOf({ hosts: ["127.0.0.1"] });
  const port = listenEtcd({
    at: { host: "127.0.0.1", port: 0 },
    calls: { "/etcdserverpb.KV/Put": async () => ({ prev_kv: { value } }) },
    gateway: () => new Response(),
    certificate: kind === "TLS" ? { credentials: { cert, key } } : null,
  });
  const at = { host: "127.0.0.1", port: Number(port.address.split(":")[1]) };
  const socket = kind === "TLS" ? connectTls({ ...at, ca: ours.certificate }) : connect(at);
  const fields = Object.entries({
    ":method": "POST",
    ":scheme": "http",
    ":path": "/etcdserverpb.KV/Put",
    "content-type": "application/grpc",
  }).map(([name, value]) => ({ name, value }));
  socket.write(PREFACE);
  socket.write(frame(FRAME.SETTINGS, 0, 0, setting(SETTING.INITIAL_WINDOW_SIZE, 2 ** 24)));
  socket.write(frame(FRAME.WINDOW_UPDATE, 0, 0, uint32(2 ** 24)));
  socket.write(frame(FRAME.HEADERS, FLAG.END_HEADERS, 1, encodeHeaders(fields)));
  socket.write(frame(FRAME.DATA, FLAG.END_STREAM, 1, framed(put())));
  const parts: Buffer[] = [];
  let stopped: Promise<void> | undefined;
  socket.on("data", (bytes: Buffer) => {
    parts.push(bytes);
    if (bytes.length > 1_000) stopped ??= port.stop(60_000);
    socket.write(frame(FRAME.WINDOW_UPDATE, 0, 0, uint32(bytes.length)));
    socket.pause();
    setTimeout(() => socket.resume(), bytes.length / 20_000);
  });
  await new Promise((resolve) => socket.on("error", resolve).on("close", resolve));
  await stopped;
  const received = Buffer.concat(parts);
  expect(received.length).toBeGreaterThan(value.length);
  expect(received.subarray(-32).toString("latin1")).toContain("grpc-status");
});
