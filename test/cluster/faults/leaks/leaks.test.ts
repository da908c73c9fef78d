/**
 * Compares the live heap of a node before and after many rounds of calls. Resident memory cannot
 * show a small leak, because it also depends on compiled code and on the allocator.
 */
import { expect, test } from "bun:test";
import { METHODS } from "../../../../src/api/etcd/protocol/methods";
import { REQUEST_KINDS } from "../../../../src/model/request-kinds";
import { credentialsOf } from "../../../support/certificates";
import { TEST_MS_MAX } from "../../../support/timeouts";
import type { Cluster } from "../../harness/cluster";
import { freePort } from "../../harness/ports";
import { type Census, subtract, sum, takeCensus, UNNAMED_HOLDER } from "./census";
import { httpClient, type Target, withoutParameters } from "./connections";
import {
  createCluster,
  enableAccounts,
  ROUNDS_PER_CYCLE,
  readProbe,
  runCycle,
  settle,
} from "./cycles";
import type { Probe } from "./probe";

const MEASURED_CYCLES = 10;
const MEASURED_ROUNDS = MEASURED_CYCLES * ROUNDS_PER_CYCLE;
/** Below one object per round, but above the variation of caches that are emptied when full. */
const HOLDER_GROWTH_MAX = 0.75 * MEASURED_ROUNDS;
/** For a leak that is spread over many holders, and for a buffer that grows. */
const TOTAL_GROWTH_MAX = { objects: 200, bytes: 256 * 1024 };
const CENSUSES_AT_REST = 4;

async function measure(cluster: Cluster, when: string) {
  const { heapBytes, kinds, snapshot } = await readProbe<Probe>(cluster, 1);
  const census = takeCensus(snapshot);
  const data = sum(census.values());
  console.log(`${when}: heap of ${heapBytes} bytes; ${data.objects} data objects in ${data.bytes}`);
  return { census, kinds };
}

/** Periodic work holds up to a hundred objects while it runs, but a leak is in every census. */
async function measureAtRest(cluster: Cluster, when: string): Promise<Census> {
  const censuses: Census[] = [];
  while (censuses.length < CENSUSES_AT_REST) censuses.push((await measure(cluster, when)).census);
  return censuses.reduce((a, b) => (sum(a.values()).objects <= sum(b.values()).objects ? a : b));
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
    // The optimizing compiler is off, because it takes CPU time and adds only code.
    const cluster = createCluster(etcdPort, "probe.ts", { BUN_JSC_useDFGJIT: "0" });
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
      const after = await measureAtRest(cluster, "without the planted leak");

      const growth = subtract(after, before.census);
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
