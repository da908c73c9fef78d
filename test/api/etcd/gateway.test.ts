/** The JSON gateway on a real port, with requests as real clients send them. */
import { afterEach, expect, test } from "bun:test";
import { connect } from "node:net";
import type { Calls } from "../../../src/api/etcd/calls";
import { etcdError } from "../../../src/api/etcd/errors";
import { Gateway } from "../../../src/api/etcd/gateway";
import type { Listener } from "../../../src/platform/net/listener";
import { listenEtcd } from "../../../src/program/node/client-ports";
import { until } from "../../support/until";
import { testEtcd } from "./test-calls";

const ports: Listener[] = [];
afterEach(async () => {
  await Promise.all(ports.splice(0).map((port) => port.stop(0)));
});

const base64 = (text: string) => Buffer.from(text, "latin1").toString("base64");

function serve(options = {}) {
  const world = testEtcd(options);
  const errors = world.internalErrors;
  const gateway = new Gateway(world.service, world.calls);
  const port = listenEtcd({
    at: { host: "127.0.0.1", port: 0 },
    calls: world.calls,
    gateway: (request) => gateway.handle(request),
  });
  ports.push(port);
  const fetchAt = (path: string, init?: RequestInit) =>
    fetch(`http://${port.address}${path}`, init);
  const post = (path: string, body: string) => fetchAt(path, { method: "POST", body });
  const send = async (path: string, body: string) => (await post(path, body)).json();
  return { ...world, address: port.address, send, errors, fetchAt, post };
}

test("encodes keys and values as base64 and numbers as strings, and omits zeros", async () => {
  const { send } = serve();
  await send("/v3/kv/put", `{"key":"${base64("k")}","value":"${base64("\xff")}"}`);
  const header = { cluster_id: "12648430", member_id: "1", revision: "2", raft_term: "1" };
  const item = {
    key: "aw==",
    create_revision: "2",
    mod_revision: "2",
    version: "1",
    value: "/w==",
  };
  expect(await send("/v3beta/kv/range", '{"key":"aw==","serializable":true}')).toEqual({
    header,
    kvs: [item],
    count: "1",
  });
  expect(await send("/v3/kv/txn", '{"compare":[{"key":"aw==","target":"MOD"}]}')).toEqual({
    header,
  });
});

test("rejects an unencoded key if base64 decoding would drop bits", async () => {
  const { send, post } = serve();
  for (const key of ["name5", "name6", "fop", "a b", "YQ=a"]) {
    expect((await post("/v3/kv/put", `{"key":"${key}","value":"aw=="}`)).status).toBe(400);
  }
  for (const key of ["_-8=", "/+8", "_-8", ""]) {
    await send("/v3/kv/put", `{"key":"aw","value":"${key}"}`);
    const { kvs } = await send("/v3/kv/range", '{"key":"aw"}');
    expect(kvs[0].value).toBe(key === "" ? undefined : "/+8=");
  }
});

test("errors have a code, an HTTP status, and the text in both error and message", async () => {
  const { fetchAt, post } = serve();
  const refused = async (path: string, body: string) => {
    const response = await post(path, body);
    return [response.status, await response.json()];
  };
  const described = (code: number, message: string) => ({ error: message, message, code });
  expect(await refused("/v3/lease/revoke", '{"ID":7587869274423312396}')).toEqual([
    404,
    described(5, "etcdserver: requested lease not found"),
  ]);
  expect(await refused("/v3/kv/range", "{}")).toEqual([
    400,
    described(3, "etcdserver: key is not provided"),
  ]);
  expect((await refused("/v3/kv/range", "{"))[0]).toBe(400);
  expect((await post("/v3/nothing", "{}")).status).toBe(404);
  expect((await fetchAt("/v3/kv/range")).status).toBe(405);
  const fromPage = { method: "POST", body: "{}", headers: { origin: "http://example.com" } };
  expect((await fetchAt("/v3/kv/range", fromPage)).status).toBe(403);
});

test("/version and /health use etcd's format", async () => {
  const { fetchAt, node } = serve({ nodes: 3 });
  expect(await (await fetchAt("/version")).json()).toMatchObject({ etcdcluster: "3.5.0" });
  expect(await (await fetchAt("/health")).json()).toMatchObject({ health: "true" });
  node.isolate();
  const response = await fetchAt("/health");
  expect([response.status, await response.json()]).toMatchObject([503, { health: "false" }]);
  // This probe checks only the node itself, because a restart would not restore a leader.
  expect((await fetchAt("/health?exclude=NOSPACE&serializable=true")).status).toBe(200);
  expect((await fetchAt("/livez")).status).toBe(200);
  const unready = await fetchAt("/readyz");
  expect([unready.status, await unready.text()]).toEqual([
    503,
    expect.stringMatching(/1 reachable.*\n$/),
  ]);
});

