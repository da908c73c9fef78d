/** Thousands of service instances, each with its own connections, a lease and two watches. */

import type { Contender } from "../contenders";
import { type Driver, Fleet } from "../fleet/fleet";
import { TTL_MS, wallMs } from "../fleet/instance";
import { type OutageReport, runOutages } from "../fleet/outages";
import type { Lab } from "../lab";
import { type Cluster, fetchJson, portOf } from "../peers/cluster";
import { readCpuSeconds, readMemoryMiB } from "../peers/usage";
import type { Metrics } from "../results";
import { rotated } from "../rounds";

/** On two cores that they share with the fleet, neither product keeps 10,000 leases. */
const INSTANCES = 3_000;
const SECURE_INSTANCES = 2_000;
const RENEWAL_INTERVAL_MS = TTL_MS / 3;
/** This many arrive in each renewal interval at most, so that renewals are spread evenly. */
const ARRIVALS_PER_INTERVAL = 1_700;
/** Covers whole intervals of both renewals and progress notifications. */
const REST_MS = 10_000;
const GAP_WRITES = 5_000;
const GAP_WRITERS = 100;
const WAIT_MS = 60_000;
const QUICK_SHARE = 0.02;

const BALSA_API = { driver: "http", setPath: "/set", encode: String } as const;
const ETCD_API = { driver: "etcd", setPath: "/v3/kv/put", encode: btoa } as const;

type Reading = readonly [load: string, round: number, metrics: Metrics];

interface Run {
  readonly lab: Lab;
  readonly cluster: Cluster;
  readonly fleet: Fleet;
  /** Scales durations and writes down in a quick run. */
  readonly share: number;
  set(key: string, value: string): Promise<unknown>;
  record(...reading: Reading): void;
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

/** Records nothing, because it is repeated on a new cluster if the machine stalls. */
async function measureContender(
  lab: Lab,
  { create, name }: Contender,
  instances: number | null,
): Promise<{ readings: readonly Reading[]; leasesLost: number; elections: number }> {
  const { driver, encode, setPath } = name === "etcd" ? ETCD_API : BALSA_API;
  const share = lab.isQuick ? QUICK_SHARE : 1;
  const count = instances ?? INSTANCES * share;
  const cluster = await lab.start(create);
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
      ports: cluster.nodes.map(({ url }) => portOf(url)),
      isShuffled: true,
      arrivalMs: Math.ceil(count / ARRIVALS_PER_INTERVAL) * RENEWAL_INTERVAL_MS,
      set,
    });
    const readings: Reading[] = [];
    const record: Run["record"] = (...reading) => readings.push(reading);
    const leasesLost = await measurePhases({ lab, cluster, fleet, share, set, record });
    return { readings, leasesLost, elections: (await cluster.term()) - term };
  } finally {
    await cluster.stop();
  }
}

async function measureOutages(
  lab: Lab,
  { create }: Contender,
  driver: Driver,
  instances: number | null,
): Promise<OutageReport> {
  const count = instances ?? SECURE_INSTANCES * (lab.isQuick ? QUICK_SHARE : 1);
  const cluster = await lab.start((folder) => create(folder, { isSecure: true }));
  try {
    return await runOutages(cluster, [{ driver, count }], lab.isQuick ? 0 : undefined);
  } finally {
    await cluster.stop();
  }
}

/** Balsa runs once for each of its APIs. etcd's only run is compared with both. */
async function measureSecureFleets(
  lab: Lab,
  contender: Contender,
  instances: number | null,
): Promise<void> {
  const { name } = contender;
  const measure = (driver: Driver): Promise<OutageReport> =>
    lab.undisturbed(() => measureOutages(lab, contender, driver, instances));
  const record = (prefix: string, { instanceKiB, recoveries }: OutageReport): void => {
    for (const [event, metrics] of Object.entries(recoveries)) {
      lab.record(`${prefix}, ${event}`, name, 0, metrics);
    }
    lab.record(`${prefix}, at rest`, name, 0, { instanceKiB });
  };
  const onEtcdApi = await measure("etcd");
  record("etcd's API", onEtcdApi);
  record("TLS", name === "etcd" ? onEtcdApi : await measure("http"));
}

/** The contenders run one after the other, because a fleet at rest needs much of the machine. */
export async function measureFleet(
  lab: Lab,
  contenders: readonly Contender[],
  instances: number | null,
): Promise<void> {
  for (const contender of rotated(contenders, lab.pass)) {
    const { name } = contender;
    try {
      const { elections, leasesLost, readings } = await lab.undisturbed(() =>
        measureContender(lab, contender, instances),
      );
      for (const [load, round, metrics] of readings) lab.record(load, name, round, metrics);
      if (leasesLost > 0) lab.fail(`fleet, ${name}: ${leasesLost} leases lost`);
      // The start and the resume overload a small machine, so an election is one of the results.
      lab.record("a fleet", name, 0, { elections });
      await measureSecureFleets(lab, contender, instances);
    } catch (error) {
      lab.fail(`fleet, ${name}: ${error}`);
    }
  }
}
