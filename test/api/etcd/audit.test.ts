/** Changes that the etcd port refuses before they reach the service are audited too. */
import { expect, test } from "bun:test";
import type { AuditRecord } from "../../../src/api/service/service";
import { OPERATOR } from "../../../src/model/access";
import { testNode } from "../rest/test-node";
import { contextOf, testEtcd } from "./test-calls";

const CHANGES = [
  ["Auth/UserDelete", { name: "root" }, "remove account"],
  ["Auth/UserRevokeRole", { name: "root", role: "root" }, "revoke role"],
  ["Auth/RoleDelete", { role: "root" }, "remove role"],
  ["Auth/AuthEnable", {}, "enable accounts"],
  ["KV/Compact", { revision: 1_000 }, "compact"],
  ["Cluster/MemberPromote", { ID: 1n }, "promote member"],
  ["Cluster/MemberUpdate", { ID: 99n, peerURLs: ["http://h:1"] }, "move member"],
  ["Cluster/MemberAdd", { peerURLs: ["http://h:1"] }, "add member"],
] as const;

/** A follower, and the account `ann`, which is an administrator until `demote` is called. */
async function audited() {
  const node = testNode({ nodes: 3 });
  const records: AuditRecord[] = [];
  const { call, enableAuth, refusal } = testEtcd({ node, audit: (record) => records.push(record) });
  await enableAuth({ ann: { cluster: "administer" }, bob: { cluster: "administer" } });
  const login = { name: "ann", password: "secret" };
  const { token = "" } = await call("/etcdserverpb.Auth/Authenticate", login);
  const context = { ...contextOf(), metadata: new Map([["token", token]]) };
  const demote = () => {
    const { access, index: expectedIndex } = node.projection.access;
    const accounts = access.accounts.map((one) =>
      one.name === "ann" ? { ...one, cluster: "none" } : one,
    );
    const command = { op: "access", expectedIndex, access: { ...access, accounts } };
    return node.peer(2).commit(command, OPERATOR);
  };
  /** Returns the audit records of a call that must fail. */
  const refused = async (method: string, request: object) => {
    records.length = 0;
    expect(await refusal(`/etcdserverpb.${method}`, request, context)).not.toBe("none");
    return records;
  };
  return { demote, node, refused };
}

const NOT_APPLIED = { account: "ann", outcome: "not_applied" };

test("audits the changes of an account without the right", async () => {
  const { demote, node, refused } = await audited();
  await demote();
  node.run(200);
  for (const [method, request, action] of CHANGES) {
    const record = { ...NOT_APPLIED, action, code: "forbidden" };
    expect(await refused(method, request)).toMatchObject([record]);
  }
});

test("audits an administrator's attempts to remove root", async () => {
  const { refused } = await audited();
  for (const [method, request, action] of CHANGES.slice(0, 3)) {
    expect(await refused(method, request)).toMatchObject([{ ...NOT_APPLIED, action }]);
  }
});

test("audits a change whose right a lagging node still sees", async () => {
  const { demote, node, refused } = await audited();
  node.fallBehind();
  await demote();
  expect(await refused("Auth/UserDelete", { name: "root" })).toMatchObject([
    { ...NOT_APPLIED, action: "remove account", of: ["root"], code: "forbidden" },
  ]);
});
