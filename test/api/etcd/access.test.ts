/** Authentication and authorization in etcd's API. */
import { expect, test } from "bun:test";
import type { MethodPath } from "../../../src/api/etcd/protocol/methods";
import { type CallContext, STATUS } from "../../../src/api/grpc/calls";
import type { Rights } from "../../../src/model/account";
import type { Key } from "../../../src/model/types";
import { testNode } from "../rest/test-node";
import { outcomeOf, sampleOf } from "./method-rights";
import { bytes, complete, contextOf, testEtcd, textOf } from "./test-calls";

const AUTHENTICATE = "/etcdserverpb.Auth/Authenticate";
const RANGE = "/etcdserverpb.KV/Range";
const app = { key: bytes("app/a") };

/** With `isUnaware`, calls go to a follower that has not applied the accounts yet. */
async function guarded(users: Readonly<Record<string, Partial<Rights>>>, isUnaware = false) {
  const node = testNode({ nodes: isUnaware ? 3 : 1 });
  const etcd = testEtcd({ node });
  const leader = isUnaware ? testEtcd({ node: node.peer(2) }) : etcd;
  if (isUnaware) node.fallBehind();
  await leader.enableAuth(users);
  const signIn = async (name: string): Promise<CallContext> => {
    const { token = "" } = await leader.call(AUTHENTICATE, { name, password: "secret" });
    return { ...contextOf(), metadata: new Map([["token", token]]) };
  };
  const send = (path: MethodPath, context: CallContext) => outcomeOf(etcd.calls, path, context);
  return { ...etcd, send, signIn };
}

test("reports whether authentication is on", async () => {
  const AUTH_STATUS = "/etcdserverpb.Auth/AuthStatus";
  expect((await testEtcd().call(AUTH_STATUS, {})).enabled).toBeFalse();
  const { call } = await guarded({});
  expect((await call(AUTH_STATUS, {})).enabled).toBeTrue();
});

test("a node that is about to stop refuses only a sign-in that requires a leader", async () => {
  const { calls, node, signIn } = await guarded({ ann: {} });
  const login = complete("AuthenticateRequest", { name: "ann", password: "secret" });
  const context = { ...contextOf(), metadata: new Map([["hasleader", "true"]]) };
  expect((await calls[AUTHENTICATE](login, context)).token).toBeString();
  node.overrides.leaving = true;
  await expect(calls[AUTHENTICATE](login, context)).rejects.toMatchObject({
    code: STATUS.UNAVAILABLE,
    message: "etcdserver: this member is stopping",
  });
  expect((await signIn("ann")).metadata.get("token")).toStartWith("balsa_session.");
});

test("cancels an idle watch when its account is removed", async () => {
  const { calls, node, signIn } = await guarded({ ann: { read: ["app/"] as Key[] } });
  const context = await signIn("ann");
  async function* requests() {
    yield complete("WatchRequest", { create_request: app });
    await new Promise(() => {});
  }
  const watch = calls["/etcdserverpb.Watch/Watch"]?.(requests(), context);
  const responses = watch?.[Symbol.asyncIterator]();
  expect((await responses?.next())?.value).toMatchObject({ created: true });
  const next = responses?.next();
  await Bun.sleep(1);
  await node.removeAccount("ann");
  const cancel_reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
  expect((await next)?.value).toMatchObject({ canceled: true, cancel_reason });
});

test("denies a watch with etcd's reason", async () => {
  const { calls, signIn } = await guarded({ ann: {} });
  async function* requests() {
    yield complete("WatchRequest", { create_request: app });
  }
  const watch = calls["/etcdserverpb.Watch/Watch"]?.(requests(), await signIn("ann"));
  const cancel_reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
  expect(await Array.fromAsync(watch ?? [])).toMatchObject([{ watch_id: -1n, cancel_reason }]);
});

