/**
 * One round of every kind of call, including refused and abandoned ones. A round uses new names,
 * so that a map by name would grow, and deletes all that it has stored.
 */
import { rejects } from "node:assert/strict";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { connect as connectTls } from "node:tls";
import { utf8Bytes } from "../../../../src/base/bytes";
import { credentialsOf, theirs } from "../../../support/certificates";
import { until } from "../../../support/until";
import { freePort } from "../../harness/ports";
import {
  clientOf,
  type EtcdClient,
  gatewayClient,
  grpcClient,
  httpClient,
  type Target,
} from "./connections";

type ConnectEtcd = (target: Target) => EtcdClient;

const PASSWORD = "a long password";
const CHEAP_HASH = btoa(Bun.password.hashSync(PASSWORD, { algorithm: "bcrypt", cost: 4 }));
/** Exceeds the size from which bodies and responses count against a budget. */
const LARGE_VALUE = "v".repeat(70_000);
/** The addresses of members that never start. */
const [ABSENT, MOVED] = [`127.0.0.1:${freePort()}`, `127.0.0.1:${freePort()}`];

export async function runRound(target: Target, round: number, isLeader: boolean): Promise<void> {
  const name = `round-${round}`;
  await Promise.all([
    useKeys(target, `${name}-keys`),
    useLocks(target, `${name}-locks`),
    useJobs(target, `${name}-jobs`),
    useAccounts(target, `${name}-account`),
    useClient(target, `${name}-client`),
    monitor(target, name),
    breakConnections(target, `${name}-broken`),
    ...[grpcClient, gatewayClient].flatMap((connect) => [
      useEtcdKeys(connect, target, `${name}-${connect.name}`),
      useEtcdAccounts(connect, target, `${name}-${connect.name}`),
    ]),
  ]);
  // These would make concurrent calls fail.
  await operateEtcd(grpcClient, target, isLeader);
  await operateEtcd(gatewayClient, target, isLeader);
  await operate(target, round);
}

async function useKeys(target: Target, key: string): Promise<void> {
  const { call, open } = httpClient(target);
  const streams = [
    await open(`GET /v1/watch?prefix=${key}&key=${key}-other&previous=true`),
    await open("POST /v1/streams", { subscriptions: [{ keys: [key] }, { election: key }] }),
  ];
  const idempotent = { headers: { "idempotency-key": key } };
  const { revision } = await call("POST /set", { key, value: 1, ttl: "1h" }, idempotent);
  await call("POST /set", { key, value: 1, ttl: "1h" }, idempotent);
  await call(`PUT /v1/kv/{${key}}`, LARGE_VALUE);
  await call(`PUT /v1/kv/{${key}}`, "a", { headers: { "if-none-match": "*" }, status: 412 });
  await call(`PUT /v1/kv/{expiring-${key}}?ttl=1s`, "a");
  await call(`GET /get/{${key}}?revision=${revision}`);
  await call(`GET /v1/kv/{${key}}`);
  await call(`GET /v1/kv/{${key}-missing}?consistency=stale`, undefined, { status: 404 });
  await call(`GET /v1/kv?prefix=${key}&count=true`);
  await call(`GET /v1/history?key=${key}`);
  streams.push(await open(`GET /v1/watch?key=${key}&from=${revision}`));
  const lines = `{"set":"${key}/a","value":1}\n{"get":"${key}"}\n{"delete":"${key}/b"}\n`;
  await call("POST /v1/batch", lines);
  await call("POST /v1/batch?stream=true", lines);
  await call(`DELETE /v1/kv/{${key}}`);
  await call("POST /set", `{"${key}`, { status: 400 });
  await call(`GET /${key}`, undefined, { status: 404 });
  await call("GET /v1/kv", undefined, { headers: { origin: `https://${key}.test` }, status: 403 });
  for (const drop of streams) drop();
}

