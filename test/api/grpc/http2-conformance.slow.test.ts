/** The slow cases of `http2-conformance.test.ts`. */
import { expect, test } from "bun:test";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { FLAG, FRAME, PREFACE, SETTING } from "../../../src/api/grpc/h2/frames";
import { encodeHeaders } from "../../../src/api/grpc/h2/hpack";
import { listenEtcd } from "../../../src/program/node/client-ports";
import { credentialsOf, ours } from "../../support/certificates";
import { framed, put, setting, uint32 } from "./frame-client";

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
