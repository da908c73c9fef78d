/** Balsa's job queue on one node, beside BullMQ on one Redis. */
import type { Contender } from "../contenders";
import type { Lab, System } from "../lab";
import type { ClientProgram } from "../load/client-program";
import { Redis } from "../peers/redis";

interface QueueSystem extends System {
  readonly program: ClientProgram<"queue-program">;
}

/** Both products drain the same backlog, which is `jobsPerSecond` for each second of a round. */
const LOADS = [
  { name: "1 worker of concurrency 16", workers: 1, concurrency: 16, jobsPerSecond: 3_000 },
  { name: "1 worker of concurrency 1", workers: 1, concurrency: 1, jobsPerSecond: 600 },
  { name: "16 workers of concurrency 1", workers: 16, concurrency: 1, jobsPerSecond: 2_000 },
];

async function startBalsa(lab: Lab, contenders: readonly Contender[]): Promise<QueueSystem[]> {
  const systems: QueueSystem[] = [];
  // etcd has no job queue.
  for (const { client, create, name } of contenders.filter(({ name }) => name !== "etcd")) {
    const peer = await lab.start((folder) => create(folder, { nodes: 1 }));
    const urls = peer.nodes.map(({ url }) => url);
    systems.push({ name, peer, program: lab.startProgram("queue-program", client(urls, false)) });
  }
  return systems;
}

export async function measureQueue(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const balsa = await startBalsa(lab, contenders);
  const peer = await lab.start((folder) => new Redis(folder));
  const program = lab.startProgram("queue-program", { library: "redis", urls: [peer.url] });
  await compare(lab, [...balsa, { name: "redis", peer, program }]);
}

export async function measureQueueAgainst(lab: Lab, commits: readonly Contender[]): Promise<void> {
  await compare(lab, await startBalsa(lab, commits));
}

function compare(lab: Lab, systems: readonly QueueSystem[]): Promise<void> {
  return lab.compare({
    loads: LOADS,
    systemsOf: () => systems,
    warmUpSeconds: () => 1,
    seconds: 0.5,
    run: ({ program }, load, seconds) =>
      program.run({ ...load, jobs: Math.ceil(load.jobsPerSecond * seconds) }),
  });
}
