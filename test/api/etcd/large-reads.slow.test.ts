/** The slow cases of `large-reads.test.ts`. */

import { expect, test } from "bun:test";
import { encode, protobuf } from "../../../src/api/etcd/protocol/binary";
import { FrameClient, settle } from "../grpc/frame-client";
import { ALL, filled, KEYS, overGrpc, receive, TINY } from "./large-reads-setup";

test("a slow client gets the whole response despite a delete and a compaction", async () => {
  const etcd = await filled(TINY, 150_000);
  const expected = await overGrpc(etcd, "KV/Range", ALL);
  const client = new FrameClient(etcd.calls);
  client.call(1, "KV/Txn", encode("TxnRequest", { success: [{ request_range: ALL }] }));
  await settle();
  await etcd.eraseHistory();
  expect(etcd.heldVersions()).toBeGreaterThanOrEqual(KEYS);
  const { body, status } = await receive(client);
  expect(status).toBe("0");
  const [{ response_range: sent }] = protobuf.decode("TxnResponse", body.subarray(5)).responses;
  const { kvs } = protobuf.decode("RangeResponse", expected.body.subarray(5));
  const [actual, wanted] = [sent.kvs, kvs].map((list) => encode("RangeResponse", { kvs: list }));
  expect([sent.kvs.length, Buffer.compare(actual, wanted)]).toEqual([KEYS, 0]);
  await settle();
  expect(etcd.heldVersions()).toBe(0);
});
