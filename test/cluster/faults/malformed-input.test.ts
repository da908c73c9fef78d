/**
 * Sends the same malformed requests, frames and files to the executable under test and to the
 * source. A native binary is compiled from types that such input may violate, so both must agree.
 */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { join } from "node:path";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { toJson } from "../../../src/api/etcd/protocol/json";
import { METHODS } from "../../../src/api/etcd/protocol/methods";
import { HASH_BYTES } from "../../../src/api/etcd/snapshot/database";
import { FLAG, FRAME } from "../../../src/api/grpc/h2/frames";
import { encodeHeaders } from "../../../src/api/grpc/h2/hpack";
import { crc32 } from "../../../src/base/crc32";
import { RECORD_HEADER_BYTES } from "../../../src/codec/byte-writer";
import { FrameReader, type FrameType, FrameWriter } from "../../../src/codec/frames";
import { encodeHello } from "../../../src/codec/hello";
import { decodePeerMessage, encodePeerMessage } from "../../../src/codec/messages";
import { LEVEL_MAX } from "../../../src/model/levels";
import { clusterId } from "../../../src/model/types";
import { PREAMBLE_BYTES } from "../../../src/store/directory/data-files";
import {
  decodeBlock,
  END_BYTES,
  encodeBlock,
  encodeEnd,
} from "../../../src/store/snapshots/snapshot-format";
import { framed, uint32 } from "../../api/grpc/frame-client";
import { helloOf } from "../../codec/hello-fixture";
import { foreign, messages } from "../../codec/sample-messages";
import { PREVIOUS_RELEASE, unpack } from "../../released/releases";
import { runProgram } from "../../support/run-program";
import { type SeededRandom, seededRandom } from "../../support/seeded-random";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { Connection } from "../etcd/differential/connection";
import { Requests } from "../etcd/differential/requests";
import { type Cluster, withCluster } from "../harness/cluster";
import { environmentOf } from "../harness/command";
import { EXECUTABLE, LAUNCHER } from "../harness/executable";
import { membersBy } from "../harness/members";
import { freePort } from "../harness/ports";
import { sized } from "../harness/size";

const ROUNDS = sized(300, 4_000);
const FILE_ROUNDS = sized(3, 40);
const WRONG_VALUES = [
  undefined,
  null,
  true,
  -1,
  1.5,
  2 ** 53,
  "",
  "toString",
  "\ud800",
  [],
  [null],
  {},
  { length: 1 },
];

/** Returns every copy of `value` in which one part is replaced with a wrong value. */
function withWrongTypes(value: unknown): unknown[] {
  const isLeaf = typeof value !== "object" || value === null || value instanceof Uint8Array;
  if (isLeaf) return WRONG_VALUES;
  const copies = Object.entries(value).flatMap(([name, part]) =>
    withWrongTypes(part).map((wrong) =>
      Array.isArray(value) ? value.with(Number(name), wrong) : { ...value, [name]: wrong },
    ),
  );
  return [...WRONG_VALUES, ...copies];
}

/** Truncates a copy or changes one byte, but none of the zeros that pad files. */
function damage(bytes: Uint8Array, { below, pick }: SeededRandom): Buffer {
  const copy = Buffer.from(bytes);
  const at = pick([...copy.keys()].filter((at) => copy[at] !== 0));
  if (below(5) === 0) return copy.subarray(0, at);
  copy[at] = pick([0, 0x7f, 0x80, 0xff, below(256)]);
  return copy;
}

interface Target {
  readonly cluster: Cluster;
  readonly etcdPort: number;
  readonly executable: string;
  readonly random: SeededRandom;
}

/** Runs `scenario` on a node of each executable. Both must survive and yield the same results. */
async function compare(scenario: (target: Target) => AsyncGenerator<string>): Promise<string> {
  const runs: string[][] = [];
  for (const executable of new Set([LAUNCHER, EXECUTABLE])) {
    const etcdPort = freePort();
    const flags = ["--etcd", `127.0.0.1:${etcdPort}`];
    await withCluster({ size: 1, flags, executable: () => executable }, async (cluster) => {
      const random = seededRandom("malformed input");
      runs.push(await Array.fromAsync(scenario({ cluster, etcdPort, executable, random })));
      await cluster.writable();
      expect(cluster.node(1).log()).not.toMatch(/^\S+ error /m);
      expect(await cluster.node(1).stop()).toBe(0);
    });
  }
  expect(runs.at(-1)).toEqual(runs[0]);
  return runs[0].join("\n");
}

/** Returns the request, the status and, for invalid input, the error. Other bodies contain IDs. */
async function send(port: number, method: string, path: string, json: unknown): Promise<string> {
  const isBatch = path === "/v1/batch";
  const headers = { "content-type": isBatch ? "application/x-ndjson" : "application/json" };
  const body = JSON.stringify(json);
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers, body });
  const isStream = response.headers.get("content-type")?.includes("event-stream");
  const text = isStream ? await response.body.cancel() : await response.text();
  const status = isBatch && text ? JSON.parse(text).status : response.status;
  const result = `${method} ${path} ${body}: ${status} ${status === 400 ? text : ""}`;
  expect(status, result).toBeLessThan(500);
  return result;
}

