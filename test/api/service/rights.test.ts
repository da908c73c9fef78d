/** Rights that are revoked during a request, on a node that has not applied the change. */
import { expect, test } from "bun:test";
import { AccessTable } from "../../../src/model/access";
import type { Account } from "../../../src/model/account";
import { forbidden, noLeader, type RequestError } from "../../../src/model/errors";
import { spanOfPrefix } from "../../../src/model/txn";
import { accountId, type Key, logIndex, revision } from "../../../src/model/types";
import { testNode } from "../rest/test-node";
import { command, serviceOn } from "./test-service";

const ID = accountId(1);
const administrator: Account = {
  id: ID,
  name: "admin",
  read: ["" as Key],
  write: ["" as Key],
  cluster: "administer",
  authMethod: { kind: "certificate" },
};
const tableOf = (...accounts: readonly Account[]) =>
  new AccessTable(logIndex(1), { isEnabled: true, lastId: ID, accounts });

/** A node that cannot catch up, and whose copy of the accounts a test can replace. */
function oldNode() {
  const node = testNode();
  node.overrides.access = tableOf(administrator);
  node.intercept = async ({ kind }, proceed) => {
    if (["catchUp", "accounts", "compact"].includes(kind)) throw noLeader("cut off", null);
    if (kind === "backup") node.overrides.access = tableOf();
    return proceed();
  };
  return node;
}

const callOn = (node, request) =>
  serviceOn(node.handle, { credentials: { account: ID } }).call(request);
const codeOf = (error: RequestError) => [error.code, error.facts.outcome];

test("discards a backup if the caller loses the right in the meantime", async () => {
  const node = oldNode();
  expect(await callOn(node, { kind: "backup" }).catch(codeOf)).toEqual([
    "unauthenticated",
    "not_applied",
  ]);
  expect(node.pinnedCopies).toBe(0);
});

test("lists the current accounts, never outdated ones", async () => {
  const node = oldNode();
  expect((await callOn(node, { kind: "accounts" }).catch(codeOf))[0]).toBe("no_leader");
  const removal = { kind: "removeAccount", name: "unknown" };
  expect(await callOn(node, removal).catch(codeOf)).toEqual(["no_leader", "not_applied"]);
});

test("records the account in a compaction, so that it is authorized when applied", async () => {
  const node = oldNode();
  await callOn(node, command("compact", { revision: 1 })).catch(codeOf);
  expect(node.seen("compact").map(({ account }) => account)).toEqual([ID]);
});

test("does not call a new secret or right invalid while the node cannot catch up", async () => {
  const { service } = serviceOn(oldNode().handle);
  const login = Buffer.from("ann:secret").toString("base64");
  for (const token of ["balsa_new", login]) {
    expect(await service.authenticate({ token }).catch(codeOf)).toEqual([
      "no_leader",
      "not_applied",
    ]);
  }
  const node = oldNode();
  node.overrides.access = tableOf({ ...administrator, cluster: "none" });
  expect(await callOn(node, { kind: "snapshot" }).catch(codeOf)).toEqual([
    "no_leader",
    "not_applied",
  ]);
});

test("sends no events to a watch whose right is revoked while the node catches up", async () => {
  const node = oldNode();
  node.overrides.watch = (_request, _timeoutMs, sink, done) => {
    node.overrides.access = tableOf();
    sink({ kind: "progress", revision: revision(7) });
    done({ resume() {}, requestProgress() {}, cancel() {} });
  };
  const messages: unknown[] = [];
  const request = { spans: [spanOfPrefix("" as Key)], wantsPrevious: false, from: null };
  const watching = callOn(node, {
    kind: "watch",
    ...request,
    sink: (one) => messages.push(one) > 0,
  });
  expect(await watching.catch(codeOf)).toEqual(["unauthenticated", "not_applied"]);
  expect(messages).toEqual([]);
});

test("reports an added member even if the caller has since lost its rights", async () => {
  const node = testNode();
  node.intercept = ({ kind }, proceed) =>
    kind === "changeMembers" ? proceed() : Promise.reject(forbidden());
  const request = {
    kind: "addMember",
    id: 9,
    peerAddress: "127.0.0.1:9089",
    stays: false,
    waits: true,
  };
  expect(await serviceOn(node.handle).call(request)).toMatchObject({
    isSettled: false,
    member: { id: 9, state: "joining" },
  });
});
