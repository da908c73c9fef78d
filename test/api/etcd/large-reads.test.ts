/** Reads that run in slices, and responses that are copied from the store while they are sent. */

import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { Gateway } from "../../../src/api/etcd/gateway";
import { encode, protobuf } from "../../../src/api/etcd/protocol/binary";
import { toJson, toJsonPieces } from "../../../src/api/etcd/protocol/json";
import { METHODS } from "../../../src/api/etcd/protocol/methods";
import { ERROR, FRAME } from "../../../src/api/grpc/h2/frames";
import { LazySequence } from "../../../src/base/sequence";
import { runToEnd } from "../../../src/base/sliced";
import { LIST_ITEMS_MAX } from "../../../src/model/limits";
import { inspect } from "../../support/inspect";
import { FrameClient, settle, uint32 } from "../grpc/frame-client";
import { ALL, filled, KEYS, overGrpc, receive, TINY } from "./large-reads-setup";
import { bytes, testEtcd } from "./test-calls";

async function overGateway({ calls, service }, path, request) {
  const method = METHODS[`/etcdserverpb.${path}`];
  const body = JSON.stringify(toJson(method.request, request));
  const url = `http://localhost/v3${method.routes[0]}`;
  const response = await new Gateway(service, calls).handle(
    new Request(url, { method: "POST", body }),
  );
  return { status: `${response.status}`, body: await response.text() };
}

const REQUESTS = [
  ["KV/Range", ALL],
  ["KV/Range", { ...ALL, sort_target: "VALUE", sort_order: "DESCEND", limit: 9, keys_only: true }],
  ["KV/Range", { ...ALL, min_mod_revision: 30, revision: 36 }],
  ["KV/Range", { ...ALL, count_only: true, revision: 9 }],
  [
    "KV/Txn",
    {
      compare: [{ ...ALL, target: "VERSION", version: 1 }],
      success: [{ request_txn: { success: [{ request_range: ALL }] } }, { request_txn: {} }],
    },
  ],
  [
    "KV/Txn",
    {
      success: [{ request_put: { key: bytes("k1"), prev_kv: true } }, { request_range: ALL }],
    },
  ],
  ["KV/DeleteRange", { ...ALL, prev_kv: true }],
];

test.each([
  ["gRPC", overGrpc, "0"],
  ["the gateway", overGateway, "200"],
])("%s sends the same bytes in slices as at once", async (_, send, status) => {
  const [whole, sliced] = [await filled(), await filled(TINY)];
  for (const [path, request] of REQUESTS) {
    const expected = await send(whole, path, request);
    expect(expected.status).toBe(status);
    expect(await send(sliced, path, request)).toEqual(expected);
  }
});

test("lists all keys of a lease in slices", async () => {
  const { body } = await overGateway(await filled(TINY), "Lease/LeaseTimeToLive", {
    ID: 7n,
    keys: true,
  });
  expect(new Set(JSON.parse(body).keys).size).toBe(KEYS);
});

test("lists more leases than fit on a page", async () => {
  const etcd = testEtcd();
  const ids = Array.from({ length: LIST_ITEMS_MAX + 5 }, (_, at) => BigInt(at + 1));
  const grant = (ID) => etcd.call("/etcdserverpb.Lease/LeaseGrant", { ID, TTL: 600 });
  await Promise.all(ids.toReversed().map(grant));
  const { body } = await overGateway(etcd, "Lease/LeaseLeases", {});
  expect(JSON.parse(body).leases.map(({ ID }) => BigInt(ID))).toEqual(ids);
  expect(etcd.node.seen("leases")).toHaveLength(2);
});

test("a cancelled call releases its revision", async () => {
  const etcd = await filled(TINY, 150_000);
  const client = new FrameClient(etcd.calls);
  client.call(1, "KV/Range", encode("RangeRequest", ALL));
  await settle();
  await etcd.eraseHistory();
  expect(etcd.heldVersions()).toBeGreaterThan(0);
  client.send(FRAME.RST_STREAM, 0, 1, uint32(ERROR.CANCEL));
  for (let turn = 0; turn < 3; turn++) await settle();
  expect(etcd.heldVersions()).toBe(0);
});

