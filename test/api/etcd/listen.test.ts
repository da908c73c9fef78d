import { afterEach, describe, expect, test } from "bun:test";
import { connect, type SecureClientSessionOptions } from "node:http2";
import type { Calls } from "../../../src/api/etcd/calls";
import { encode } from "../../../src/api/etcd/protocol/binary";
import type { Listener } from "../../../src/platform/net/listener";
import { type EtcdPortOptions, listenEtcd } from "../../../src/program/node/client-ports";
import { credentialsOf, ours, theirs } from "../../support/certificates";
import { framed, put } from "../grpc/frame-client";

/** Responds with the name in the client's certificate. */
const calls: Calls = {
  "/etcdserverpb.KV/Put": async (_, { certificateName }) => ({
    prev_kv: { key: Buffer.from(certificateName ?? "nobody") },
  }),
  "/etcdserverpb.Watch/Watch": async function* (_, { signal }) {
    yield {};
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
  },
};
/** Echoes the request body. */
const gateway = async (request: Request) => new Response(await request.arrayBuffer());

const ports: Listener[] = [];
afterEach(() => Promise.all(ports.splice(0).map((port) => port.stop(0))));

function listen(options: Partial<EtcdPortOptions> = {}): Listener {
  const port = listenEtcd({ at: { host: "127.0.0.1", port: null }, calls, gateway, ...options });
  ports.push(port);
  return port;
}

/** Makes one call, and returns the response body as text. */
async function call(url: string, options: SecureClientSessionOptions = {}): Promise<string> {
  const session = connect(url, options);
  const request = session.request({
    ":method": "POST",
    ":path": "/etcdserverpb.KV/Put",
    "content-type": "application/grpc",
  });
  const body: Buffer[] = [];
  request.on("data", (part: Buffer) => body.push(part));
  const ended = new Promise((resolve, reject) => {
    request.on("end", resolve);
    request.on("error", reject);
    session.on("error", reject);
  });
  request.end(framed(put()));
  await ended;
  session.close();
  return Buffer.concat(body).toString("latin1");
}

const answerTo = (name: string) =>
  framed(encode("PutResponse", { prev_kv: { key: Buffer.from(name) } })).toString("latin1");

describe("the port for etcd's clients", () => {
  test("serves gRPC and proxies HTTP/1.1, including large bodies", async () => {
    const { address } = listen();
    expect(await call(`http://${address}`)).toBe(answerTo("nobody"));
    const body = new Uint8Array(5_000_000).fill(7);
    const echoed = await fetch(`http://${address}/v3/kv/put`, { method: "POST", body });
    expect(Buffer.compare(await echoed.bytes(), body)).toBe(0);
  });
  test("serves both protocols over TLS, and reads the name in a client certificate", async () => {
    const credentials = credentialsOf({ hosts: ["localhost"] });
    const { address } = listen({ certificate: { credentials } });
    const url = `https://localhost:${address.split(":")[1]}`;
    const tls = credentialsOf({ name: "ada" });
    expect(await call(url, tls)).toBe(answerTo("ada"));
    const echoed = await fetch(url, { method: "POST", body: "hello", tls });
    expect(await echoed.text()).toBe("hello");
    expect(call(url, { ca: ours.certificate })).rejects.toThrow();
  });
  test("presents a renewed certificate to new connections", async () => {
    const certificateOf = (authority: typeof ours) => {
      const { cert, key } = credentialsOf({ hosts: ["127.0.0.1"], authority });
      return { cert, key };
    };
    const certificate = { credentials: certificateOf(ours) };
    const port = listen({ certificate });
    const url = `https://${port.address}`;
    expect(await call(url, { ca: ours.certificate })).toBe(answerTo("nobody"));
    certificate.credentials = certificateOf(theirs);
    expect(await call(url, { ca: theirs.certificate })).toBe(answerTo("nobody"));
    await expect(call(url, { ca: ours.certificate })).rejects.toThrow();
  });

  test("reports that its address is in use", () => {
    const port = Number(listen().address.split(":")[1]);
    expect(() => listen({ at: { host: "127.0.0.1", port } })).toThrow("is in use");
  });
  test("stops immediately if clients are only watching or waiting", async () => {
    const port = listen();
    const session = connect(`http://${port.address}`);
    const watch = session.request({
      ":method": "POST",
      ":path": "/etcdserverpb.Watch/Watch",
      "content-type": "application/grpc",
    });
    const ended = new Promise((resolve) => watch.on("end", resolve));
    await new Promise((resolve) => watch.once("data", resolve));
    await fetch(`http://${port.address}`);
    const startMs = performance.now();
    await port.stop(60_000);
    await ended;
    expect(performance.now() - startMs).toBeLessThan(30_000);
    session.close();
  });
});
