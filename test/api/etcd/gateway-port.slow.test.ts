/** The gateway over HTTP/1.0, HTTP/1.1 and HTTP/2, and what is checked before a body is parsed. */
import { afterEach, describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { type ClientHttp2Session, connect } from "node:http2";
import { connect as connectTcp } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { Gateway } from "../../../src/api/etcd/gateway";
import {
  GATEWAY_BODY_BYTES_MAX,
  GATEWAY_BODY_ITEMS_MAX,
} from "../../../src/api/etcd/message-limits";
import { admit } from "../../../src/api/etcd/service";
import { NESTED_MESSAGES_MAX } from "../../../src/api/grpc/grpc-service";
import { encodeLogin } from "../../../src/api/service/auth/secrets";
import { BODY_BYTES_MAX, SMALL_BODY_BYTES_MAX } from "../../../src/model/limits";
import { JSON_STRUCTURE_MAX } from "../../../src/model/strict-json";
import type { Key } from "../../../src/model/types";
import { type EtcdPortOptions, listenEtcd } from "../../../src/program/node/client-ports";
import { credentialsOf, ours } from "../../support/certificates";
import { until } from "../../support/until";
import { framed, put } from "../grpc/frame-client";
import { serve as serveApi } from "../rest/test-server";
import { testEtcd } from "./test-calls";

const TOO_LARGE = "etcdserver: request is too large";
const NO_USER = "etcdserver: user name is empty";

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

function serve(options: Partial<EtcdPortOptions> = {}) {
  const etcd = testEtcd();
  const errors = etcd.internalErrors;
  const gateway = new Gateway(etcd.service, etcd.calls);
  const port = listenEtcd({
    at: { host: "127.0.0.1", port: 0 },
    calls: etcd.calls,
    admit: (path, headers) => admit(etcd.service, path, headers),
    gateway: (request) => gateway.handle(request),
    ...options,
  });
  closers.push(() => port.stop(0));
  const url = `${options.certificate ? "https" : "http"}://${port.address}`;
  const http2 = () => {
    const session = connect(url, { ca: ours.certificate, ALPNProtocols: ["h2", "http/1.1"] });
    closers.push(() => session.destroy());
    return session;
  };
  return { ...etcd, errors, http2, port, url };
}

/** Adds the account `ann` and turns authentication on. Returns her login. */
async function requireAccounts({ enableAuth }: ReturnType<typeof serve>): Promise<string> {
  await enableAuth({ ann: { write: ["k" as Key] } });
  return encodeLogin({ name: "ann", password: "secret" });
}

/** Sends one request. Trailers are merged into `headers`. */
function request(session: ClientHttp2Session, fields: object, body?: string | Uint8Array) {
  const stream = session.request({ ":method": body === undefined ? "GET" : "POST", ...fields });
  const headers: Record<string, unknown> = {};
  const parts: Buffer[] = [];
  stream.on("response", (received) => Object.assign(headers, received));
  stream.on("trailers", (received) => Object.assign(headers, received));
  stream.on("data", (part: Buffer) => parts.push(part));
  if (body !== undefined) stream.end(body);
  return new Promise<{ headers: typeof headers; text: string }>((resolve, reject) => {
    stream.on("end", () => resolve({ headers, text: Buffer.concat(parts).toString() }));
    stream.on("error", reject);
  });
}

const GRPC_PUT = { ":path": "/etcdserverpb.KV/Put", "content-type": "application/grpc" };

function statusOf(address: string, text: string): Promise<number> {
  const socket = connectTcp(Number(address.split(":")[1]), "127.0.0.1", () => socket.write(text));
  closers.push(() => socket.destroy());
  return new Promise((resolve, reject) => {
    socket.once("data", (bytes) => resolve(Number(bytes.toString().slice(9, 12))));
    socket.on("error", reject);
  });
}

const chunked = (path: string, bytes: number) =>
  `POST ${path} HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n` +
  `${bytes.toString(16)}\r\n${" ".repeat(bytes)}\r\n`;

describe("health checks of load balancers", () => {
  test.each([
    "GET /health HTTP/1.0",
    "GET /health?serializable=true HTTP/1.0",
    "GET /health HTTP/1.1\r\nHost: not a host",
    "GET /readyz HTTP/1.0",
    "GET /metrics HTTP/1.0",
    "HEAD /health HTTP/1.0",
    "OPTIONS /health HTTP/1.0",
    "OPTIONS / HTTP/1.0",
  ])("%j gets 200", async (head) => {
    expect(await statusOf(serve().port.address, `${head}\r\n\r\n`)).toBe(200);
  });

  test("succeed without Host on the API port too", async () => {
    const { address } = serveApi().server;
    expect(await statusOf(address, "GET /readyz HTTP/1.0\r\n\r\n")).toBe(200);
    expect(await statusOf(address, "OPTIONS / HTTP/1.0\r\n\r\n")).toBe(204);
  });
});

test("a TLS client that offers only http/1.0 gets a health check", async () => {
  const { cert, key } = credentialsOf({ hosts: ["127.0.0.1"] });
  const { hostname: host, port } = new URL(
    serve({ certificate: { credentials: { cert, key } } }).url,
  );
  const options = { ca: ours.certificate, ALPNProtocols: ["http/1.0"] };
  const socket = connectTls({ host, port: Number(port), ...options });
  socket.write("GET /health HTTP/1.0\r\n\r\n");
  expect((await socket.toArray()).join("")).toMatch(/^HTTP\/1\.. 200/);
});

describe("over HTTP/2", () => {
  test("a TLS client that offers both protocols gets gRPC, the gateway and metrics", async () => {
    const { cert, key } = credentialsOf({ hosts: ["127.0.0.1"] });
    const session = serve({ certificate: { credentials: { cert, key } } }).http2();
    expect((await request(session, GRPC_PUT, framed(put()))).headers["grpc-status"]).toBe("0");
    const value = Buffer.alloc(1_500_000, 7).toBase64();
    await request(session, { ":path": "/v3/kv/put" }, JSON.stringify({ key: "aw==", value }));
    const { text } = await request(session, { ":path": "/v3/kv/range" }, '{"key":"aw=="}');
    expect(JSON.parse(text).kvs[0].value === value).toBeTrue();
    expect((await request(session, { ":path": "/metrics" })).text).toContain("etcd_server_has");
    const head = await request(session, { ":path": "/health", ":method": "HEAD" });
    expect([head.headers[":status"], head.text]).toEqual([200, ""]);
  });

  test("only the first medium body of a connection waits for a window", async () => {
    const session = serve().http2();
    const body = JSON.stringify({ key: "aw==", value: "A".repeat(10_000) });
    await request(session, { ":path": "/v3/kv/put" }, body);
    await request(session, { ":path": "/v3/kv/put" }, body);
    expect(session.remoteSettings.initialWindowSize).toBeGreaterThan(body.length);
  });

  test("a gateway watch delivers events and ends with its stream", async () => {
    const { http2, node, put } = serve();
    const stream = http2().request({ ":method": "POST", ":path": "/v3/watch" });
    const next = () => new Promise((resolve) => stream.once("data", resolve)).then(String);
    stream.end('{"create_request":{"key":"aw=="}}');
    expect(await next()).toContain('"created":true');
    const [event] = await Promise.all([next(), put("k", "1")]);
    expect(event).toContain('"value":"MQ=="');
    stream.destroy();
    await until(() => node.watchCount === 0);
  });
});

describe("a gateway body", () => {
  const errorOf = async (url: string, body: string) =>
    (await (await fetch(url, { method: "POST", body })).json()).error;

  test("is refused by its declared length before it is sent", async () => {
    const bytes = GATEWAY_BODY_BYTES_MAX + 1;
    const head = `POST /v3/kv/put HTTP/1.0\r\nContent-Length: ${bytes}\r\n\r\n`;
    expect(await statusOf(serve().port.address, head)).toBe(400);
  });

  test("is refused at the limit when it declares no length", async () => {
    const { errors, http2, port } = serve();
    const bytes = GATEWAY_BODY_BYTES_MAX + 1;
    expect(await statusOf(port.address, chunked("/v3/kv/put", bytes))).toBe(400);
    const { text } = await request(http2(), { ":path": "/v3/kv/put" }, " ".repeat(bytes));
    expect([JSON.parse(text).error, errors]).toEqual([TOO_LARGE, []]);
  });

  test("is refused unparsed when it has too many items", async () => {
    const body = `{"success":[${"{},".repeat(GATEWAY_BODY_ITEMS_MAX / 2)} and no JSON`;
    expect(await errorOf(`${serve().url}/v3/kv/txn`, body)).toBe(TOO_LARGE);
  });

  test("is not parsed without an account, and is small for signing in", async () => {
    const etcd = serve();
    await requireAccounts(etcd);
    expect(await errorOf(`${etcd.url}/v3/kv/txn`, "no JSON")).toBe(NO_USER);
    const padded = `{}${" ".repeat(SMALL_BODY_BYTES_MAX)}`;
    expect(await errorOf(`${etcd.url}/v3/auth/authenticate`, padded)).toBe(TOO_LARGE);
  });
});

test("a gRPC message is decoded only after its caller is authenticated", async () => {
  const etcd = serve();
  const token = await requireAccounts(etcd);
  const session = etcd.http2();
  const malformed = framed(Buffer.from([0xff]));
  expect((await request(session, GRPC_PUT, malformed)).headers["grpc-message"]).toBe(NO_USER);
  const wrong = { ...GRPC_PUT, token: encodeLogin({ name: "ann", password: "wrong" }) };
  expect((await request(session, wrong, malformed)).headers["grpc-status"]).toBe("16");
  // The message exceeds the initial window, so it arrives partly before the password is verified.
  const { headers } = await request(session, { ...GRPC_PUT, token }, framed(put(200_000)));
  expect(headers["grpc-status"]).toBe("0");
});

test("decoding of a gRPC request stops at too many nested messages", async () => {
  const compares = Buffer.alloc(2 * (NESTED_MESSAGES_MAX + 1), Buffer.of(0x0a, 0));
  const message = framed(Buffer.concat([compares, Buffer.of(0xff)]));
  const txn = { ...GRPC_PUT, ":path": "/etcdserverpb.KV/Txn" };
  const { headers } = await request(serve().http2(), txn, message);
  expect(headers["grpc-message"]).toBe("etcdserver: too many operations in txn request");
});

test("the API port refuses too many JSON tokens unparsed, but not escapes or spaces", async () => {
  const { url } = serveApi();
  const headers = { "content-type": "application/json" };
  const statusFor = async (body: string) =>
    (await fetch(`${url}/v1/kv/a`, { method: "PUT", headers, body })).status;
  expect(await statusFor(`[${"0,".repeat(JSON_STRUCTURE_MAX / 2)} and no JSON`)).toBe(413);
  expect(await statusFor(`"${'\\u0041\\"'.repeat(500_000)}"`)).toBe(200);
  expect(await statusFor(`[${"0,    \n".repeat(400_000)}0]`)).toBe(200);
});

test("the API port refuses a chunked body at its limit", async () => {
  const { address } = serveApi().server;
  expect(await statusOf(address, chunked("/v1/txn", BODY_BYTES_MAX + 1))).toBe(413);
});

test("the port needs no temporary folder", async () => {
  const folder = mkdtempSync(join(tmpdir(), "balsa-port-"));
  const before = tmpdir();
  closers.push(() => rmSync(folder, { recursive: true }));
  process.env.TMPDIR = folder;
  const { url } = serve();
  process.env.TMPDIR = before;
  expect([(await fetch(`${url}/health`)).status, readdirSync(folder)]).toEqual([200, []]);
});

test("the inner server refuses connections that bypass the port", async () => {
  const { port } = serve();
  expect((await fetch(`http://127.0.0.1:${port.server.port}/health`)).status).toBe(403);
});
