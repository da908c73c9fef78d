/** With accounts, live leases outlast a restart of all nodes with a replay of several TTLs. */
import { drainMicrotasks } from "bun:jsc";
import { expect, test } from "bun:test";
import { STATUS } from "../../src/api/grpc/calls";
import { ClientNetwork, simulate } from "../../src/simulation";
import { endpointOf } from "../../src/simulation/clients/client-network";
import { DEFAULT_TIMING } from "../checker/conditions";
import { slowDownApply } from "../checker/environment/slow-apply";
import { inspect } from "../support/inspect";

const TTL_MS = 10_000;
/** Too short to count as a stall, which would pause the cluster time too. */
const ENTRY_MS = 200;
const RIGHTS = { read: ["services/"], write: ["services/"] };
const LOGIN = { name: "password", password: "a long password" };

/** The accounts are in a snapshot. All later changes are replayed. */
function withAccounts() {
  const compaction = { snapshotIntervalMs: 600_000, snapshotEntries: 100_000 };
  const sim = simulate({ seed: 1, nodes: 3, storeLimits: {}, timing: DEFAULT_TIMING, compaction });
  const { cluster, nodes } = sim;
  cluster.runMicrotasks = drainMicrotasks;
  const network = new ClientNetwork(cluster, { onInternalError: expect.unreachable });
  const host = network.addHost("host");
  const finish = (call: Promise<unknown>) => {
    const results = [];
    call.catch((error) => error).then((result) => results.push(result));
    drainMicrotasks();
    expect(cluster.runUntil(() => results.length > 0, 60_000)).toBe(true);
    return results[0];
  };
  const { administrator } = finish(host.createClient().accounts.enable());
  const admin = host.createClient({ token: administrator.token });
  const { token } = finish(admin.accounts.add({ name: "token", ...RIGHTS }));
  finish(admin.accounts.add({ ...LOGIN, ...RIGHTS }));
  finish(admin.accounts.add({ name: "certificate", certificate: true, ...RIGHTS }));
  sim.run(500);
  for (const node of nodes) sim.takeSnapshot(node);
  sim.run(500);
  return {
    ...{ admin, finish, host, network, nodes, sim, token },
    lengthenLog(replayMs: number) {
      for (let ms = 0; ms < replayMs; ms += ENTRY_MS)
        cluster.act(() => inspect(cluster.leader()).raft.step({ type: "noop.requested" }));
      sim.run(500);
    },
    /** Node `n` replays for `replaysMs[n]`. */
    restart(replaysMs: readonly number[]) {
      for (const node of nodes) sim.kill(node);
      sim.run(2000);
      const startMs = sim.nowMs;
      const isOver = (node) => sim.nowMs >= startMs + replaysMs[nodes.indexOf(node)];
      cluster.observe({ onBooted: (node) => slowDownApply(node, () => isOver(node), ENTRY_MS) });
      for (const node of nodes) sim.boot(node);
    },
    [Symbol.dispose]: () => network.close(),
  };
}

/** Like etcd's client, this signs in again only if its session is refused. */
async function holdByEtcd({ host }, node) {
  const call = (path: string, request: object, token?: string) =>
    host.etcdCall(node, `/etcdserverpb.${path}`, request, { timeoutMs: 7000, token });
  let { token } = await call("Auth/Authenticate", LOGIN);
  const { ID } = await call("Lease/LeaseGrant", { TTL: TTL_MS / 1000 }, token);
  for (;;) {
    try {
      token ??= (await call("Auth/Authenticate", LOGIN)).token;
      await call("Lease/LeaseKeepAlive", { ID }, token);
      await host.sleep(TTL_MS / 3);
    } catch (error) {
      if (error.code === STATUS.UNAUTHENTICATED) token = null;
      await host.sleep(500);
    }
  }
}

/** TLS is not simulated, so this passes the name of a verified certificate to the service. */
async function holdByCertificate({ host, network }, node) {
  const call = async (op: string, fields: object) => {
    const request = { kind: op, command: { op, idempotencyKey: null, ...fields } };
    const { service } = network.getFrontEnds(node);
    return service.call({ certificate: "certificate" }, request, { timeoutMs: TTL_MS / 3 });
  };
  const { id } = await call("grant", { lease: 0, ttlMs: TTL_MS });
  for (; ; await host.sleep(TTL_MS / 3)) call("renew", { leases: [id] }).catch(() => {});
}

