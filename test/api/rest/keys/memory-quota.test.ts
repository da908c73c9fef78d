/** How the front ends report the memory quota. */
import { expect, test } from "bun:test";
import { RENAME_GROWTH_BYTES_MAX, WORKER_VALUE_BYTES_MAX } from "../../../../src/store/kv/draining";
import { healthyDiagnostics, stubMonitor } from "../../../observe/static-diagnostics";
import { TestCli } from "../../../program/cli/command-line";
import { testEtcd } from "../../etcd/test-calls";
import { testApi, transact } from "../test-api";

const options = { limits: { quotaBytes: 100_000 } };
const text = (kilobytes: number) => "x".repeat(kilobytes * 1000);

test("REST rejects new data with 507, and still reads and releases locks", async () => {
  const { send } = testApi(options);
  const lock = await send("POST", "/v1/locks/job", { body: "{}" });
  await send("PUT", "/v1/kv/large", { body: text(92) });
  const rejected = await send("PUT", "/v1/kv/more", { body: text(5) });
  expect(rejected.status).toBe(507);
  expect(rejected.json()).toMatchObject({ code: "out_of_space", outcome: "not_applied" });
  expect((await send("GET", "/v1/kv/large")).status).toBe(200);
  expect((await send("DELETE", `/v1/locks/job?token=${lock.json().token}`)).status).toBe(200);
  const { quota } = (await send("GET", "/cluster/status")).json();
  expect(quota).toEqual({ state: "full", bytes: 100_000, node_id: 1 });
  expect((await send("GET", "/metrics")).text).toMatch(/^balsa_quota_full 1$/m);
});

/** Stores the key `a/1`, and then fills the quota to the last byte. */
async function fullApi() {
  const { send } = testApi(options);
  const status = async (txn) => (await transact(send, txn)).status;
  await status({ then: [{ set: "a/1", value: "" }] });
  await send("PUT", "/v1/kv/large", { body: "x".repeat(95_000 - 103 - 105) });
  const grant = async () =>
    (await send("POST", "/v1/leases", { body: '{"ttl":"60s"}' })).json().lease;
  return { grant, send, status };
}

test("at the quota, a lease and its one small key fit", async () => {
  const { grant, send, status } = await fullApi();
  const lease = await grant();
  const join = (set, bytes) => status({ then: [{ set, value: "x".repeat(bytes), lease }] });
  expect(await join("w/1", WORKER_VALUE_BYTES_MAX + 1)).toBe(507);
  expect([await join("w/1", 0), await join("w/1", WORKER_VALUE_BYTES_MAX)]).toEqual([200, 200]);
  expect(await join("w/2", 0)).toBe(507);
  expect((await send("PUT", `/v1/kv/w2?lease=${await grant()}`, { body: "1" })).status).toBe(200);
});

const grown = (extraBytes: number) => "x".repeat(RENAME_GROWTH_BYTES_MAX + extraBytes);
const rename = (from: string, value = "") => [{ delete: from }, { set: "b/1", value }];

test.each([
  [200, "a rename", { then: rename("a/1", grown(0)) }],
  [507, "a rename that adds more", { then: rename("a/1", grown(1)) }],
  [200, "a move", { then: [{ move: "a/", to: `b/${grown(0)}`, limit: 5 }] }],
  [507, "a move that adds more", { then: [{ move: "a/", to: `b/${grown(1)}`, limit: 5 }] }],
  [200, "a lost race", { then: [{ if: [{ key: "a/2", mod_revision: 1 }], then: rename("a/2") }] }],
  [507, "a set beside a delete of nothing", { then: rename("a/2") }],
  [507, "a set in the other branch", { then: [{ delete: "a/1" }], else: [{ set: "b", value: 0 }] }],
  [507, "a set", { then: [{ set: "b", value: 0 }] }],
])("at the quota, the status is %d for %s", async (expected, _, txn) => {
  expect(await (await fullApi()).status(txn)).toBe(expected);
});

test("renames that grow a key again and again end within the quota", async () => {
  const { status } = await fullApi();
  const step = (at: number) => [
    { delete: `a/${at}` },
    { set: `a/${at + 1}`, value: "x".repeat(100 * at) },
  ];
  let at = 1;
  while (at < 100 && (await status({ then: step(at) })) === 200) at++;
  expect(at).toBeWithin(10, 30);
});

test("etcd clients get NOSPACE, and the alarm clears by itself", async () => {
  const { call, put, refusal } = testEtcd(options);
  const alarms = async () => (await call("/etcdserverpb.Maintenance/Alarm", {})).alarms;
  const more = { key: Buffer.from("more"), value: Buffer.from(text(5)) };
  await put("large", text(92));
  expect(await refusal("/etcdserverpb.KV/Put", more)).toBe(
    "8 etcdserver: mvcc: database space exceeded",
  );
  expect(await alarms()).toMatchObject([{ alarm: "NOSPACE" }]);
  await call("/etcdserverpb.KV/DeleteRange", { key: Buffer.from("large") });
  expect(await alarms()).toEqual([]);
  expect(await refusal("/etcdserverpb.KV/Put", more)).toBe("none");
});

test("`balsa status` warns from 80 % on", async () => {
  const cli = new TestCli(options);
  await cli.run(["set", "a", text(79)]);
  expect((await cli.run(["status"])).out).not.toContain("quota");
  await cli.run(["set", "b", text(2)]);
  expect((await cli.run(["status"])).out).toContain("over 80 % of the memory quota of node 1");
  await cli.run(["set", "c", text(10)]);
  expect((await cli.run(["status"])).out).toContain("writes that add data are rejected");
});

test.each([
  ["ok", /^all is well/, "flowing"],
  [
    "warning",
    /^the data uses 85 % of the memory quota \(85 MiB of 100 MiB; .* that of node 2\)/,
    "flowing",
  ],
  ["full", /^the memory quota is exhausted/, "quota_full"],
])("the diagnosis, which the dashboard shows, reports the state %s", (state, summary, code) => {
  const quota = { state, quotaBytes: 100 << 20, nodeId: 2, dataBytes: 85 << 20, historyBytes: 0 };
  const { monitor } = stubMonitor({ diagnostics: () => healthyDiagnostics({ quota }) });
  const { why } = monitor.why();
  expect(why.summary).toMatch(summary);
  expect(why.writes.code).toBe(code);
});
