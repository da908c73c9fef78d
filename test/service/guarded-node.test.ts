/** Rights that end while a request is under way, on a node that has not heard of it. */
import { expect, test } from "bun:test";
import { AccessTable } from "../../src/model/access";
import type { Account } from "../../src/model/account";
import { forbidden, noLeader, type RequestError } from "../../src/model/errors";
import { spanOfPrefix } from "../../src/model/txn";
import { accountId, type Key, logIndex, nodeId, revision } from "../../src/model/types";
import { AccessService } from "../../src/service/access";
import { GuardedNode } from "../../src/service/guarded-node";
import { MemberService } from "../../src/service/members";
import { testNode } from "../api/test-node";

const ID = accountId(1);
const administrator: Account = {
  id: ID,
  name: "admin",
  read: ["" as Key],
  write: ["" as Key],
  cluster: "administer",
  proof: { kind: "certificate" },
};
const tableOf = (...accounts: readonly Account[]) =>
  new AccessTable(logIndex(1), { isEnabled: true, lastId: ID, accounts });

/** A node that cannot catch up, and whose copy of the accounts a test can replace. */
function oldNode() {
  const node = testNode();
  node.overrides.access = tableOf(administrator);
  node.intercept = async ({ kind }, proceed) => {
    if (kind === "catchUp" || kind === "compact") throw noLeader("cut off", null);
    if (kind === "backup") node.overrides.access = tableOf();
    return proceed();
  };
  return node;
}

const codeOf = (error: RequestError) => [error.code, error.facts.outcome];

test("gives no backup to whom it has lost the right to, and lets go of it", async () => {
  const node = oldNode();
  const guarded = new GuardedNode(node.handle, ID, () => false);
  expect(await guarded.backup(100).catch(codeOf)).toEqual(["unauthenticated", "not_applied"]);
  expect(node.pinnedCopies).toBe(0);
});

test("shows accounts only as they are, not as they were", async () => {
  const guarded = new GuardedNode(oldNode().handle, ID, () => false);
  expect(await guarded.readAccess(100).catch(codeOf)).toEqual(["no_leader", "not_applied"]);
});

test("signs a compaction, so that the log judges it, too", async () => {
  const node = oldNode();
  await new GuardedNode(node.handle, ID, () => false)
    .compactHistory(revision(1), 100)
    .catch(codeOf);
  expect(node.seen("compact").map(({ account }) => account)).toEqual([ID]);
});

test("takes no new secret or right for a wrong one while the node cannot catch up", async () => {
  const access = new AccessService(oldNode().handle, { nowMs: () => 0 });
  const login = Buffer.from("ann:secret").toString("base64");
  for (const token of ["balsa_new", login]) {
    expect(await access.admit({ token }).catch(codeOf)).toEqual(["no_leader", "not_applied"]);
  }
  const node = oldNode();
  node.overrides.access = tableOf({ ...administrator, cluster: "none" });
  const guarded = new GuardedNode(node.handle, ID, () => false);
  expect(await guarded.takeSnapshot(100).catch(codeOf)).toEqual(["no_leader", "not_applied"]);
});

test("tells a watch nothing whose right ends as its node catches up", async () => {
  const node = oldNode();
  node.overrides.watch = async (_, __, sink) => {
    node.overrides.access = tableOf();
    sink({ kind: "progress", revision: revision(7) });
    return { resume() {}, tellProgress() {}, cancel() {} };
  };
  const told: unknown[] = [];
  const request = { spans: [spanOfPrefix("" as Key)], wantsPrevious: false, from: null };
  await new GuardedNode(node.handle, ID, () => false).watch(request, 100, (message) => {
    told.push(message);
    return true;
  });
  expect(told).toEqual([{ kind: "end", reason: "forbidden" }]);
});

test("tells that a member was added, though the caller may not ask about it any more", async () => {
  const node = testNode();
  node.overrides.members = () => Promise.reject(forbidden());
  node.overrides.memberSettled = () => Promise.reject(forbidden());
  const wanted = { id: nodeId(9), peerAddress: "127.0.0.1:9089", stays: false };
  const options = { timeoutMs: 1000, waits: true };
  expect(await new MemberService(node.handle, () => 0).add(wanted, options)).toMatchObject({
    isSettled: false,
    member: { id: 9, state: "joining" },
  });
});
