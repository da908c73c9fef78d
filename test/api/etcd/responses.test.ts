/** What gRPC and the gateway do with large responses and with internal errors. */
import { afterEach, expect, jest, test } from "bun:test";
import { RESPONSE_HOLD_MS_MAX } from "../../../src/api/etcd/calls";
import { Gateway } from "../../../src/api/etcd/gateway";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { ERROR, FRAME } from "../../../src/api/grpc/h2/frames";
import { FrameClient, settle, uint32 } from "../grpc/frame-client";
import { bytes, complete, contextOf, testEtcd } from "./test-calls";

afterEach(() => jest.useRealTimers());

const RANGE = "/etcdserverpb.KV/Range";
const BUSY = "8 etcdserver: too many requests";
const VALUE_BYTES = 300_000;
const k = { key: bytes("k") };

/** A node whose memory budget is exhausted by a single response with the key "k". */
async function tight() {
  const etcd = testEtcd({ limits: { largeBytesMax: 1 } });
  await etcd.put("k", "v".repeat(VALUE_BYTES));
  const tryAnother = () =>
    etcd.refusal(RANGE, k, { ...contextOf(), deadlineMs: etcd.service.clock.nowMs() + 1000 });
  return { ...etcd, tryAnother };
}

const post = ({ calls, service }, path: string, body: string) =>
  new Gateway(service, calls).handle(
    new Request(`http://localhost/v3/kv/${path}`, { method: "POST", body }),
  );

const READS = [
  ["KV/Range", encode("RangeRequest", k)],
  ["KV/Txn", encode("TxnRequest", { success: [{ request_range: k }] })],
] as const;

test.each(READS)(
  "%s keeps its memory until the client has read or cancelled",
  async (path, read) => {
    const { calls, tryAnother } = await tight();
    const client = new FrameClient(calls);
    client.call(1, path, read);
    await settle();
    expect(await tryAnother()).toBe(BUSY);
    for (const stream of [0, 1]) client.send(FRAME.WINDOW_UPDATE, 0, stream, uint32(VALUE_BYTES));
    expect((await client.streams()).get(1)?.fields["grpc-status"]).toBe("0");
    expect(await tryAnother()).toBe("none");

    client.call(3, path, read);
    await settle();
    expect(await tryAnother()).toBe(BUSY);
    client.send(FRAME.RST_STREAM, 0, 3, uint32(ERROR.CANCEL));
    expect(await tryAnother()).toBe("none");
  },
);

test("the gateway keeps the memory until the client has read or cancelled", async () => {
  const etcd = await tight();
  const first = await post(etcd, "range", '{"key":"aw=="}');
  expect(await etcd.tryAnother()).toBe(BUSY);
  expect(atob((await first.json()).kvs[0].value)).toHaveLength(VALUE_BYTES);
  const second = await post(etcd, "range", '{"key":"aw=="}');
  expect([second.status, await etcd.tryAnother()]).toEqual([200, BUSY]);
  await second.body?.cancel();
  expect(await etcd.tryAnother()).toBe("none");
});

test("a client that never reads blocks others only for a limited time", async () => {
  const { calls, tryAnother } = await tight();
  jest.useFakeTimers();
  await calls[RANGE](complete("RangeRequest", k), { ...contextOf(), whenSent() {} });
  jest.advanceTimersByTime(RESPONSE_HOLD_MS_MAX - 1);
  expect(await tryAnother()).toBe(BUSY);
  jest.advanceTimersByTime(1);
  expect(await tryAnother()).toBe("none");
});

test("an internal error is logged once and hidden from the client", async () => {
  const etcd = testEtcd();
  const fault = new TypeError("secret: /srv/data");
  etcd.node.failWith(fault);
  expect(await etcd.refusal("/etcdserverpb.KV/Put", k)).toBe("13 internal error");
  const response = await post(etcd, "put", '{"key":"aw=="}');
  expect([response.status, (await response.json()).message]).toEqual([500, "internal error"]);
  expect(etcd.internalErrors).toEqual([fault, fault]);
});