test("a stalled client loses its revision after the time limit, and gets an error", async () => {
  const etcd = await filled(TINY, 150_000);
  const client = new FrameClient(etcd.calls);
  client.call(1, "KV/Txn", encode("TxnRequest", { success: [{ request_range: ALL }] }));
  await settle();
  await etcd.eraseHistory();
  etcd.node.cluster.run(defaultLimits.readPinMsMax);
  expect(etcd.heldVersions()).toBe(0);
  expect((await receive(client)).status).not.toBe("0");
});

test("concurrent writes with long results all complete", async () => {
  const etcd = await filled({ readSliceUnits: 3 });
  const write = (at) =>
    etcd.txn({ success: [{ request_put: { key: bytes(`k-${at}`) } }, { request_range: ALL }] });
  const responses = await Promise.all([1, 2, 3].map(write));
  const counts = responses.map((one) => one.responses[1].response_range.kvs.length);
  expect(counts).toEqual([KEYS + 1, KEYS + 2, KEYS + 3]);
});

test("a long read leaves turns to other events, and fails if the node stops", async () => {
  const { node } = await filled({ readSliceUnits: 3 });
  const { actor } = node.simulated.running;
  const results = [];
  const read = (span) =>
    inspect(actor).reader.range({ ...span, consistency: "stale" }, { timeoutMs: 1000 }, (end) =>
      results.push(end),
    );
  read({ key: "k", end: "l" });
  for (let step = 0; step < 3; step++) node.cluster.step(node.cluster.clock.nowMs + 1);
  read({ key: "k1", end: null });
  expect(results).toMatchObject([{ items: [{ key: "k1" }] }]);
  inspect(actor).reader.stop();
  expect(results[1].code).toBe("shutting_down");
});

test("a burst of reads takes several turns, but trivial ones complete at once", async () => {
  const { node } = await filled({ readSliceUnits: 2 * KEYS });
  const { reader } = inspect(node.simulated);
  const counts = [];
  const read = (end) =>
    reader.range({ key: "k", end, consistency: "stale" }, { timeoutMs: 1000 }, ({ count }) =>
      counts.push(count),
    );
  for (const end of ["l", "l", "l", "l", "k1"]) read(end);
  expect(counts).toEqual([KEYS, KEYS, 1]);
  node.cluster.run(10);
  expect(counts).toEqual([KEYS, KEYS, 1, KEYS, KEYS]);
});

test("stalled large responses count toward the limit of their connection", async () => {
  const value = new Uint8Array(1_000_000);
  let started = 0;
  const client = new FrameClient({
    "/etcdserverpb.KV/Range": async (_, context) => {
      started++;
      context.whenSent(() => {});
      return { kvs: new LazySequence(7, () => ({ value })) };
    },
  });
  for (const stream of [1, 3, 5, 7]) client.call(stream, "KV/Range", encode("RangeRequest", ALL));
  for (let turn = 0; turn < 60; turn++) await settle();
  client.call(9, "KV/Range", encode("RangeRequest", ALL));
  await settle();
  expect(started).toBe(4);
});

test("a long list is encoded in bounded chunks, and each element only when it is due", () => {
  let produced = 0;
  const kvs = new LazySequence(6000, (at) => {
    produced++;
    return { key: bytes(`${at}`), value: new Uint8Array(at % 2000) };
  });
  const message = { header: { revision: 5 }, kvs, count: 6000 };
  const { byteLength, chunks } = runToEnd(protobuf.encodeLarge("RangeResponse", message));
  const sent = [];
  for (const chunk of chunks) {
    if (sent.push(chunk) === 1) expect(produced).toBeLessThan(7000);
    expect(chunk.length).toBeLessThanOrEqual(256 * 1024);
  }
  const expected = encode("RangeResponse", message);
  expect([byteLength, Buffer.concat(sent).equals(expected)]).toEqual([expected.length, true]);
  const json = [...toJsonPieces("RangeResponse", message)].join("");
  expect(json === JSON.stringify(toJson("RangeResponse", message))).toBe(true);
});
