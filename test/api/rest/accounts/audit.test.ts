/** The records of the audit log. */
import { expect, test } from "bun:test";
import type { AuditRecord } from "../../../../src/api/service/service";
import { testNode } from "../test-node";
import { guardedApi } from "./accounts";

test("audits who changed what, without values", async () => {
  const leader = testNode({ nodes: 2 }).peer(2);
  const records: AuditRecord[] = [];
  const { add, admin, send } = await guardedApi((record) => records.push(record), { node: leader });
  const worker = await add({ name: "worker", read: ["a/"], write: ["a/"] });
  await send("PUT", "/v1/kv/a/1", { ...worker, body: '"secret"' });
  await send("PUT", "/v1/kv/b", { ...worker, body: '"secret"' });
  await send("DELETE", "/v1/kv/a/1", { headers: { ...worker.headers, "If-Match": '"9"' } });
  const body = JSON.stringify({
    then: [{ set: "a/2", value: "secret" }, { delete_prefix: "a/x" }],
  });
  await send("POST", "/v1/txn", { ...worker, body });
  await send("GET", "/v1/kv/a/2", worker);
  const rights = JSON.stringify({ read: [], write: [], cluster: "none" });
  await send("PUT", "/v1/auth/accounts/worker", { ...admin, body: rights });
  await send("DELETE", "/v1/auth/accounts/worker", admin);
  await send("POST", "/v1/cluster/transfer-leadership", admin);
  const applied = { account: "worker", outcome: "applied" };
  const refused = { account: "worker", outcome: "not_applied" };
  expect(records).toMatchObject([
    { account: null, action: "enable accounts", of: ["admin"], outcome: "applied" },
    { account: "admin", action: "add account", of: ["worker"], outcome: "applied" },
    { ...applied, action: "set", of: ["a/1"], revision: 1 },
    { ...refused, action: "set", of: ["b"], code: "forbidden" },
    { ...refused, action: "delete", of: ["a/1"] },
    { ...applied, action: "txn", of: ["a/2", ["a/x", "a/y"]], revision: 2 },
    { account: "admin", action: "change account", of: ["worker"], outcome: "applied" },
    { account: "admin", action: "remove account", of: ["worker"], outcome: "applied" },
    { account: "admin", action: "transfer leadership", outcome: "applied" },
  ]);
  expect(JSON.stringify(records)).not.toContain("secret");
});

test("audits rejected account changes and the ID of a granted lease", async () => {
  const records: AuditRecord[] = [];
  const { add, send } = await guardedApi((record) => records.push(record));
  const worker = await add({ name: "worker" });
  records.length = 0;
  await send("POST", "/v1/auth/accounts", { ...worker, body: '{"name":"root"}' });
  await send("DELETE", "/v1/auth/accounts/admin", worker);
  await send("POST", "/v1/auth/disable", worker);
  await send("GET", "/v1/auth/accounts", worker);
  const { lease } = (await send("POST", "/v1/leases", { ...worker, body: '{"ttl":"5s"}' })).json();
  const refused = { account: "worker", outcome: "not_applied", code: "forbidden" };
  expect(records).toMatchObject([
    { ...refused, action: "add account", of: ["root"] },
    { ...refused, action: "remove account", of: ["admin"] },
    { ...refused, action: "disable accounts", of: [] },
    { action: "grant lease", of: [lease], outcome: "applied" },
  ]);
});