/** Sends `bytes`, and `more` after the first response. Returns all data until the close. */
const exchange = (port: number, bytes: Uint8Array, more?: Uint8Array) =>
  new Promise<Buffer>((resolve, reject) => {
    const chunks: Buffer[] = [];
    const socket = connect(port, "127.0.0.1", () => socket.write(bytes));
    socket.setTimeout(EVENT_MS_MAX, () =>
      socket.destroy(new Error(`still open after ${(more ?? bytes).toHex()}`)),
    );
    if (more) socket.once("data", () => socket.write(more));
    socket.on("data", (chunk: Buffer) => chunks.push(chunk));
    socket.on(
      "error",
      (error: NodeJS.ErrnoException) => error.code === "ECONNRESET" || reject(error),
    );
    socket.on("close", () => resolve(Buffer.concat(chunks)));
  });

const BATCH_LINES = [
  { get: "a", consistency: "stale", revision: 1 },
  { set: "a", value: "AA==", encoding: "base64", ttl: "1h", if_revision: 0 },
  { set: "b", value: 1, lease: "7", keep_ttl: false },
  { delete: "a", idempotency_key: "second", after: "first" },
  { txn: { if: [{ key: "a", version: 1 }], else: [{ increment: "n", by: 1 }, { delete: "a" }] } },
];

test("REST bodies and batch lines with wrong types", async () => {
  const results = await compare(async function* ({ cluster }) {
    const { apiPort } = cluster.node(1);
    for (const line of BATCH_LINES.flatMap(withWrongTypes))
      yield send(apiPort, "POST", "/v1/batch", line);
    const { paths } = await (await fetch(`http://127.0.0.1:${apiPort}/openapi/json`)).json();
    let names = 0;
    for (const [route, methods] of Object.entries(paths)) {
      // A valid variant would make the node dial a member, or require authentication.
      if (/\/members$|\/enable$/.test(route)) continue;
      for (const [method, { requestBody }] of Object.entries(methods)) {
        const examples = requestBody?.content["application/json"]?.schema?.examples ?? [];
        for (const body of examples.flatMap(withWrongTypes)) {
          yield send(apiPort, method, route.replace(/\{\w+\}/, `${++names}`), body);
        }
      }
    }
  });
  for (const route of ["/v1/batch", "/set", "/v1/txn", "/v1/streams"])
    expect(results).toContain(`${route} [null]: 400`);
});

test("damaged protobuf messages, and wrong types in etcd's JSON gateway", async () => {
  const results = await compare(async function* ({ etcdPort, random }) {
    const requests = new Requests(random, () => 30);
    const session = connectHttp2(`http://127.0.0.1:${etcdPort}`);
    using _ = { [Symbol.dispose]: () => session.destroy() };
    for (let round = 0; round < ROUNDS; round++) {
      const [method, message] = requests.keyCall();
      const path = `/etcdserverpb.KV/${method}`;
      const { request, routes } = METHODS[path];
      const json = random.pick(withWrongTypes(toJson(request, message)));
      yield send(etcdPort, "POST", `/v3${routes[0]}`, json);
      const bytes = damage(encode(request, message), random);
      const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
      yield new Promise<string>((resolve, reject) => {
        const onHeaders = ({ "grpc-status": status, "grpc-message": text = "" }) =>
          status && resolve(`${method} ${bytes.toHex()}: gRPC ${status} ${text}`);
        const stream = session.request(headers).on("error", reject);
        stream.on("response", onHeaders).on("trailers", onHeaders).resume().end(framed(bytes));
      });
    }
  });
  for (const status of [": 200", ": 400", "gRPC 0", "gRPC 3"]) expect(results).toContain(status);
});

const http2Frame = (type: number, flags: number, stream: number, payload = Buffer.alloc(0)) =>
  Buffer.concat([
    uint32(payload.length).subarray(1),
    Buffer.of(type, flags),
    uint32(stream),
    payload,
  ]);

test("damaged HTTP/2 frames and header blocks", async () => {
  const fields = {
    ":method": "POST",
    ":scheme": "http",
    ":path": "/etcdserverpb.KV/Range",
    "content-type": "application/grpc",
  };
  const block = Buffer.from(
    encodeHeaders(Object.entries(fields).map(([name, value]) => ({ name, value }))),
  );
  const results = await compare(async function* ({ etcdPort, random }) {
    const { below, pick } = random;
    for (let round = 0; round < ROUNDS; round++) {
      const payload = Buffer.from(Array.from({ length: below(13) }, () => pick([0, below(256)])));
      const frames = [
        Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
        http2Frame(FRAME.SETTINGS, 0, 0),
        http2Frame(FRAME.HEADERS, FLAG.END_HEADERS, 1, pick([block, damage(block, random)])),
        http2Frame(below(11), below(64), below(4), payload),
        // This error closes a connection that has survived the others.
        http2Frame(FRAME.DATA, 0, 0),
      ];
      const received = await exchange(etcdPort, Buffer.concat(frames));
      for (let at = 0; at < received.length; at += 9 + received.readUIntBE(at, 3)) {
        if (received[at + 3] === FRAME.GOAWAY)
          yield `${round}: error ${received.readUInt32BE(at + 13)} ${received.subarray(at + 17)}`;
      }
    }
  });
  // PROTOCOL_ERROR, FRAME_SIZE_ERROR and COMPRESSION_ERROR.
  for (const code of [1, 6, 9]) expect(results).toContain(`error ${code} `);
});