const REPLAYS_MS = [
  [12_000, 12_000, 12_000],
  [60_000, 60_000, 60_000],
  [0, 30_000, 30_000],
  [40_000, 12_000, 40_000],
  [25_000, 40_000, 12_000],
];

test.each(REPLAYS_MS)("replays of %d, %d and %d ms expire only what is not renewed", (...ms) =>
  expectLeasesToSurvive(ms, false),
);

test.each(REPLAYS_MS)(
  "so do replays of %d, %d and %d ms that end by removing an account",
  (...ms) => expectLeasesToSurvive(ms, true),
);

function expectLeasesToSurvive(replaysMs: readonly number[], changesAccounts: boolean): void {
  using stage = withAccounts();
  const { admin, finish, host, nodes, sim } = stage;
  const listLeases = () =>
    sim
      .leader()
      .running.projection.leases.all()
      .map(({ id }) => id);
  stage.lengthenLog(Math.max(...replaysMs));
  for (const [at, node] of nodes.entries()) {
    for (const token of [stage.token, `${LOGIN.name}:${LOGIN.password}`]) {
      for (const own of [[node], [node, ...sim.others(node)]]) {
        const client = host.createClient({ endpoints: own.map(endpointOf), token });
        finish(client.register(`services/${at}/${own.length}/${token.length}`, "up"));
        sim.run(250);
      }
    }
    void holdByEtcd(stage, node);
    void holdByCertificate(stage, node);
  }
  sim.run(1000);
  const live = listLeases();
  expect(live).toHaveLength(18);
  finish(admin.leases.grant(TTL_MS));
  finish(admin.set("expiring", true, { ttlMs: TTL_MS }));
  if (changesAccounts) {
    finish(admin.accounts.add({ name: "removed", ...RIGHTS }));
    finish(admin.accounts.remove("removed"));
  }
  stage.restart(replaysMs);
  expect(nodes[2].running.actor.handle.pendingAccess.length > 0).toBe(changesAccounts);

  // Only the fastest replay delays an expiry.
  sim.run(Math.min(...replaysMs) + 1.5 * TTL_MS);
  expect([listLeases(), sim.leader().running.projection.size]).toEqual([live, 12]);
  sim.run(Math.max(...replaysMs));
  expect(listLeases()).toEqual(live);
}

test.each(["remove", "grant"])("a replaying follower obeys an unapplied accounts.%s", (change) => {
  using stage = withAccounts();
  const { admin, finish, host, nodes, sim, token } = stage;
  const client = host.createClient({ endpoints: [endpointOf(nodes[2])], token, timeoutMs: 5000 });
  const { lease } = finish(client.leases.grant(60_000));
  finish(client.set("services/a", "up", { lease }));
  stage.lengthenLog(30_000);
  stage.restart([0, 0, 30_000]);
  expect(finish(client.leases.renew(lease))).toMatchObject({ lease });
  const rights = change === "grant" ? { read: [], write: [], cluster: "none" } : undefined;
  expect(finish(admin.accounts[change]("token", rights))).not.toBeInstanceOf(Error);
  const before = sim.leader().running.projection.leases.all();
  expect(finish(client.leases.renew(lease))).toMatchObject({ code: "timeout" });
  expect(sim.leader().running.projection.leases.all()).toEqual(before);
});

test("a lease expires although the leader changes three times a second", () => {
  using stage = withAccounts();
  const { admin, finish, sim } = stage;
  finish(admin.leases.grant(TTL_MS));
  // Each new leader continues from the time of the last heartbeat.
  for (let ms = 0; ms < 1.3 * TTL_MS; ms += 330) {
    void admin.set("busy", ms);
    sim.transfer(sim.others(sim.leader())[0]).wait();
    sim.run(330);
  }
  expect(sim.leader().running.projection.leases.size).toBe(0);
});