async function useLocks(target: Target, name: string): Promise<void> {
  const { call, open } = httpClient(target);
  const { lease } = await call("POST /v1/leases", { ttl: "1h" });
  const { lease: waiter } = await call("POST /v1/leases", { ttl: "1h" });
  await call("POST /v1/leases", { ttl: "2s" });
  await call(`PUT /v1/leases/{${lease}}`);
  await call("POST /v1/leases/renew", { leases: [lease, waiter] });
  await call(`GET /v1/leases/{${lease}}`);
  await call("GET /v1/leases");
  const lock = await call(`POST /v1/locks/{${name}}`, { lease });
  await call(`POST /v1/locks/{${name}}?wait=10ms`, { ttl: "10s" }, { status: 409 });
  const subscriptions = [{ lock: name, lease: waiter, idempotency_key: name, wait: "5m" }];
  (await open("POST /v1/streams", { subscriptions }))();
  await call(`GET /v1/locks/{${name}}`);
  await call(`DELETE /v1/locks/{${name}}?token=${lock.token}`);
  await call(`DELETE /v1/leases/{${waiter}}`);
  const drop = await open(`GET /v1/elections/{${name}}`);
  const { token } = await call(`POST /v1/elections/{${name}}`, { lease, value: 1 });
  await call(`PUT /v1/elections/{${name}}`, { token, value: 2 });
  await call(`DELETE /v1/elections/{${name}}?token=${token}`);
  await call(`DELETE /v1/leases/{${lease}}`);
  await call(`PUT /v1/leases/{${lease}}`, undefined, { status: 404 });
  drop();
}

async function useJobs(target: Target, queue: string): Promise<void> {
  const { call, open } = httpClient(target);
  const claim = async (query = "") =>
    (await call(`POST /v1/jobs/claim${query}`, { queue, ttl: "1h" })).job?.claim;
  const worker = "0123456789abcdef01234567ba15a001";
  await claim("?wait=10ms");
  await call("POST /v1/jobs", { queue, id: "a", value: LARGE_VALUE, once: "1h" });
  const subscriptions = [
    { worker, queue, max: 1 },
    { job: "a", queue },
  ];
  const drop = await open("POST /v1/streams", { subscriptions });
  await call(`GET /v1/jobs?queue=${queue}&id=a&wait=10ms`);
  await call("POST /v1/jobs/work", { work: queue, worker, max: 1, after: 1, known: 0 });
  await call("POST /v1/jobs/release", { claim: await claim() });
  await call("POST /v1/jobs/fail", { claim: await claim(), error: "refused", delay: "10ms" });
  const held = await claim("?wait=1m");
  await call("POST /v1/jobs/renew", { claim: held });
  await call("PUT /v1/queues", { queue, paused: true });
  await call(`GET /v1/queues?prefix=${queue}`);
  await call("POST /v1/jobs/complete", { claim: held, result: 1, keep: "1h" });
  await call("POST /v1/jobs/complete", { claim: held }, { status: 409 });
  await call("POST /v1/jobs/batch", { add: queue, jobs: [{ value: 1 }, { value: 2 }] });
  await call(`GET /v1/jobs?queue=${queue}&state=ready`);
  drop();
}

async function useAccounts(target: Target, name: string): Promise<void> {
  const { call } = httpClient(target);
  const [account, role] = [`/v1/auth/accounts/{${name}}`, `roles/{${name}}`];
  const { token } = await call("POST /v1/auth/accounts", { name });
  await call(`PUT ${account}`, { read: [name], write: [name], cluster: "none" });
  await call(`PUT /v1/auth/${role}`, { permissions: [{ access: "read", prefix: name }] });
  await call(`PUT ${account}/${role}`);
  const user = httpClient({ ...target, token });
  const watch = await user.send(`GET /v1/watch?key=${name}`);
  await user.call(`PUT /v1/kv/{${name}}`, LARGE_VALUE);
  const { lease } = await user.call("POST /v1/leases", { ttl: "1h" });
  await user.call(`PUT /v1/leases/{${lease}}`);
  for (const path of ["auth", "usage", "why"]) await user.call(`GET /v1/${path}`);
  await user.call("GET /v1/backup", undefined, { status: 403 });
  await call("GET /v1/auth/accounts");
  await call("GET /v1/auth/roles");
  await call(`DELETE ${account}/${role}`);
  await call(`DELETE /v1/auth/${role}`);
  // This also ends the account's lease and its watch.
  await call(`DELETE ${account}`);
  await watch.text();
  await user.call("GET /v1/kv", undefined, { status: 401 });

  await call("POST /v1/auth/accounts", { name, certificate: true, read: [name] });
  const tls = credentialsOf({ name, isServer: false });
  await httpClient({ ...target, tls, token: "" }).call(`GET /get/{${name}}`);
  await call(`DELETE ${account}`);
}

/** The client adds batches, shared streams and queues. */
async function useClient(target: Target, name: string): Promise<void> {
  const client = clientOf(target);
  await using _mirror = await client.mirror(name);
  await Promise.all([1, 2, 3, 4].map((at) => client.increment(`${name}/${at}`)));
  await client.rateLimit(`${name}/rate`, { limit: 1, windowMs: 60_000 });
  await Promise.all([1, 2].map(() => client.lock(`${name}/lock`, async () => {})));
  const queue = client.queue<number>(`${name}/queue`);
  await queue.add(1);
  const ran = Promise.withResolvers<void>();
  await using _worker = await queue.work(async () => ran.resolve());
  await ran.promise;
}