function peerFrame(type: FrameType, body: Uint8Array): Buffer {
  const [writer, chunks] = [new FrameWriter(), []];
  writer.append(type, body);
  writer.flush((bytes) => chunks.push(Buffer.from(bytes)) && bytes.length);
  return Buffer.concat(chunks);
}

function isMalformed(bytes: Uint8Array): boolean {
  try {
    decodePeerMessage(bytes);
    return false;
  } catch {
    return true;
  }
}

test("a malformed peer message after a valid handshake closes only that link", async () => {
  const results = await compare(async function* ({ cluster, random }) {
    const node = cluster.node(1);
    const id = clusterId((await membersBy(cluster, node)).cluster_id);
    const hello = peerFrame(
      "hello",
      encodeHello(helloOf(2, { clusterId: id, levelMax: LEVEL_MAX })),
    );
    for (let round = 0; round < ROUNDS; round++) {
      const valid = encodePeerMessage(random.pick(messages));
      const mistyped = foreign.pack(random.pick(withWrongTypes(foreign.unpack(valid))));
      // Raft trusts a well-formed message.
      for (const bytes of [mistyped, damage(valid, random)].filter(isMalformed)) {
        const afterHello = Buffer.concat([
          peerFrame("message", bytes),
          peerFrame("ping", Buffer.of()),
        ]);
        const types: string[] = [];
        const received = await exchange(node.options.peerPort, hello, afterHello);
        new FrameReader().read(received, (type) => types.push(type) > 0);
        yield types.join();
      }
    }
  });
  expect(new Set(results.split("\n"))).toEqual(new Set(["helloAccepted"]));
});

/** Damages one block and recomputes all checksums, so that the damage reaches the decoder. */
function damageBackup(file: Buffer, random: SeededRandom): Buffer {
  const records: Uint8Array[] = [];
  for (let at = PREAMBLE_BYTES; at < file.length - END_BYTES; at += records.at(-1).length) {
    records.push(file.subarray(at, at + RECORD_HEADER_BYTES + file.readUInt32BE(at)));
  }
  const at = 1 + random.below(records.length - 1);
  const payload = records[at].subarray(RECORD_HEADER_BYTES);
  records[at] = encodeBlock(payload[0], damage(decodeBlock(payload), random));
  const body = Buffer.concat([file.subarray(0, PREAMBLE_BYTES), ...records]);
  return Buffer.concat([body, encodeEnd({ records: records.length, checksum: crc32(body) })]);
}

/** Returns the node's snapshot in etcd's format, without the hash that would reveal all damage. */
async function etcdDatabase(port: number): Promise<Buffer> {
  const connection = new Connection(port);
  const reply = await connection.call("Snapshot", {}).finally(() => connection.close());
  const chunks = (reply.replies ?? [reply]).map(({ blob }) => Buffer.from(blob, "base64"));
  return Buffer.concat(chunks).subarray(0, -HASH_BYTES);
}

test("damaged backups, archives, etcd snapshots, and input of import and txn", async () => {
  using release = await unpack(PREVIOUS_RELEASE);
  const backup = readFileSync(join(release.folder, "backup.balsa"));
  const path = join(release.folder, "input");
  let database: Buffer;
  const results = await compare(async function* ({ cluster, etcdPort, executable, random }) {
    database ??= await etcdDatabase(etcdPort);
    const run = async (args: string, contents: string | Uint8Array) => {
      writeFileSync(path, contents);
      const command = [executable, ...args.split(" "), path];
      const { exitCode, stderr } = await runProgram(command, { env: environmentOf(cluster.nodes) });
      expect(exitCode, stderr).toBeOneOf([0, 1, 2]);
      expect(stderr).not.toMatch(/TypeError|RangeError|assertion/);
      return `${args}: ${exitCode} ${stderr}`;
    };
    const mistyped = (json: object) => `${JSON.stringify(random.pick(withWrongTypes(json)))}`;
    for (let round = 0; round < FILE_ROUNDS; round++) {
      const compress = random.pick([Bun.gzipSync, Bun.zstdCompressSync]);
      yield run("backup verify", damageBackup(backup, random));
      yield run("backup verify", damage(compress(backup), random));
      yield run("backup verify", damage(database, random));
      yield run("import", mistyped({ key: "a", value: "AA==", encoding: "base64", ttl: "1h" }));
      yield run("txn", mistyped(BATCH_LINES.at(-1).txn));
    }
  });
  for (const failure of ["verify: 1", "import: 2", "txn: 2"]) expect(results).toContain(failure);
});
