/** What etcd's clients and probes see on a node that lags behind the leader. */
import { expect, test } from "bun:test";
import { handleProbe } from "../../../src/api/etcd/probes";
import { bytes, complete, contextOf, testEtcd } from "./test-calls";

const LAGGING = { code: 14, message: "etcdserver: this member lags behind the leader" };

function open(calls, path: string, request: object, signal?: AbortSignal) {
  async function* requests() {
    yield request;
  }
  return calls[path](requests(), contextOf(signal))[Symbol.asyncIterator]();
}
const create = complete("WatchRequest", { create_request: { key: bytes("a") } });

test("a watch stream fails with Unavailable, so that the client reconnects", async () => {
  const { calls, node, put } = testEtcd({ nodes: 3 });
  const stream = open(calls, "/etcdserverpb.Watch/Watch", create);
  expect((await stream.next()).value.created).toBeTrue();
  await put("a", "1");
  node.lag();
  node.run(5000);
  const drain = async () => {
    while (!(await stream.next()).done);
  };
  await expect(drain()).rejects.toMatchObject(LAGGING);
});

test("a watch from a revision that the node cannot reach fails too", async () => {
  const { calls, node } = testEtcd({ nodes: 3 });
  node.lag();
  const ahead = complete("WatchRequest", {
    create_request: { key: bytes("a"), start_revision: 9 },
  });
  const stream = open(calls, "/etcdserverpb.Watch/Watch", ahead);
  await stream.next();
  await expect(stream.next()).rejects.toMatchObject(LAGGING);
});

test("gRPC health is NOT_SERVING until the node has caught up, except for liveness", async () => {
  const { call, calls, node } = testEtcd({ nodes: 3 });
  const check = (service: string) => call("/grpc.health.v1.Health/Check", { service });
  const catchUp = node.lag();
  expect(await check("")).toEqual({ status: "NOT_SERVING" });
  expect(await check("liveness")).toEqual({ status: "SERVING" });
  const client = new AbortController();
  const stream = open(calls, "/grpc.health.v1.Health/Watch", { service: "" }, client.signal);
  expect((await stream.next()).value).toEqual({ status: "NOT_SERVING" });
  catchUp();
  expect((await stream.next()).value).toEqual({ status: "SERVING" });
  client.abort();
  expect((await stream.next()).done).toBeTrue();
});

test("/health names the lag as the reason while a leader is known", async () => {
  const { node } = testEtcd({ nodes: 3 });
  node.lag();
  const { startIndex: applied } = node;
  const reason = `this node has applied ${applied} of the ${applied + 1} committed entries`;
  const response = handleProbe(node.handle, new URL("http://localhost/health"));
  expect(response.status).toBe(503);
  expect(await response.json()).toEqual({ health: "false", reason });
});
