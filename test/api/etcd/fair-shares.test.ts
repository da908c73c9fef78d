/** The etcd port uses the same budgets as the REST API. Here, each connection is a caller. */

import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { STALL_MS } from "../../../src/actors/admission/budget";
import { Gateway } from "../../../src/api/etcd/gateway";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { STATUS } from "../../../src/api/grpc/calls";
import { FLAG, FRAME, FRAME_BYTES_MAX } from "../../../src/api/grpc/h2/frames";
import { Turns } from "../../../src/base/turns";
import { until } from "../../support/until";
import { FrameClient, framed, put, uint32 } from "../grpc/frame-client";
import { key, LARGE_PUT, shared } from "./fair-shares-setup";

/** Waits for the status of a call. */
async function statusOf(client: FrameClient, id = 1): Promise<number> {
  const read = async () => (await client.streams()).get(id)?.fields["grpc-status"];
  return Number(await until(read));
}

test("a large message is sent only once it has memory, which a stalled one gives up", async () => {
  const { beginPut, holders, node } = shared({ largeBytesMax: 100_000 });
  const [first] = [beginPut("a"), beginPut("b")];
  await until(() => holders("large_requests").length === 2);
  const thaw = node.freeze();
  const other = beginPut("other");
  expect(await other.frameNames()).not.toContain("WINDOW_UPDATE 1");
  thaw();
  await until(async () => (await other.frameNames()).includes("WINDOW_UPDATE 1"));
  for (let at = FRAME_BYTES_MAX; at < LARGE_PUT.length; at += FRAME_BYTES_MAX) {
    other.send(FRAME.DATA, 0, 1, LARGE_PUT.subarray(at, at + FRAME_BYTES_MAX));
  }
  other.send(FRAME.DATA, FLAG.END_STREAM, 1);
  expect([await statusOf(other), await statusOf(first)]).toEqual([
    STATUS.OK,
    STATUS.RESOURCE_EXHAUSTED,
  ]);
  expect(holders("large_requests")).toEqual(["b"]);
});

test("a gzipped upload gets the memory to expand before the next upload starts", async () => {
  const { beginPut, connect, holders, node } = shared({ largeBytesMax: 100_000 });
  const sent = framed(gzipSync(put(100_000), { level: 0 }), true);
  const client = connect("a");
  client.open(1, "KV/Put", { "grpc-encoding": "gzip" });
  client.send(FRAME.DATA, 0, 1, sent.subarray(0, FRAME_BYTES_MAX));
  await until(() => holders("large_requests").length === 1);
  const thaw = node.freeze();
  const next = beginPut("a");
  expect(await next.frameNames()).not.toContain("WINDOW_UPDATE 1");
  for (let at = FRAME_BYTES_MAX; at < sent.length; at += FRAME_BYTES_MAX) {
    client.send(FRAME.DATA, 0, 1, sent.subarray(at, at + FRAME_BYTES_MAX));
  }
  client.send(FRAME.DATA, FLAG.END_STREAM, 1);
  await new Promise(setImmediate);
  thaw();
  expect(await statusOf(client)).toBe(STATUS.OK);
});

test("a large put of an account that may not write takes nothing", async () => {
  const { beginPut, enableAuth, holders, service } = shared();
  await enableAuth({ reader: { read: [""] } });
  const token = btoa("reader:secret");
  // The port does this before it starts a call.
  await service.authenticate({ token });
  const client = beginPut("a", { token });
  expect([await statusOf(client), holders("large_requests")]).toEqual([
    STATUS.PERMISSION_DENIED,
    [],
  ]);
});

test("an unread response is reset for another caller, over gRPC and the gateway", async () => {
  const { calls, connect, holders, node, service } = shared({ largeBytesMax: 100_000 });
  await node.put([["k", "v".repeat(600_000)]]);
  const gateway = new Gateway(service, calls);
  const request = () =>
    new Request("http://a/v3/kv/range", { method: "POST", body: '{"key":"aw=="}' });
  const client = connect("grpc");
  client.call(1, "KV/Range", encode("RangeRequest", { key }));
  await until(async () => (await client.frameNames()).includes("DATA 1"));
  const unread = await gateway.handle(request(), "gateway");
  await new Promise(setImmediate);
  node.run(STALL_MS);
  await gateway.handle(request(), "third");
  expect(await client.frameNames()).toContain("RST_STREAM 1");
  await gateway.handle(request(), "fourth");
  expect(holders("large_responses")).toEqual(["third", "fourth"]);
  expect((await Promise.allSettled([unread.text()]))[0].status).toBe("rejected");
});

