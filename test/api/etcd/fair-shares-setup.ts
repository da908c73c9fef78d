/** What the quick and the slow tests of `fair-shares` share. */
import { messageMemory } from "../../../src/api/etcd/message-memory";
import { FRAME, FRAME_BYTES_MAX } from "../../../src/api/grpc/h2/frames";
import { FrameClient, framed, put } from "../grpc/frame-client";
import type { TestApiOptions } from "../rest/test-api";
import { testEtcd } from "./test-calls";

export const key = Buffer.from("k");
export const LARGE_PUT = framed(put(100_000));

export function shared(limits: TestApiOptions["limits"] = {}) {
  const etcd = testEtcd({ limits });
  const connect = (name: string) => new FrameClient(etcd.calls, messageMemory(etcd.service), name);
  const holders = (name: string) => {
    const budget = etcd.node.handle.status.budgets().find((one) => one.name === name);
    return budget.holders.map(({ holder }) => holder);
  };
  /** Sends the first frame of a large put. */
  const beginPut = (name: string, fields = {}) => {
    const client = connect(name);
    client.open(1, "KV/Put", fields);
    client.send(FRAME.DATA, 0, 1, LARGE_PUT.subarray(0, FRAME_BYTES_MAX));
    return client;
  };
  return { ...etcd, beginPut, connect, holders };
}
