/** What a node answers while it starts, stops or has no leader. */

import { expect, jest, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { leaderFailure, redirection, refusal } from "../../../src/api/etcd/availability";
import { noLeader, timedOut } from "../../../src/model/errors";
import { FakeClock } from "../../support/fake-clock";
import { bytes, complete, contextOf, testEtcd } from "./test-calls";

const NOT_SENT = "there is no connection available";
const GO = ["client-api-version", "3.6"];
const LEADER = ["hasleader", "true"];
const PUT = "/etcdserverpb.KV/Put";
const contextWith = (...fields) => ({ ...contextOf(), metadata: new Map(fields) });

function nodeThat({ leaderId = null, ...facts }) {
  const vitals = { leaderId };
  return { clock: new FakeClock(), vitals, node: { status: { ...facts, vitals: () => vitals } } };
}

test.each([
  [{ isStarting: true }, "starting starting starting starting"],
  [{ isStarting: true, leaderId: 2 }, "- - - -"],
  [{ leaderId: 2 }, "- - - -"],
  [{ hasRecentLeader: true }, "- - leader leader"],
  [{}, "leader leader leader leader"],
  [{ leaving: true, leaderId: 2 }, "- stopping - -"],
  [{ leaving: true, hasRecentLeader: true }, "- stopping stopping stopping"],
  [{ leaving: true, isStarting: true }, "stopping stopping stopping stopping"],
])("a node with %j refuses calls that require a leader: %s", (facts, expected) => {
  const paths = ["Watch/Watch", "Auth/Authenticate", "KV/Put", "Maintenance/Status"];
  const answers = (context) =>
    paths.map((path) => refusal(nodeThat(facts), `/etcdserverpb.${path}`, context));
  const lastWords = answers(contextWith(LEADER)).map((error) => error?.message.split(" ").at(-1));
  expect(lastWords.map((word) => word ?? "-").join(" ")).toBe(expected);
  expect(answers(contextWith())).toEqual([null, null, null, null]);
});

const range = (serializable) => ({ key: bytes("k"), serializable });
const txn = (serializable) => ({ success: [{ request_range: range(serializable) }] });

test.each([
  [true, PUT, "PutRequest", {}],
  [true, "/etcdserverpb.Lease/LeaseGrant", "LeaseGrantRequest", {}],
  [true, "/v3lockpb.Lock/Lock", "LockRequest", {}],
  [true, "/etcdserverpb.KV/Range", "RangeRequest", range(false)],
  [false, "/etcdserverpb.KV/Range", "RangeRequest", range(true)],
  [true, "/etcdserverpb.KV/Txn", "TxnRequest", txn(false)],
  [false, "/etcdserverpb.KV/Txn", "TxnRequest", txn(true)],
  [false, "/etcdserverpb.Cluster/MemberList", "MemberListRequest", {}],
  [false, "/etcdserverpb.Auth/Authenticate", "AuthenticateRequest", {}],
])(
  "a node without its first leader redirects Go's client: %p for %s",
  async (does, path, name, draft) => {
    const [service, request] = [nodeThat({ isStarting: true }), complete(name, draft)];
    expect(redirection(service, path, contextWith(), request)).toBeNull();
    expect(redirection(nodeThat({}), path, contextWith(GO), request)).toBeNull();
    const result = redirection(service, path, contextWith(GO), request)?.catch((e) => e.message);
    service.clock.advance(1000);
    expect(await result).toBe(does ? NOT_SENT : undefined);
  },
);

test("a call runs if a leader is found during its delay", async () => {
  const service = nodeThat({ isStarting: true });
  const result = redirection(service, PUT, contextWith(GO), {});
  service.vitals.leaderId = 2;
  service.clock.advance(1000);
  await expect(result).resolves.toBeUndefined();
});

test("a redirected write has no effect, whether or not it requires a leader", async () => {
  const { node, range: read, refusal: errorOf, service } = testEtcd();
  const { status } = service.node;
  const vitals = status.vitals();
  node.overrides.isStarting = true;
  status.vitals = () => ({ ...vitals, leaderId: null });
  for (const context of [contextWith(GO), contextWith(GO, LEADER)]) {
    expect(await errorOf(PUT, { key: bytes("k") }, context)).toBe(`14 ${NOT_SENT}`);
  }
  expect((await read("k")).count).toBe(0);
});

test.each([
  ["starting", { isStarting: true }],
  ["leader", {}],
  ["stopping", { leaving: true }],
])("only a failure without effect is reported with the word %s", (word, facts) => {
  const service = nodeThat(facts);
  const unstarted = { path: PUT, headers: contextWith(GO) };
  expect(leaderFailure(service, noLeader("cut off", "not_applied"))?.message).toEndWith(word);
  for (const error of [noLeader("cut off", "unknown"), timedOut("too slow", "unknown")]) {
    expect(leaderFailure(service, error)).toBeNull();
    expect(leaderFailure(service, error, unstarted)).toBeNull();
  }
});

test("a write that times out on a starting node is reported as a timeout", async () => {
  const { node, refusal: errorOf } = testEtcd();
  node.overrides.isStarting = true;
  node.on("txn", () => Promise.reject(timedOut("too slow", "unknown")));
  expect(await errorOf(PUT, { key: bytes("k") })).toBe("14 etcdserver: request timed out");
});

test("a serializable read waits for the replay even if each catch-up fails at once", async () => {
  const { node, range: read, service } = testEtcd();
  Object.assign(node.overrides, { isStarting: true, isReplaying: true });
  const startMs = service.clock.nowMs();
  node.on("catchUp", () => {
    node.overrides.isReplaying = service.clock.nowMs() < startMs + 3_000;
    return Promise.reject(noLeader("cut off", null));
  });
  jest.useFakeTimers();
  try {
    const reading = read("k", "", { serializable: true });
    while (Bun.peek.status(reading) === "pending") {
      await setImmediate();
      jest.advanceTimersByTime(100);
    }
    expect((await reading).count).toBe(0);
  } finally {
    jest.useRealTimers();
  }
});
