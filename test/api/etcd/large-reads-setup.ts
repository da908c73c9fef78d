/** What the quick and the slow tests of `large-reads` share. */
import { encode } from "../../../src/api/etcd/protocol/binary";
import { METHODS } from "../../../src/api/etcd/protocol/methods";
import { FRAME } from "../../../src/api/grpc/h2/frames";
import { FrameClient, uint32 } from "../grpc/frame-client";
import { bytes, testEtcd } from "./test-calls";

export const TINY = { readSliceUnits: 3, readCopyItemsMax: 2 };
export const ALL = { key: bytes("k"), range_end: bytes("l") };
export const KEYS = 40;

export async function filled(limits = {}, valueBytes = 3) {
  const etcd = testEtcd({ limits });
  await etcd.call("/etcdserverpb.Lease/LeaseGrant", { ID: 7n, TTL: 600 });
  for (let at = 0; at < KEYS; at++) {
    await etcd.put(`k${(at * 7) % KEYS}`, `${at % 9}`.repeat(valueBytes), { lease: 7n });
  }
  const eraseHistory = async () => {
    const { header } = await etcd.call("/etcdserverpb.KV/DeleteRange", ALL);
    const { header: later } = await etcd.put("z", `${header.revision}`);
    await etcd.call("/etcdserverpb.KV/Compact", { revision: later.revision });
  };
  const heldVersions = () => etcd.node.projection.state.versions.heldCount;
  return { ...etcd, eraseHistory, heldVersions };
}

/** Reads a response to its end over HTTP/2. */
export async function receive(client, stream = 1) {
  const body = [];
  for (const id of [0, stream]) client.send(FRAME.WINDOW_UPDATE, 0, id, uint32(2 ** 30));
  for (;;) {
    const part = (await client.streams()).get(stream);
    body.push(...(part?.body ?? []));
    const status = part?.fields["grpc-status"];
    if (status !== undefined) return { status, body: Buffer.concat(body) };
  }
}

export const overGrpc = ({ calls }, path, request) => {
  const client = new FrameClient(calls);
  client.call(1, path, encode(METHODS[`/etcdserverpb.${path}`].request, request));
  return receive(client);
};
