/** The steps that the service runs once per call: validation, authentication and counting. */
import { expect, test } from "bun:test";
import { etcdCalls } from "../../../src/api/etcd/service";
import { SESSION_TTL_MS } from "../../../src/api/service/auth/session-tokens";
import { renderMetrics } from "../../../src/base/metric-text";
import { LEASE_TTL_MS_MAX } from "../../../src/model/limits";
import { setTxn } from "../../../src/model/single-key";
import { bunClock } from "../../../src/platform/clock";
import { until } from "../../support/until";
import { bytes, complete, contextOf, textOf } from "../etcd/test-calls";
import { testApi } from "../rest/test-api";
import { frontEndsOf } from "./front-ends";
import { codeOf, command, serviceOn, testService, text } from "./test-service";

const ENABLE = { kind: "enableAuth", administrator: "admin" };

/** The real clock, plus `skippedMs`. */
function skippingClock() {
  const clock = {
    ...bunClock,
    skippedMs: 0,
    nowMs: () => bunClock.nowMs() + clock.skippedMs,
    wallMs: () => bunClock.wallMs() + clock.skippedMs,
  };
  return clock;
}

test("refuses a lock whose lease would exceed the longest TTL", async () => {
  const { send, node } = testApi();
  const lock = (ttlMs) => send("POST", "/v1/locks/job", { body: `{"ttl":"${ttlMs}ms"}` });
  const refused = await lock(LEASE_TTL_MS_MAX + 1);
  expect([refused.status, refused.json().code]).toEqual([400, "invalid_request"]);
  expect(node.seen("grant")).toEqual([]);
  expect((await lock(LEASE_TTL_MS_MAX)).status).toBe(200);
});

test("a campaign succeeds although its session token expired while it waited", async () => {
  const clock = skippingClock();
  const { call, locks, node, service } = testService({ clock });
  const holder = await locks.acquire({ lease: { ttlMs: 60_000 } });
  const { id } = await call(command("grant", { lease: 0, ttlMs: 60_000 }));
  const login = { name: "ann", password: "secret" };
  const rights = { read: [""], write: [""], cluster: "none" };
  await call({ kind: "addAccount", ...login, rights, authMethod: { kind: "password", ...login } });
  const { administrator } = await call(ENABLE);
  const token = await call({ kind: "signIn", ...login });

  const campaign = etcdCalls(service)["/v3electionpb.Election/Campaign"](
    complete("CampaignRequest", { name: bytes("job"), lease: BigInt(id) }),
    { ...contextOf(), metadata: new Map([["token", token]]) },
  );
  const admin = serviceOn(node.handle, { credentials: { token: administrator.token } });
  await until(async () => (await admin.locks.queue("job")).length >= 2);
  clock.skippedMs = SESSION_TTL_MS + 1;
  await admin.locks.release("job", holder.token);

  expect(textOf((await campaign).leader.key)).toBe(`job/${id.toString(16)}`);
  const later = service.call({ token }, { kind: "ownAccount" }, { timeoutMs: 1000 });
  expect(await codeOf(later)).toBe("unauthenticated");
});

test("counts callers that a front end refuses before it reads their request", async () => {
  const api = testApi();
  await api.service.call({}, ENABLE, { timeoutMs: 1000 });
  const { gateway, gRPC, REST } = frontEndsOf(api);
  const put = ["/etcdserverpb.KV/Put", { key: bytes("a") }];
  const words = [
    await REST(["PUT", "/v1/kv/a", "1"], {}),
    await gateway(put, {}),
    await gRPC(put, {}),
  ];
  expect(words).toEqual(["unauthenticated", "unauthenticated", "unauthenticated"]);
  expect(
    renderMetrics(api.service.requests.metrics())
      .split("\n")
      .filter((line) => line.includes("unauthenticated")),
  ).toEqual(['balsa_requests_total{kind="authenticate",code="unauthenticated"} 3']);
});

test("does not repeat a write whose timeout ran out while the node caught up", async () => {
  const clock = skippingClock();
  const { node } = testService({ nodes: 3 });
  node.fallBehind();
  const { token } = (await serviceOn(node.peer(2).handle).call(ENABLE)).administrator;
  const { call } = serviceOn(node.handle, {
    clock,
    credentials: { token },
    audit: () => {
      clock.skippedMs = 1000;
    },
  });
  const error = await call(command("txn", setTxn("a", text("1")))).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: "timeout", facts: { outcome: "not_applied" } });
  expect(node.seen("txn").length).toBe(1);
});
