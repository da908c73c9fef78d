/** How the front ends report the memory quota. */
import { expect, test } from "bun:test";
import { TestCli } from "../cli/command-line";
import { testEtcd } from "../etcd/test-calls";
import { healthyDiagnostics, stubMonitor } from "../observe/static-diagnostics";
import { testApi } from "./test-api";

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
  ["warning", /^the data uses 85 % of the memory quota \(85 MiB of 100 MiB on node 2\)/, "flowing"],
  ["full", /^the memory quota is exhausted/, "quota_full"],
])("the diagnosis, which the dashboard shows, reports the state %s", (state, summary, code) => {
  const quota = { state, quotaBytes: 100 << 20, nodeId: 2, dataBytes: 85 << 20, historyBytes: 0 };
  const { monitor } = stubMonitor({ diagnostics: () => healthyDiagnostics({ quota }) });
  const { why } = monitor.why();
  expect(why.summary).toMatch(summary);
  expect(why.writes.code).toBe(code);
});
