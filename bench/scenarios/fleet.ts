/** Thousands of service instances, each with its own connections, a lease and two watches. */
import { Fleet } from "../fleet/fleet";
import { TTL_MS, wallMs } from "../fleet/instance";
import type { Lab } from "../lab";
import { balsaCluster } from "../peers/balsa";
import { type Cluster, fetchJson } from "../peers/cluster";
import { etcdCluster } from "../peers/etcd";
import { readCpuSeconds, readMemoryMiB } from "../peers/usage";
import type { Metrics } from "../results";
import { rotated } from "../rounds";

/** On two cores that they share with the fleet, neither product keeps 10,000 leases. */
const INSTANCES = 3_000;
const RENEWAL_INTERVAL_MS = TTL_MS / 3;
/** This many arrive in each renewal interval at most, so that renewals are spread evenly. */
const ARRIVALS_PER_INTERVAL = 1_700;
/** Covers whole intervals of both renewals and progress notifications. */
const REST_MS = 10_000;
const GAP_WRITES = 5_000;
const GAP_WRITERS = 100;
const WAIT_MS = 60_000;
const QUICK_SHARE = 0.02;

const PRODUCTS = [
  { name: "balsa", driver: "http", create: balsaCluster, setPath: "/set", encode: String },
  { name: "etcd", driver: "etcd", create: etcdCluster, setPath: "/v3/kv/put", encode: btoa },
] as const;

interface Run {
  readonly lab: Lab;
  readonly cluster: Cluster;
  readonly fleet: Fleet;
  /** Scales durations and writes down in a quick run. */
  readonly share: number;
  set(key: string, value: string): Promise<unknown>;
  record(load: string, round: number, metrics: Metrics): void;
}

/** Returns the CPU seconds per second and the resident memory of all nodes together. */
async function readRest({ pids }: Cluster, ms: number): Promise<{ cores: number; kib: number }> {
  const [before, startMs] = [readCpuSeconds(pids), wallMs()];
  await Bun.sleep(ms);
  return {
    cores: (1_000 * (readCpuSeconds(pids) - before)) / (wallMs() - startMs),
    kib: pids.reduce((sum, pid) => sum + 1_024 * readMemoryMiB(pid, "VmRSS"), 0),
  };
}

async function measureResume(run: Run): Promise<Metrics> {
  const { cluster, fleet, set, share } = run;
  let [before, startMs] = [0, 0];
  await fleet.withoutWatches(async () => {
    const write = async (_: unknown, writer: number) => {
      for (let at = writer; at < GAP_WRITES * share; at += GAP_WRITERS)
        await set(`other/${at}`, "x");
    };
    await Promise.all(Array.from({ length: GAP_WRITERS }, write));
    await fleet.changeConfig();
    await fleet.changeServices();
    [before, startMs] = [readCpuSeconds(cluster.pids), wallMs()];
  });
  const { changedAtMs } = await fleet.waitUntilServed(WAIT_MS);
  const seconds = readCpuSeconds(cluster.pids) - before;
  return { instanceCpuUs: (1e6 * seconds) / fleet.size, reachMs: changedAtMs - startMs };
}

/** Returns the number of lost leases. */
async function measurePhases(run: Run): Promise<number> {
  const { cluster, fleet, lab, record, share } = run;
  const empty = await readRest(cluster, (REST_MS / 2) * share);
  const before = readCpuSeconds(cluster.pids);
  await fleet.start();
  await fleet.waitUntilServed(2 * WAIT_MS);
  const seconds = readCpuSeconds(cluster.pids) - before;
  record("a fleet starts", 0, { instanceCpuUs: (1e6 * seconds) / fleet.size });
  await Bun.sleep(REST_MS * share);
  const rest = await readRest(cluster, REST_MS * share);
  record("a fleet rests for 1 s", 0, {
    instanceCpuUs: (1e6 * rest.cores) / fleet.size,
  });
  record("a fleet at rest", 0, { instanceKiB: (rest.kib - empty.kib) / fleet.size });
  for (let round = 0; round < lab.rounds; round++) {
    const startMs = wallMs();
    await fleet.changeConfig();
    const { changedAtMs } = await fleet.waitUntilServed(WAIT_MS);
    record("one change", round, { reachMs: changedAtMs - startMs });
    await Bun.sleep(1_000 * share);
  }
  record("a resume after a gap", 0, await measureResume(run));
  // An instance learns of a lost lease from its next renewal.
  await Bun.sleep(RENEWAL_INTERVAL_MS * share);
  return (await fleet.waitUntilServed(WAIT_MS)).leasesLost;
}

async function measureProduct(
  lab: Lab,
  product: (typeof PRODUCTS)[number],
  instances: number | null,
): Promise<void> {
  const { create, driver, encode, name, setPath } = product;
  const share = lab.isQuick ? QUICK_SHARE : 1;
  const count = instances ?? INSTANCES * share;
  const cluster = await lab.start((folder) => create(folder));
  const { leader, term } = await cluster.leadership();
  const set: Run["set"] = (key, value) =>
    fetchJson(
      leader.url + setPath,
      { key: encode(key), value: encode(value) },
      AbortSignal.timeout(WAIT_MS),
    );
  try {
    await using fleet = new Fleet({
      groups: [{ driver, count }],
      ports: cluster.nodes.map(({ url }) => Number(new URL(url).port)),
      isShuffled: true,
      arrivalMs: Math.ceil(count / ARRIVALS_PER_INTERVAL) * RENEWAL_INTERVAL_MS,
      set,
    });
    const record: Run["record"] = (load, round, metrics) => lab.record(load, name, round, metrics);
    const leasesLost = await measurePhases({ lab, cluster, fleet, share, set, record });
    if (leasesLost > 0) lab.fail(`fleet, ${name}: ${leasesLost} leases lost`);
    const elections = (await cluster.term()) - term;
    if (elections > 0) lab.fail(`fleet, ${name}: ${elections} elections`);
  } finally {
    await cluster.stop();
  }
}

/** The products run one after the other, because a fleet at rest needs much of the machine. */
export async function measureFleet(lab: Lab, instances: number | null): Promise<void> {
  for (const product of rotated(PRODUCTS, lab.pass)) {
    await measureProduct(lab, product, instances).catch((error) =>
      lab.fail(`fleet, ${product.name}: ${error}`),
    );
  }
}