async function monitor(target: Target, name: string): Promise<void> {
  const { call, open } = httpClient(target);
  const paths = [
    ...["/", "/playground", "/openapi", "/openapi/json", "/livez", "/metrics", "/cluster/status"],
    ...["", "/transitions", "/chart", "/load", "/settings"].map((path) => `/v1/inspect${path}`),
    ...[`/v1/usage?prefix=${name}`, "/v1/usage/budgets", `/v1/log?prefix=${name}&reverse=true`],
  ];
  for (const path of paths) await call(`GET ${path}`);
  await until(() => call("GET /readyz"), { retriesErrors: true, intervalMs: 50 });
  for (const path of ["live", "transitions"]) (await open(`GET /v1/inspect/${path}`))();
  for (const path of ["/version", "/livez", "/metrics"])
    await httpClient(target, target.etcdPort).call(`GET ${path}`);
  using grpc = grpcClient(target);
  await grpc.call("Health/Check", {});
  await grpc.call("Health/Watch", {});
  await grpc.call("KV/RangeStream", { key: utf8Bytes(name) });
}

/** Connections that end before a request is complete, or that have an untrusted certificate. */
async function breakConnections(target: Target, name: string): Promise<void> {
  const { apiPort, etcdPort, tls, token } = target;
  const host = "127.0.0.1";
  const untrusted = credentialsOf({ name, authority: theirs, isServer: false });
  for (const port of [apiPort, etcdPort]) {
    const silent = connectTcp(port, host);
    await once(silent, "connect");
    silent.destroy();
    await rejects(httpClient({ ...target, tls: untrusted }, port).call("GET /metrics"));
  }
  const uploads = [
    [apiPort, `PUT /v1/kv/${name}`, LARGE_VALUE],
    [apiPort, "POST /v1/batch?stream=true", `{"get":"${name}"}\n`],
    [etcdPort, "POST /v3/kv/put", "{"],
  ] as const;
  for (const [port, route, start] of uploads) {
    const socket = connectTls({ host, port, ...tls }).resume();
    await once(socket, "secureConnect");
    const headers = `Host: ${host}\r\nAuthorization: Bearer ${token}\r\nContent-Length: 100000`;
    socket.write(`${route} HTTP/1.1\r\n${headers}\r\n\r\n${start}`);
    // A later request gives the node time to start on this one.
    await httpClient(target).call("GET /livez");
    socket.destroy();
  }
}

async function useEtcdKeys(connect: ConnectEtcd, target: Target, text: string): Promise<void> {
  using client = connect(target);
  const { call } = client;
  const key = utf8Bytes(text);
  const range = { key, range_end: utf8Bytes(`${text}~`) };
  await call(
    "Watch/Watch",
    { create_request: { ...range, progress_notify: true } },
    { create_request: { key, start_revision: 1 } },
    { create_request: { key, watch_id: 7n } },
    { cancel_request: { watch_id: 7n } },
    { progress_request: {} },
  );
  const { ID: lease } = await call("Lease/LeaseGrant", { TTL: 3600 });
  const { ID: waiter } = await call("Lease/LeaseGrant", { TTL: 3600 });
  await call("Lease/LeaseKeepAlive", { ID: lease });
  await call("KV/Put", { key, value: key, lease });
  await call("KV/Txn", { success: [{ request_put: { key } }, { request_range: range }] });
  await call("Lease/LeaseTimeToLive", { ID: lease, keys: true });
  await call("Lease/LeaseLeases", {});
  await call("KV/DeleteRange", range);
  const lock = await call("Lock/Lock", { name: key, lease });
  const impatient = connect(target);
  const abandoned = rejects(impatient.call("Lock/Lock", { name: key, lease: waiter }));
  await until(async () => (await call("KV/Range", range)).count === 2);
  impatient[Symbol.dispose]();
  await abandoned;
  await call("Lease/LeaseRevoke", { ID: waiter });
  await call("Lock/Unlock", { key: lock.key });
  const { leader } = await call("Election/Campaign", { name: key, lease });
  await call("Election/Observe", { name: key });
  await call("Election/Proclaim", { leader, value: key });
  await call("Election/Leader", { name: key });
  await call("Election/Resign", { leader });
  await call("Lease/LeaseRevoke", { ID: lease });
  await rejects(call("KV/Put", { key, lease }), /lease not found/);
}

