/** A connection frees its calls regardless of what the client leaves unread or cancels. */
import { expect, test } from "bun:test";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { ERROR, FRAME, SETTING } from "../../../src/api/grpc/h2/frames";
import { seededRandom } from "../../support/seeded-random";
import { FrameClient, framed, put, setting, settle, uint32 } from "../grpc/frame-client";
import { bytes, testEtcd } from "./test-calls";

const STEPS = 200;
const span = { key: bytes("k"), range_end: bytes("l") };
const watch = framed(encode("WatchRequest", { create_request: { ...span, prev_kv: true } }));
const renewal = framed(encode("LeaseKeepAliveRequest", { ID: 7n }));

test("calls that are cancelled at any moment leak no resources", async () => {
  const { below, pick } = seededRandom("calls taken back");
  const { calls, node, put: write } = testEtcd();
  for (const key of ["k1", "k2", "k3"]) await write(key, "v".repeat(5_000));
  const client = new FrameClient(calls);
  const open: number[] = [];
  const begin = (): number => {
    open.push(2 * open.length + 1);
    return 2 * open.length - 1;
  };
  const stream = (path: string, request: Uint8Array) => {
    const id = begin();
    client.open(id, path);
    client.send(FRAME.DATA, 0, id, request);
  };
  const takeBack = (id: number) => client.send(FRAME.RST_STREAM, 0, id, uint32(ERROR.CANCEL));
  const acts = [
    () => client.call(begin(), "KV/Range", encode("RangeRequest", span)),
    () => client.call(begin(), "KV/Put", put(below(5_000))),
    () => stream("KV/Put", framed(put()).subarray(0, below(8))),
    () => stream("Watch/Watch", watch),
    () => stream("Lease/LeaseKeepAlive", renewal),
    () => open.length > 0 && takeBack(pick(open)),
    () => open.length > 0 && takeBack(open.at(-1) ?? 1),
    () => client.send(FRAME.SETTINGS, 0, 0, setting(SETTING.INITIAL_WINDOW_SIZE, below(20_000))),
    () => client.send(FRAME.WINDOW_UPDATE, 0, 0, uint32(1 + below(50_000))),
    () => client.drain(below(50_000)),
  ];
  for (let step = 0; step < STEPS; step++) {
    pick(acts)();
    if (below(3) === 0) await settle();
  }
  client.drain();
  open.forEach(takeBack);
  client.connection.drain();
  for (let turn = 0; turn < 20 && !client.isEnded; turn++) await settle();
  expect([client.isEnded, node.watchCount]).toEqual([true, 0]);
});
