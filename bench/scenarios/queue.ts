/** Balsa's job queue on one node, beside BullMQ on one Redis. */
import type { Lab } from "../lab";
import { balsaCluster } from "../peers/balsa";
import { Redis } from "../peers/redis";
import { projectRoot } from "../revision";

/** Both products drain the same backlog, which is `jobsPerSecond` for each second of a round. */
const LOADS = [
  { name: "1 worker of concurrency 16", workers: 1, concurrency: 16, jobsPerSecond: 3_000 },
  { name: "1 worker of concurrency 1", workers: 1, concurrency: 1, jobsPerSecond: 600 },
  { name: "16 workers of concurrency 1", workers: 16, concurrency: 1, jobsPerSecond: 2_000 },
];

export async function measureQueue(lab: Lab): Promise<void> {
  const balsa = await lab.start((folder) => balsaCluster(folder, { nodes: 1 }));
  const redis = await lab.start((folder) => new Redis(folder));
  const urls = balsa.nodes.map(({ url }) => url);
  const own = lab.startProgram("queue-program", { library: "balsa", root: projectRoot, urls });
  const bullMq = lab.startProgram("queue-program", { library: "redis", urls: [redis.url] });
  const systems = [
    { name: "balsa", peer: balsa, program: own },
    { name: "redis", peer: redis, program: bullMq },
  ] as const;
  await lab.compare({
    loads: LOADS,
    systemsOf: () => systems,
    warmUpSeconds: () => 1,
    seconds: 0.5,
    run: ({ program }, load, seconds) =>
      program.run({ ...load, jobs: Math.ceil(load.jobsPerSecond * seconds) }),
  });
}
