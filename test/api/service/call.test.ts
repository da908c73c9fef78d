/** The rules that `service.call` applies to every request. */
import { expect, test } from "bun:test";
import { renderMetrics } from "../../../src/base/metric-text";
import { noLeader } from "../../../src/model/errors";
import { REQUEST_KINDS } from "../../../src/model/request-kinds";
import { setTxn } from "../../../src/model/single-key";
import { codeOf, command, range, serviceOn, testService, text } from "./test-service";

const SET = command("txn", setTxn("a", text("1")));
const ENABLE = { kind: "enableAuth", administrator: "admin" };

test("only signing in and the authentication status work without an account", async () => {
  const { call, node } = testService();
  await call(ENABLE);
  node.requests.length = 0;
  const publicKinds = ["signIn", "authStatus"];
  const kinds = Object.keys(REQUEST_KINDS).filter((kind) => !publicKinds.includes(kind));
  for (const kind of kinds)
    expect([kind, await codeOf(call({ kind }))]).toEqual([kind, "unauthenticated"]);
  expect(node.requests).toEqual([]);
});

test("does not read the body of a caller who is not authenticated", async () => {
  const { call, service } = testService();
  await call(ENABLE);
  let reads = 0;
  const unread = { kind: "txn", read: async () => reads++ };
  const refused = service.call({ token: "balsa_wrong" }, unread, { timeoutMs: 1000 });
  expect([await codeOf(refused), reads]).toEqual(["unauthenticated", 0]);
});

test("counts calls by kind and code, and reads and writes of keys for the dashboard", async () => {
  const { call, node, service } = testService();
  await call(SET);
  await call(range("a"));
  await call(command("txn", { compares: [], success: [], failure: [] }));
  await call({ kind: "members" });
  node.failWith(noLeader("no leader"));
  await codeOf(call(SET));
  expect(
    renderMetrics(service.requests.metrics())
      .split("\n")
      .filter((line) => line.startsWith("balsa_requests_total")),
  ).toEqual([
    'balsa_requests_total{kind="txn",code="ok"} 2',
    'balsa_requests_total{kind="txn",code="no_leader"} 1',
    'balsa_requests_total{kind="range",code="ok"} 1',
    'balsa_requests_total{kind="members",code="ok"} 1',
  ]);
  expect(service.requests).toMatchObject({
    reads: { total: 2, failed: 0 },
    writes: { total: 2, failed: 1 },
  });
});

test("logs an internal error once, hides its text, and audits an unknown outcome", async () => {
  const records = [];
  const { call, internalErrors, node } = testService({ audit: (record) => records.push(record) });
  const fault = new TypeError("secret");
  node.overrides.execute = () => {
    throw fault;
  };
  const error = await call(SET).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: "internal", facts: { outcome: "unknown" } });
  expect(error.message).not.toContain("secret");
  expect(internalErrors).toEqual([fault]);
  expect(records).toMatchObject([{ action: "set", of: ["a"], outcome: "unknown" }]);
});

test("a node that has not applied auth enable catches up and applies a write once", async () => {
  const { node } = testService({ nodes: 3 });
  const leader = node.peer(2);
  node.fallBehind();
  const { token } = (await serviceOn(leader.handle).call(ENABLE)).administrator;
  expect(node.projection.access.isEnabled).toBeFalse();
  let reads = 0;
  const read = async () => {
    reads++;
    return SET;
  };
  const { call } = serviceOn(node.handle, { credentials: { token } });
  expect(await call({ kind: "txn", read })).toMatchObject({ succeeded: true, revision: 1 });
  expect([reads, node.seen("txn").length]).toEqual([1, 2]);
});
