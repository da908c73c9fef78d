/** Balsa's job queue on one node, beside BullMQ on one Redis. */
import type { Contender } from "../contenders";
import type { Lab } from "../lab";
import { Cluster } from "../peers/cluster";
import { type SystemWith, startBesideRedis } from "./beside-redis";

/** Both products get the same work, which is `jobsPerSecond` for each second of a round. */
const DRAINS = [
  { name: "1 worker of concurrency 16", workers: 1, concurrency: 16, jobsPerSecond: 3_000 },
  { name: "1 worker of concurrency 1", workers: 1, concurrency: 1, jobsPerSecond: 600 },
  { name: "16 workers of concurrency 1", workers: 16, concurrency: 1, jobsPerSecond: 2_000 },
].map((load) => ({ ...load, kind: "drain" }) as const);
/** Each job takes one request to claim it and one to complete it. */
const HTTP_DRAINS = [
  { name: "1 HTTP worker", workers: 1, jobsPerSecond: 400 },
  { name: "16 HTTP workers", workers: 16, jobsPerSecond: 1_500 },
].map((load) => ({ ...load, kind: "drainByRequests" }) as const);
const ADDS = [
  { name: "queue.add, 64 callers", kind: "add", callers: 64, jobsPerSecond: 20_000 },
  { name: "queue.add with IDs, 64 callers", kind: "addWithId", callers: 64, jobsPerSecond: 10_000 },
] as const;
const LOOKUPS = [
  { name: "queue.get among 200,000 jobs", kind: "get", jobsPerSecond: 600 },
  { name: "queue.counts of 200,000 jobs", kind: "counts", jobsPerSecond: 600 },
  { name: "queue.cancel among 200,000 jobs", kind: "cancel", jobsPerSecond: 600 },
] as const;
const BACKLOG = 200_000;
const QUICK_BACKLOG = 2_000;

type Load = (typeof DRAINS | typeof HTTP_DRAINS | typeof ADDS | typeof LOOKUPS)[number];
type QueueSystem = SystemWith<"queue-program">;

/** Omits the commits of Balsa that have no routes for jobs, such as 0.14.0. */
async function withJobRoutes(systems: readonly QueueSystem[]): Promise<QueueSystem[]> {
  const found: QueueSystem[] = [];
  for (const system of systems) {
    const { peer } = system;
    const url = peer instanceof Cluster ? peer.nodes[0]?.url : undefined;
    const response = url === undefined ? null : await fetch(`${url}/v1/queues?queue=bench`);
    if (response?.status !== 404) found.push(system);
  }
  return found;
}

export async function measureQueue(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const systems = await startBesideRedis(lab, contenders, "queue-program");
  const compare = (loads: readonly Load[], compared = systems): Promise<void> =>
    lab.compare({
      loads,
      systemsOf: () => compared,
      warmUpSeconds: () => 1,
      seconds: 0.5,
      run: ({ program }, load, seconds) =>
        program.run({ ...load, jobs: Math.ceil(load.jobsPerSecond * seconds) }),
    });
  // Draining comes first, because the other loads leave their jobs in the store.
  await compare(DRAINS);
  await compare(HTTP_DRAINS, await withJobRoutes(systems));
  await compare(ADDS);
  const jobs = lab.isQuick ? QUICK_BACKLOG : BACKLOG;
  for (const system of systems) {
    await lab.complete("a backlog", system, system.program.run({ kind: "fill", jobs }));
  }
  await compare(LOOKUPS);
}
