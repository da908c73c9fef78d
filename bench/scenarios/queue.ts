/** Balsa's job queue beside BullMQ. */
import type { Lab } from "../lab";
import { buildClientPrograms, CLIENT_PATH, ClientProgram } from "../load/client-program";
import type { QueueChoice, QueueLoad, QueueReport } from "../load/queue-program";
import type { Measurement, PeerName } from "../measurement";
import { REDIS } from "../preflight";
import { runInterleaved } from "../rounds";
import { medianColumns, type Scenario } from "../scenario";

interface Variant extends Omit<QueueLoad, "jobs"> {
  readonly name: string;
  /** The number of jobs for each second of `--seconds`, equal for both products. */
  readonly jobsPerSecond: number;
}

const BACKLOGS: readonly Variant[] = [
  { name: "1 worker, concurrency 1", workers: 1, concurrency: 1, jobsPerSecond: 500 },
  { name: "1 worker, concurrency 16", workers: 1, concurrency: 16, jobsPerSecond: 3_000 },
  { name: "16 workers", workers: 16, concurrency: 1, jobsPerSecond: 3_000 },
].map((variant) => ({ ...variant, isIdle: false }));

const IDLE: readonly Variant[] = [
  { name: "1 idle worker", workers: 1 },
  { name: "50 idle workers", workers: 50 },
].map((variant) => ({ ...variant, concurrency: 1, jobsPerSecond: 15, isIdle: true }));

interface System {
  readonly peer: PeerName;
  readonly program: ClientProgram;
}

async function drive(
  lab: Lab,
  { peer, program }: System,
  variant: Variant,
  seconds: number,
): Promise<Measurement["metrics"]> {
  const load: QueueLoad = { ...variant, jobs: Math.ceil(variant.jobsPerSecond * seconds) };
  const report = await lab.undisturbed(() => program.call<QueueReport>(load));
  const { clientCpuSeconds, entries, errors, jobs } = report;
  if (errors > 0) lab.reportFailure(`queue ${variant.name} ${peer}: ${errors} errors`);
  if (jobs === 0) lab.reportFailure(`queue ${variant.name} ${peer}: no job was measured`);
  return {
    ...(!variant.isIdle && {
      jobsPerSecond: jobs / report.seconds,
      clientCpuShare: clientCpuSeconds / report.seconds,
    }),
    ...(entries !== null && { entriesPerJob: entries / jobs }),
  };
}

async function measure(lab: Lab, url: string, redisPort: number): Promise<void> {
  const { rounds, seconds, warmUpSeconds } = lab.settings;
  await using cleanUp = new AsyncDisposableStack();
  const start = (peer: PeerName, choice: QueueChoice): System => ({
    peer,
    program: cleanUp.use(new ClientProgram("Node", "queue-program", choice)),
  });
  const balsa = start("balsa", { library: "balsa", path: CLIENT_PATH, url });
  const both = [balsa, start("redis", { library: "bullmq", port: redisPort })];
  for (const system of both) {
    for (const each of BACKLOGS) await drive(lab, system, each, warmUpSeconds / BACKLOGS.length);
  }
  for (const group of [
    { variants: BACKLOGS, systems: both },
    { variants: IDLE, systems: [balsa] },
  ]) {
    await runInterleaved({ ...group, rounds }, async ({ round, system, variant }) => {
      const metrics = await drive(lab, system, variant, seconds);
      lab.record({ scenario: "queue", variant: variant.name, peer: system.peer, round, metrics });
    });
  }
}

const scenario: Scenario = {
  name: "queue",
  order: 68,
  title: "Job queue",
  about:
    "A program on Node runs jobs with 256-byte values and an empty handler, through Balsa's " +
    "client on **one node** and through BullMQ on Redis. Each worker has its own connections. " +
    "Busy workers drain a backlog that was added before the measurement. Idle workers get one " +
    "job at a time, and their log entries include the one that adds the job.",
  axis: "workers",
  columns: medianColumns("jobsPerSecond", "entriesPerJob", "clientCpuShare"),
  plots: [{ kind: "bars", metric: "jobsPerSecond" }],
  requirements: REDIS,
  async run(lab) {
    await buildClientPrograms();
    await lab.withCluster("balsa", { isSingleNode: true }, (balsa) =>
      lab.withRedis(async (redis) => measure(lab, (await balsa.leader()).url, redis.port)),
    );
  },
};
export default scenario;
