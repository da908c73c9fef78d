/**
 * Compares the live heap of a node before and after many rounds of calls. Resident memory cannot
 * show a small leak, because it also depends on compiled code and on the allocator.
 */
import { expect, test } from "bun:test";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { METHODS } from "../../../../src/api/etcd/protocol/methods";
import { TIMEOUT_MS_DEFAULT } from "../../../../src/model/limits";
import { REQUEST_KINDS } from "../../../../src/model/request-kinds";
import { credentialsOf } from "../../../support/certificates";
import { TEST_MS_MAX } from "../../../support/timeouts";
import { until } from "../../../support/until";
import { Cluster } from "../../harness/cluster";
import { pause } from "../../harness/deadline";
import { freePort } from "../../harness/ports";
import { preloading } from "../../harness/wrappers";
import { type Census, subtract, sum, takeCensus, UNNAMED_HOLDER } from "./census";
import { clientOf, httpClient, type Target, withoutParameters } from "./connections";
import type { Probe } from "./probe";
import { runRound } from "./round";

const ROUNDS_PER_CYCLE = 4;
const MEASURED_CYCLES = 10;
const MEASURED_ROUNDS = MEASURED_CYCLES * ROUNDS_PER_CYCLE;
/** Below one object per round, but above the variation of caches that are emptied when full. */
const HOLDER_GROWTH_MAX = 0.75 * MEASURED_ROUNDS;
/** For a leak that is spread over many holders, and for a buffer that grows. */
const TOTAL_GROWTH_MAX = { objects: 200, bytes: 256 * 1024 };
const RETRYING = { retriesErrors: true, intervalMs: 100 };

/** Node 1 serves all calls, and is the one that is measured. */
function createCluster(etcdPort: number): Cluster {
  const { ca, cert, key } = credentialsOf({ hosts: ["127.0.0.1", "node-1", "node-2", "node-3"] });
  const files = { "tls-cert": cert, "tls-key": key, "tls-client-ca": ca, "peer-tls-ca": ca };
  const cluster = new Cluster({
    flags: (folder) => [
      ...Object.keys(files).flatMap((flag) => [`--${flag}`, join(folder, flag)]),
      ...["--election-timeout", "3s", "--audit-log", join(folder, "audit")],
    ],
    flagsOf: (id) => (id === 1 ? ["--etcd", `127.0.0.1:${etcdPort}`] : []),
    // Some of the lowered bounds must be equal on all nodes. The optimizing compiler is off,
    // because it takes CPU time and adds only code.
    wrapper: (_, folder) =>
      preloading(join(import.meta.dir, "probe.ts"), {
        BUN_JSC_useDFGJIT: "0",
        PROBE_FILE: join(folder, "probe"),
      }),
  });
  for (const [flag, text] of Object.entries(files)) writeFileSync(join(cluster.folder, flag), text);
  return cluster;
}

async function enableAccounts(anonymous: Target): Promise<Target> {
  await clientOf(anonymous).set("round", 0);
  const { administrator } = await clientOf(anonymous).accounts.enable();
  const target = { ...anonymous, token: administrator?.token ?? "" };
  // etcd's API enables authentication only if this account exists.
  const { accounts } = clientOf(target);
  await accounts.setRole("root", {});
  await accounts.add({ name: "root", roles: ["root"] });
  return target;
}

/** Node 1 serves as a follower, loses its leader, and serves as the leader. */
async function runCycle(cluster: Cluster, target: Target, cycle: number): Promise<void> {
  const { call } = httpClient(target);
  const elect = (to: number) =>
    until(() => call("POST /v1/cluster/transfer-leadership", { to }), RETRYING);
  let round = cycle * ROUNDS_PER_CYCLE;
  const serve = async (isLeader: boolean) => {
    for (let count = 0; count < ROUNDS_PER_CYCLE / 2; count++)
      await runRound(target, round++, isLeader);
  };
  await elect(3);
  await serve(false);
  await cluster.node(3).kill();
  await elect(1);
  await serve(true);
  cluster.node(3).start();
  await until(() => httpClient(target, cluster.node(3).apiPort).call("GET /v1/kv"), RETRYING);
}

/** Waits until abandoned requests have timed out, and all keys and leases have expired. */
async function settle(target: Target): Promise<void> {
  await pause(TIMEOUT_MS_DEFAULT);
  const client = clientOf(target);
  const isEmpty = async () =>
    (await client.count()) + (await client.leases.list()).items.length === 0;
  await until(isEmpty, RETRYING);
}

async function measure(cluster: Cluster, when: string) {
  const file = join(cluster.folder, "probe");
  rmSync(file, { force: true });
  cluster.node(1).signal("SIGUSR2");
  await until(() => existsSync(file), RETRYING);
  const { heapBytes, kinds, snapshot }: Probe = await Bun.file(file).json();
  const census = takeCensus(snapshot);
  const data = sum(census.values());
  console.log(`${when}: heap of ${heapBytes} bytes; ${data.objects} data objects in ${data.bytes}`);
  return { census, kinds };
}

/** The engine caches the property names of each object shape. They count only toward the total. */
const ENGINE_STRINGS = `string in ${UNNAMED_HOLDER}`;

const findLeaks = (growth: Census) =>
  Object.fromEntries(
    [...growth].filter(
      ([name, { objects }]) => name !== ENGINE_STRINGS && objects > HOLDER_GROWTH_MAX,
    ),
  );

/** Returns the routes, etcd methods and kinds of request that the node has not served. */
async function findUncalled(target: Target, kinds: readonly string[]): Promise<readonly string[]> {
  const { paths } = await httpClient(target).call("GET /openapi/json");
  const all = [
    ...Object.entries(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${withoutParameters(path)}`),
    ),
    ...Object.entries(METHODS).flatMap(([path, { routes }]) =>
      routes.length > 0 ? [`grpc ${path}`, `gateway ${path}`] : [`grpc ${path}`],
    ),
    ...Object.keys(REQUEST_KINDS),
  ];
  return all.filter((call) => !target.called.has(call) && !kinds.includes(call));
}

test(
  "a node's live heap stays level under every kind of call, and a planted leak is detected",
  async () => {
    const etcdPort = freePort();
    const cluster = createCluster(etcdPort);
    try {
      cluster.start();
      const { apiPort } = cluster.node(1);
      const tls = credentialsOf({ name: "client", isServer: false });
      const target = await enableAccounts({ apiPort, etcdPort, tls, token: "", called: new Set() });
      await runCycle(cluster, target, 0);
      await settle(target);
      const before = await measure(cluster, "warmed up");
      expect(await findUncalled(target, before.kinds)).toEqual([]);

      for (let cycle = 1; cycle <= MEASURED_CYCLES; cycle++) await runCycle(cluster, target, cycle);
      await settle(target);
      const leaking = await measure(cluster, `after ${MEASURED_ROUNDS} rounds`);
      const after = await measure(cluster, "without the planted leak");

      const growth = subtract(after.census, before.census);
      expect(findLeaks(growth)).toEqual({});
      expect(sum(growth.values()).objects).toBeLessThan(TOTAL_GROWTH_MAX.objects);
      expect(sum(growth.values()).bytes).toBeLessThan(TOTAL_GROWTH_MAX.bytes);
      expect(findLeaks(subtract(leaking.census, before.census))).toContainKeys([
        `Object in ${UNNAMED_HOLDER}`,
        "string in collections",
      ]);
    } catch (error) {
      cluster.showLogs();
      throw error;
    } finally {
      await cluster.dispose();
    }
  },
  4 * TEST_MS_MAX,
);
