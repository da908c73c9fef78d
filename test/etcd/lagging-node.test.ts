/** What etcd's clients and probes see on a node that lags behind the leader. */
import { afterEach, expect, jest, test } from "bun:test";
import { answerProbe } from "../../src/etcd/probes";
import { timedOut } from "../../src/model/errors";
import { bytes, complete, contextOf, etcdOnMap } from "./calling";

const LAGGING = { code: 14, message: "etcdserver: this member lags behind the leader" };
afterEach(() => jest.useRealTimers());

function open(calls, path: string, request: object, signal?: AbortSignal) {
  async function* requests() {
    yield request;
  }
  return calls[path](requests(), contextOf(signal))[Symbol.asyncIterator]();
}
const create = complete("WatchRequest", { create_request: { key: bytes("a") } });

test("a watch stream fails with Unavailable, so that the client reconnects", async () => {
  const { calls, node, put } = etcdOnMap();
  jest.useFakeTimers();
  const stream = open(calls, "/etcdserverpb.Watch/Watch", create);
  expect((await stream.next()).value.created).toBeTrue();
  await put("a", "1");
  node.isCaughtUp = false;
  jest.advanceTimersByTime(5000);
  jest.useRealTimers();
  const drain = async () => {
    while (!(await stream.next()).done);
  };
  await expect(drain()).rejects.toMatchObject(LAGGING);
});

test("a watch from a revision that the node cannot reach fails too", async () => {
  const { calls, node } = etcdOnMap();
  node.isCaughtUp = false;
  node.fault = timedOut("this node has not applied yet what the read must see", null);
  const stream = open(calls, "/etcdserverpb.Watch/Watch", create);
  await stream.next();
  await expect(stream.next()).rejects.toMatchObject(LAGGING);
});

test("gRPC health is NOT_SERVING until the node has caught up, except for liveness", async () => {
  const { call, calls, node } = etcdOnMap();
  const check = (service: string) => call("/grpc.health.v1.Health/Check", { service });
  node.isCaughtUp = false;
  expect(await check("")).toEqual({ status: "NOT_SERVING" });
  expect(await check("liveness")).toEqual({ status: "SERVING" });
  const client = new AbortController();
  const stream = open(calls, "/grpc.health.v1.Health/Watch", { service: "" }, client.signal);
  expect((await stream.next()).value).toEqual({ status: "NOT_SERVING" });
  node.isCaughtUp = true;
  expect((await stream.next()).value).toEqual({ status: "SERVING" });
  client.abort();
  expect((await stream.next()).done).toBeTrue();
});

test("/health names the lag as the reason while a leader is known", async () => {
  const { node } = etcdOnMap();
  node.notReady = "this node has applied 3 of the 29 committed entries";
  const response = answerProbe(node, new URL("http://localhost/health"));
  expect(response.status).toBe(503);
  expect(await response.json()).toEqual({ health: "false", reason: node.notReady });
});
