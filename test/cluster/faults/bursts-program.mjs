/**
 * Runs on Node. Starts all calls of one burst at once, and prints how many ended with each status.
 * The keys `burst/0` to `burst/9` exist, and a transaction writes one and reads two.
 */
import { randomBytes } from "node:crypto";
import { request as httpRequest } from "node:http";
import grpc from "@grpc/grpc-js";

const { api, kind, valueBytes, calls, connections, apiPort, etcdPort } = JSON.parse(
  process.argv[2],
);
const KEYS = 10;
const value = randomBytes(valueBytes).toString("base64").slice(0, valueBytes);
const times = (count, make) => Array.from({ length: count }, (_, at) => make(at));
const keyOf = (at) => `burst/${at % KEYS}`;
const base64 = (text) => Buffer.from(text).toString("base64");

const varint = (number) =>
  Buffer.from(number < 128 ? [number] : [(number & 127) | 128, ...varint(number >>> 7)]);
/** Encodes protobuf fields, which are numbers, strings or encoded messages. */
const message = (...fields) =>
  Buffer.concat(
    fields.flatMap(([id, field]) =>
      typeof field === "number"
        ? [varint(8 * id), varint(field)]
        : [varint(8 * id + 2), varint(field.length), Buffer.from(field)],
    ),
  );
const raw = (bytes) => bytes;

/** Counts the bytes of a watch. `done` resolves once it has all values, or is closed. */
function follow(stream, bytesMin) {
  let bytes = 0;
  return {
    ready: new Promise((resolve) => stream.once("data", resolve)),
    done: new Promise((resolve) => {
      stream.on("data", ({ length }) => {
        bytes += length;
        if (bytes >= bytesMin) resolve("ok");
      });
      stream.on("error", () => resolve("closed")).on("end", () => resolve("closed"));
    }),
  };
}

function grpcApi() {
  const options = { "grpc.use_local_subchannel_pool": 1, "grpc.enable_retries": 0 };
  const clients = times(
    connections,
    () => new grpc.Client(`127.0.0.1:${etcdPort}`, grpc.credentials.createInsecure(), options),
  );
  const put = (at, ...more) => message([1, keyOf(at)], [2, value], ...more);
  const range = (at) => message([1, keyOf(at)]);
  const txn = (at) => message([2, message([2, put(at, [4, 1])])], [2, message([1, range(at + 1)])]);
  const unary = (method, encode) => {
    const requests = times(KEYS, (at) => encode(at));
    return (at) =>
      new Promise((resolve) => {
        const path = `/etcdserverpb.KV/${method}`;
        const done = (error) => resolve(error?.details ?? "ok");
        clients[at % connections].makeUnaryRequest(path, raw, raw, requests[at % KEYS], done);
      });
  };
  return {
    get: unary("Range", range),
    put: unary("Put", put),
    txn: unary("Txn", txn),
    watch(at) {
      const stream = clients[at].makeBidiStreamRequest("/etcdserverpb.Watch/Watch", raw, raw);
      stream.write(message([1, message([1, "burst/"], [2, "burst0"])]));
      return stream;
    },
  };
}

/** Each request has its own connection. */
const send = (port, method, path, body) =>
  new Promise((resolve, reject) => {
    const options = { host: "127.0.0.1", port, method, path, agent: false };
    httpRequest(options, resolve).on("error", reject).end(body);
  });

/** Returns a function that sends a request, reads all of its response, and returns the status. */
function poster(port, path, bodyOf) {
  const bodies = times(KEYS, (at) => Buffer.from(bodyOf(at)));
  return (at) => send(port, "POST", path, bodies[at % KEYS]).then(statusOf, ({ code }) => code);
}

const statusOf = (response) =>
  new Promise((resolve) => {
    const status = response.statusCode === 200 ? "ok" : response.statusCode;
    response.on("error", () => resolve("closed")).on("end", () => resolve(status));
    response.resume();
  });

function gatewayApi() {
  const put = (at) => ({ key: base64(keyOf(at)), value: base64(value) });
  const range = (at) => ({ key: base64(keyOf(at)) });
  const txn = (at) => ({
    success: [{ request_put: { ...put(at), prev_kv: true } }, { request_range: range(at + 1) }],
  });
  const post = (name, body) => poster(etcdPort, `/v3/kv/${name}`, (at) => JSON.stringify(body(at)));
  const create = { create_request: { key: base64("burst/"), range_end: base64("burst0") } };
  return {
    get: post("range", range),
    put: post("put", put),
    txn: post("txn", txn),
    flood: post("txn", txn),
    watch: () => send(etcdPort, "POST", "/v3/watch", JSON.stringify(create)),
  };
}

const httpTxn = (at) => ({
  then: [{ get: keyOf(at) }, { set: keyOf(at), value }, { get: keyOf(at + 1) }],
});

function httpApi() {
  const post = (path, body) =>
    poster(apiPort, `${path}?timeout=60s`, (at) => JSON.stringify(body(at)));
  return {
    get: (at) =>
      send(apiPort, "GET", `/v1/kv/${keyOf(at)}?timeout=60s`).then(statusOf, ({ code }) => code),
    put: post("/set", (at) => ({ key: keyOf(at), value })),
    txn: post("/v1/txn", httpTxn),
    watch: () => send(apiPort, "GET", "/v1/watch?prefix=burst/"),
  };
}

/** Each connection sends one batch with its part of the calls. */
function batchApi() {
  const post = (line) =>
    poster(apiPort, "/v1/batch?timeout=60s", (first) =>
      times(calls / connections, (at) => `${JSON.stringify(line(first + at))}\n`).join(""),
    );
  return {
    get: post((at) => ({ get: keyOf(at) })),
    put: post((at) => ({ set: keyOf(at), value })),
    txn: post((at) => ({ txn: httpTxn(at) })),
  };
}

/** Each connection watches, and then `calls` values are written. */
async function watch(client) {
  const streams = await Promise.all(times(connections, client.watch));
  const watches = streams.map((stream) => follow(stream, calls * valueBytes));
  await Promise.all(watches.map(({ ready }) => ready));
  await Promise.all(times(calls, client.put));
  return Promise.all(watches.map(({ done }) => done));
}

const client = { grpc: grpcApi, gateway: gatewayApi, http: httpApi, batch: batchApi }[api]();
const requests = api === "batch" ? connections : calls;
const statuses = await (kind === "watch"
  ? watch(client)
  : Promise.all(times(requests, client[kind])));
const counts = {};
for (const status of statuses) counts[status] = (counts[status] ?? 0) + 1;
process.stdout.write(JSON.stringify(counts), () => process.exit());