async function useEtcdAccounts(connect: ConnectEtcd, target: Target, name: string): Promise<void> {
  using client = connect(target);
  const { call } = client;
  const [role, key] = [name, utf8Bytes(name)];
  await call("Auth/UserAdd", { name, hashedPassword: CHEAP_HASH });
  await call("Auth/UserChangePassword", { name, hashedPassword: CHEAP_HASH });
  await call("Auth/RoleAdd", { name });
  await call("Auth/RoleGrantPermission", { name, perm: { key } });
  await call("Auth/UserGrantRole", { user: name, role });
  await rejects(call("Auth/Authenticate", { name, password: name }), /authentication failed/);
  const { token } = await call("Auth/Authenticate", { name, password: PASSWORD });
  using user = connect({ ...target, token });
  await user.call("Auth/UserGet", { name });
  await user.call("Auth/RoleGet", { role });
  await rejects(user.call("KV/Put", { key }), /permission denied/);
  if (connect === grpcClient) {
    const rest = httpClient(target);
    const headers = { authorization: `Basic ${btoa(`${name}:${PASSWORD}`)}` };
    await rest.call(`GET /v1/history?key=${name}`, undefined, { headers });
    await rest.call(`PUT /v1/auth/accounts/{${name}}/password`, { password: name });
  }
  await call("Auth/UserList", {});
  await call("Auth/RoleList", {});
  await call("Auth/AuthStatus", {});
  await call("Auth/RoleRevokePermission", { role, key });
  await call("Auth/UserRevokeRole", { name, role });
  await call("Auth/RoleDelete", { role });
  await call("Auth/UserDelete", { name });
}

async function operateEtcd(connect: ConnectEtcd, target: Target, isLeader: boolean): Promise<void> {
  using client = connect(target);
  const { call } = client;
  await call("Maintenance/Snapshot", {});
  await call("Maintenance/Hash", {});
  await call("Maintenance/HashKV", {});
  await call("Maintenance/Defragment", {});
  const { leader } = await call("Maintenance/Status", {});
  if (isLeader) await call("Maintenance/MoveLeader", { targetID: leader });
  for (const action of ["ACTIVATE", "GET", "DEACTIVATE"] as const)
    await call("Maintenance/Alarm", { action, memberID: leader, alarm: "NOSPACE" });
  const { header } = await call("KV/Put", { key: utf8Bytes("round") });
  await call("KV/Compact", { revision: header?.revision });
  const { member } = await call("Cluster/MemberAdd", { peerURLs: [ABSENT], isLearner: true });
  await call("Cluster/MemberUpdate", { ID: member?.ID, peerURLs: [MOVED] });
  await rejects(call("Cluster/MemberPromote", { ID: leader }), /learner/);
  await call("Cluster/MemberRemove", { ID: member?.ID });
  await call("Cluster/MemberList", { linearizable: true });
  await call("Auth/AuthDisable", {});
  await call("Auth/AuthEnable", {});
}

async function operate(target: Target, round: number): Promise<void> {
  const { call, open } = httpClient(target);
  const id = 100 + round;
  const member = `/v1/cluster/members/{${id}}`;
  const waiting = new AbortController();
  const adding = call("POST /v1/cluster/members?wait=true", { id, peer_address: ABSENT }, waiting);
  // The next call shows that the member was added.
  adding.catch(() => {});
  const retrying = { retriesErrors: true, intervalMs: 5 };
  await until(() => call(`PUT ${member}`, { peer_address: MOVED }), retrying);
  await call(`GET ${member}`);
  await call("GET /v1/cluster/members");
  waiting.abort();
  await call(`DELETE ${member}`);
  // With the lowered bounds, concurrent writes could evict the session.
  const { session } = await call("POST /v1/sessions");
  await call("PUT /v1/kv/{round}", "a", { headers: { "idempotency-key": `${session}.0.1` } });
  const shared = { headers: { "idempotency-key": `${session}.0.2` } };
  const add = { add: "round-shared", jobs: [{ value: 1 }, { value: 2 }] };
  await call("POST /v1/jobs/batch", add, shared);
  await call("POST /v1/jobs/batch", { ...add, jobs: [{ value: 2 }], index: 1 }, shared);
  await call("POST /v1/cluster/upgrade/finish");
  await call("POST /v1/auth/disable");
  await call("POST /v1/auth/enable");
  await call("GET /v1/backup");
  (await open("GET /v1/backup"))();
  const { revision } = await call("POST /v1/txn", '{"then":[{"delete_prefix":"round"}]}');
  await call("POST /v1/compact", { revision });
  await call("POST /v1/snapshot");
}