test("a put that keeps the value or the lease needs only write access", async () => {
  const { calls, signIn } = await guarded({ ann: { write: ["app/"] as Key[] } });
  const context = await signIn("ann");
  const put = (request: object) =>
    calls["/etcdserverpb.KV/Put"]?.(complete("PutRequest", { key: app.key, ...request }), context);
  await expect(put({ ignore_value: true })).rejects.toThrow("key not found");
  await put({});
  for (const flag of [{ ignore_value: true }, { ignore_lease: true }]) {
    expect((await put(flag))?.prev_kv).toBeNull();
    await expect(put({ ...flag, prev_kv: true })).rejects.toThrow("permission denied");
    await expect(put({ ...flag, key: Buffer.from("other") })).rejects.toThrow("permission denied");
  }
});

test("denies a compaction before it checks the revision", async () => {
  const { calls, signIn } = await guarded({ ann: {} });
  const request = complete("CompactionRequest", { revision: 1_000 });
  const compacted = calls["/etcdserverpb.KV/Compact"]?.(request, await signIn("ann"));
  await expect(compacted).rejects.toThrow("permission denied");
});

test("a user signs in and has the account's rights until it is removed", async () => {
  const prefixes = ["app/"] as Key[];
  const { call, calls, refusal, signIn } = await guarded({
    ann: { read: prefixes, write: prefixes },
  });
  const wrong = { name: "ann", password: "other" };
  const refused = "3 etcdserver: authentication failed, invalid user ID or password";
  expect(await refusal(AUTHENTICATE, wrong)).toBe(refused);
  const context = await signIn("ann");
  await calls["/etcdserverpb.KV/Put"]?.(
    complete("PutRequest", { ...app, value: bytes("1") }) as never,
    context as never,
  );
  const range = calls[RANGE] as (
    sample: unknown,
    context: CallContext,
  ) => ReturnType<typeof call<typeof RANGE>>;
  const { kvs } = await range(complete("RangeRequest", app), context);
  expect(kvs?.map(({ value }) => textOf(value))).toEqual(["1"]);
});

test("a node that has not applied the accounts yet signs users in and accepts writes", async () => {
  const users = { ann: { read: ["app/"], write: ["app/"] } };
  const { call } = await guarded(users, true);
  expect((await call(AUTHENTICATE, { name: "ann", password: "secret" })).token).toBeString();
  const { send, node, signIn } = await guarded(users, true);
  const ann = await signIn("ann");
  expect(node.projection.access.isEnabled).toBe(false);
  expect(await send("/etcdserverpb.KV/Put", ann)).toBe("passes");
  expect(node.peer(2).items.size).toBe(1);
});

/** Opens a stream with one request. `aborts` collects the statuses that the node aborts with. */
async function opened(calls, path, context) {
  const aborts: number[] = [];
  async function* requests() {
    yield sampleOf(path);
    await new Promise(() => {});
  }
  await calls[path](requests(), { ...context, abort: ({ code }) => aborts.push(code) }).next();
  return aborts;
}

test("makes a client restart its watch once the node has applied the accounts", async () => {
  const { calls, node, signIn } = await guarded({ ann: { read: ["app/"] } }, true);
  const ann = await signIn("ann");
  const aborts = await opened(calls, "/etcdserverpb.Watch/Watch", ann);
  node.run(1000);
  expect(aborts).toEqual([STATUS.UNAVAILABLE]);
});

test("closes an idle keepalive stream when its account is removed", async () => {
  const { calls, node, signIn } = await guarded({ ann: {} });
  const aborts = await opened(calls, "/etcdserverpb.Lease/LeaseKeepAlive", await signIn("ann"));
  expect(aborts).toEqual([]);
  await node.removeAccount("ann");
  expect(aborts).toEqual([STATUS.UNAUTHENTICATED]);
});

test("hides the store size from an account that can write keys that it cannot read", async () => {
  const { send, signIn } = await guarded({ blind: { write: ["app/"] } });
  const denied = "etcdserver: permission denied";
  expect(await send("/etcdserverpb.Maintenance/Status", await signIn("blind"))).toBe(denied);
});