test("metrics include Balsa's names and the etcd names that alerts use", async () => {
  const { fetchAt, node } = serve();
  const lines = (await (await fetchAt("/metrics")).text()).split("\n");
  for (const line of [
    `balsa_commit_index ${node.startIndex}`,
    `etcd_server_proposals_committed_total ${node.startIndex}`,
    "etcd_server_has_leader 1",
    "etcd_mvcc_db_total_size_in_bytes 1",
  ]) {
    expect(lines).toContain(line);
  }
});

test("metrics require an account when authentication is on, but health does not", async () => {
  const { enableAuth, fetchAt } = serve();
  const token = await enableAuth();
  const statusOf = async (path: string, authorization = "") =>
    (await fetchAt(path, { headers: { authorization } })).status;
  expect(await statusOf("/metrics", `Bearer ${token}`)).toBe(200);
  expect(await statusOf("/metrics")).toBe(401);
  expect(await statusOf("/metrics", "Bearer balsa_other")).toBe(401);
  expect(await statusOf("/health")).toBe(200);
});

/** Returns the raw chunks of a response. `fetch` would merge those that arrive together. */
async function* chunksOf(address: string, path: string, body: string): AsyncGenerator<string> {
  const [hostname = "", port] = address.split(":");
  const socket = connect(Number(port), hostname);
  socket.write(
    `POST ${path} HTTP/1.1\r\nHost: ${address}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  );
  let received = "";
  try {
    for await (const part of socket) {
      received += part;
      if (received.startsWith("HTTP")) received = received.slice(received.indexOf("\r\n\r\n") + 4);
      for (
        let size = /^([0-9a-f]+)\r\n/.exec(received);
        size;
        size = /^([0-9a-f]+)\r\n/.exec(received)
      ) {
        const end = size[0].length + Number.parseInt(size[1] ?? "", 16);
        if (received.length < end + 2) break;
        yield received.slice(size[0].length, end);
        received = received.slice(end + 2);
      }
    }
  } finally {
    socket.destroy();
  }
}

test("each watch response is one chunk and one line", async () => {
  const { address, node, put } = serve();
  const request = `{"create_request":{"key":"${base64("k")}"}}`;
  const chunks = chunksOf(address, "/v3/watch", request);
  const next = async () => (await chunks.next()).value ?? "";
  expect(JSON.parse(await next()).result).toMatchObject({ created: true });
  await Promise.all([put("k", "1"), put("k", "2")]);
  for (const value of ["1", "2"]) {
    const line = await next();
    expect(line).toEndWith("}\n");
    expect(JSON.parse(line).result.events).toMatchObject([{ kv: { value: base64(value) } }]);
  }
  expect(node.watchCount).toBe(1);
  await chunks.return(undefined);
  await until(() => node.watchCount === 0);
});

test("a keepalive gets one response, with no TTL if the lease is gone", async () => {
  const { send } = serve();
  const { ID } = await send("/v3/lease/grant", '{"TTL":"30"}');
  const kept = await send("/v3/lease/keepalive", `{"ID":"${ID}"}`);
  expect(kept.result).toMatchObject({ ID, TTL: "30" });
  const { result } = await send("/v3/lease/keepalive", '{"ID":"999"}');
  expect("TTL" in result).toBeFalse();
});

test("watches are cancelled whenever their clients disconnect", async () => {
  const { fetchAt, node } = serve();
  const body = `{"create_request":{"key":"${base64("k")}"}}`;
  const watchFor = async (ms: number): Promise<void> => {
    const signal = AbortSignal.timeout(ms);
    const response = await fetchAt("/v3/watch", { method: "POST", body, signal }).catch(() => null);
    await response?.text().catch(() => {});
  };
  await Promise.all(Array.from({ length: 60 }, (_, at) => watchFor(at)));
  for (let turn = 0; turn < 100 && node.watchCount > 0; turn++) await Bun.sleep(10);
  expect(node.watchCount).toBe(0);
});

test("a stream that the node aborts ends with the reason", async () => {
  const calls: Calls = {
    "/etcdserverpb.Watch/Watch": async function* (_, context) {
      yield { created: true };
      context.abort(etcdError("noLeader"));
    },
  };
  const request = new Request("http://localhost/v3/watch", { method: "POST", body: "{}" });
  const response = await new Gateway(testEtcd().service, calls).handle(request);
  const lines = (await response.text()).trimEnd().split("\n");
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    { result: { created: true } },
    { error: { grpc_code: 14, http_code: 503, message: "etcdserver: no leader" } },
  ]);
});
