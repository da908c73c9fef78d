/** Authentication and authorization in etcd's API. */
import { expect, test } from "bun:test";
import { METHODS, type MethodPath } from "../../../src/api/etcd/protocol/methods";
import { type CallContext, GrpcError, STATUS } from "../../../src/api/grpc/calls";
import type { Rights } from "../../../src/model/account";
import type { Key } from "../../../src/model/types";
import { testNode } from "../rest/test-node";
import { bytes, complete, contextOf, testEtcd, textOf } from "./test-calls";

const AUTHENTICATE = "/etcdserverpb.Auth/Authenticate";
const RANGE = "/etcdserverpb.KV/Range";
const app = { key: bytes("app/a") };
const lock = { name: bytes("app") };
const leader = { key: bytes("app/1"), rev: 2 };

/** The methods that need no rights, and sample requests for all others. */
const OPEN: readonly MethodPath[] = [
  "/etcdserverpb.Cluster/MemberList",
  "/etcdserverpb.Lease/LeaseGrant",
  "/etcdserverpb.Lease/LeaseKeepAlive",
  "/etcdserverpb.Lease/LeaseRevoke",
  "/etcdserverpb.Lease/LeaseTimeToLive",
  "/etcdserverpb.Maintenance/Alarm",
  "/etcdserverpb.Maintenance/Status",
];
const REQUESTS: Partial<Record<MethodPath, object>> = {
  [RANGE]: app,
  "/etcdserverpb.KV/RangeStream": app,
  "/etcdserverpb.KV/Put": app,
  "/etcdserverpb.KV/DeleteRange": app,
  "/etcdserverpb.KV/Txn": { success: [{ request_put: app }] },
  "/etcdserverpb.KV/Compact": { revision: 1 },
  // This is the request that etcd's own clients send.
  "/etcdserverpb.Cluster/MemberList": { linearizable: true },
  "/etcdserverpb.Cluster/MemberAdd": { peerURLs: ["http://h:1"] },
  "/etcdserverpb.Cluster/MemberRemove": { ID: 1n },
  "/etcdserverpb.Cluster/MemberUpdate": { ID: 1n, peerURLs: ["http://h:1"] },
  "/etcdserverpb.Cluster/MemberPromote": { ID: 2n },
  "/etcdserverpb.Maintenance/MoveLeader": { targetID: 1n },
  "/etcdserverpb.Auth/UserAdd": { name: "new" },
  "/etcdserverpb.Auth/RoleAdd": { name: "new" },
  "/etcdserverpb.Auth/RoleGrantPermission": { perm: app },
  "/etcdserverpb.Watch/Watch": { create_request: app },
  "/v3lockpb.Lock/Lock": lock,
  "/v3lockpb.Lock/Unlock": app,
  "/v3electionpb.Election/Campaign": lock,
  "/v3electionpb.Election/Proclaim": { leader },
  "/v3electionpb.Election/Leader": lock,
  "/v3electionpb.Election/Observe": lock,
  "/v3electionpb.Election/Resign": { leader },
};

interface CallResponse {
  readonly cancel_reason?: string;
  readonly created?: boolean;
  readonly watch_id?: bigint;
}

/** With `isUnaware`, calls go to a follower that has not applied the accounts yet. */
async function guarded(users: Readonly<Record<string, Partial<Rights>>>, isUnaware = false) {
  const node = testNode({ nodes: isUnaware ? 3 : 1 });
  const etcd = testEtcd({ node });
  const leader = isUnaware ? testEtcd({ node: node.peer(2) }) : etcd;
  await leader.call("/etcdserverpb.Cluster/MemberAdd", {
    peerURLs: ["http://h:9"],
    isLearner: true,
  });
  if (isUnaware) node.fallBehind();
  await leader.enableAuth(users);
  const signIn = async (name: string): Promise<CallContext> => {
    const { token = "" } = await leader.call(AUTHENTICATE, { name, password: "secret" });
    return { ...contextOf(), metadata: new Map([["token", token]]) };
  };
  /** Returns the error of a rejected call, or `passes`. */
  const send = async (path: MethodPath, context: CallContext): Promise<string> => {
    const { kind, request } = METHODS[path];
    const sample = complete(request, REQUESTS[path] ?? {});
    async function* stream() {
      yield sample;
    }
    const begin = etcd.calls[path] as (sample: unknown, context: CallContext) => unknown;
    try {
      if (kind === "unary") await begin(sample, context);
      else {
        const responses = begin(stream(), context) as AsyncIterable<CallResponse>;
        for await (const { cancel_reason: reason, created, watch_id } of responses) {
          // Go's client reports why a watch is rejected only if it is never created.
          return reason && created && watch_id === -1n ? reason : "passes";
        }
      }
      return "passes";
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      return /permission|user name|auth token/.test(error.message) ? error.message : "passes";
    }
  };
  return { ...etcd, send, signIn };
}

test("every method except the public ones requires an account and has a rule", async () => {
  const { send, calls, signIn } = await guarded({ known: {} });
  const known = await signIn("known");
  const all = Object.keys(calls) as MethodPath[];
  const paths = all.filter((path) => !/Authenticate|AuthStatus|grpc.health/.test(path));
  const found: Record<string, string> = {};
  const due: Record<string, string> = {};
  for (const path of paths) {
    const responses = [await send(path, contextOf()), await send(path, known)];
    found[path] = responses.map((response) => response.replace(/^.*etcdserver: /, "")).join(", ");
    due[path] = `user name is empty, ${OPEN.includes(path) ? "passes" : "permission denied"}`;
  }
  expect(found).toEqual(due);
});

test("reports whether authentication is on", async () => {
  const AUTH_STATUS = "/etcdserverpb.Auth/AuthStatus";
  expect((await testEtcd().call(AUTH_STATUS, {})).enabled).toBeFalse();
  const { call } = await guarded({});
  expect((await call(AUTH_STATUS, {})).enabled).toBeTrue();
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
    yield complete(METHODS[path].request, REQUESTS[path] ?? {});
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