test("a watch that gives way is canceled, and its stream keeps the others", async () => {
  const { connect, holders, node } = shared({ watchesMax: 2 });
  const create = framed(encode("WatchRequest", { create_request: { key } }));
  const [hog, other] = [connect("hog"), connect("other")];
  hog.open(1, "Watch/Watch");
  hog.send(FRAME.DATA, 0, 1, Buffer.concat([create, create]));
  await until(() => node.watchCount === 2);
  other.open(1, "Watch/Watch");
  other.send(FRAME.DATA, 0, 1, create);
  await until(() => holders("watches").length === 2);
  expect((await hog.answers(1, "WatchResponse")).messages.at(-1)).toMatchObject({
    watch_id: 1n,
    canceled: true,
    cancel_reason: "etcdserver: too many requests",
  });
});

test("a snapshot ends when its account is removed", async () => {
  const { connect, enableAuth, holders, node } = shared();
  await node.put([["k", "v".repeat(600_000)]]);
  await enableAuth({ operator: { read: [""], cluster: "operate" } });
  const client = connect("a");
  client.call(1, "Maintenance/Snapshot", new Uint8Array(), { token: btoa("operator:secret") });
  await until(async () => (await client.frameNames()).includes("DATA 1"));
  await node.removeAccount("operator");
  expect([holders("etcd_snapshots"), holders("downloads")]).toEqual([[], []]);
  client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(2 ** 24));
  client.send(FRAME.WINDOW_UPDATE, 0, 1, uint32(2 ** 24));
  expect([STATUS.PERMISSION_DENIED, STATUS.UNAVAILABLE]).toContain(await statusOf(client));
});

test("a complete message whose call never starts gives up its memory", async () => {
  const { beginPut, holders, node } = shared({ largeBytesMax: 100_000 });
  const stalled = [beginPut("a"), beginPut("b")];
  await until(() => holders("large_requests").length === 2);
  for (const client of stalled) {
    for (let at = FRAME_BYTES_MAX; at < LARGE_PUT.length; at += FRAME_BYTES_MAX) {
      client.send(FRAME.DATA, 0, 1, LARGE_PUT.subarray(at, at + FRAME_BYTES_MAX));
    }
  }
  node.run(STALL_MS);
  beginPut("other");
  await until(() => holders("large_requests").includes("other"));
  expect(await statusOf(stalled[0])).toBe(STATUS.RESOURCE_EXHAUSTED);
});

test("an observer that gives way gets an error", async () => {
  const { connect, node } = shared({ watchesMax: 2 });
  const [hog, observe] = [connect("hog"), encode("LeaderRequest", { name: key })];
  const path = { ":path": "/v3electionpb.Election/Observe" };
  for (const id of [1, 3]) {
    hog.call(id, "", observe, path);
    await until(() => node.watchCount === (id + 1) / 2);
  }
  connect("other").call(1, "", observe, path);
  expect(await statusOf(hog, 3)).toBe(STATUS.RESOURCE_EXHAUSTED);
});

test("a busy node neither resets a range that awaits its turn, nor refuses the next", async () => {
  const { calls, holders, node } = shared({ largeBytesMax: 100_000 });
  await node.put(["k1", "k2"].map((name) => [name, "v".repeat(300_000)]));
  const postponed = [];
  let schedule = (turn) => void postponed.push(turn);
  const client = new FrameClient(calls, undefined, "a", new Turns((turn) => schedule(turn)));
  const thaw = node.freeze();
  for (const id of [1, 3]) {
    client.call(id, "KV/Range", encode("RangeRequest", { key, range_end: Buffer.from("l") }));
  }
  for (const id of [0, 1, 3]) client.send(FRAME.WINDOW_UPDATE, 0, id, uint32(2 ** 24));
  for (let second = 0; second < 20; second++) {
    await new Promise(setImmediate);
    node.run(1000);
  }
  expect([postponed.length, holders("large_responses")]).toEqual([1, ["a"]]);
  schedule = (turn) => void setImmediate(turn);
  postponed[0]();
  expect(await statusOf(client, 1)).toBe(STATUS.OK);
  thaw();
  expect(await statusOf(client, 3)).toBe(STATUS.OK);
});
