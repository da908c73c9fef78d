/** At full size, 20 worker processes run 100,000 jobs through 20 rounds of faults. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { type JobValue, QueueWorkers } from "../harness/queue-workers";
import { sized } from "../harness/size";

const JOBS_PER_ROUND = sized(600, 5_000);
const ROUNDS = sized(2, 20);
const WORKERS = sized(4, 20);
/** How many workers a deployment replaces. */
const DEPLOYED = sized(2, 5);
const DRAIN_MS_MAX = sized(2, 5) * EVENT_MS_MAX;

/** The first attempt of this job of each round never ends, and its worker is killed. */
const HANGING = JOBS_PER_ROUND / 10;

/** Some jobs outlast the timeout of a closing worker, and some are delayed. */
const jobOf = (round: number, index: number) => ({
  id: `${round}/${index}`,
  value: { durationsMs: [index === HANGING ? 2 ** 30 : index % 20 === 0 ? 600 : 30] },
  delayMs: index % 10 === 1 ? 500 : 0,
});

test(
  "every job completes, and runs again only if its worker was killed, closed or lost its lease",
  () =>
    withCluster({}, async (cluster) => {
      const options = { concurrency: 8, maxAttempts: 10, backoffMs: 100, ttlMs: 4_000 };
      await using workers = new QueueWorkers(cluster, options);
      const client = createClient({ endpoints: workers.endpoints, timeoutMs: 60_000 });
      const queue = client.queue<JobValue>("q");
      const running = await Promise.all(Array.from({ length: WORKERS }, () => workers.start()));
      const replace = async (index: number, stop: "kill" | "close") => {
        await running[index][stop]();
        running[index] = await workers.start();
      };
      const ids: string[] = [];
      for (let round = 0; round < ROUNDS; round++) {
        const jobs = Array.from({ length: JOBS_PER_ROUND }, (_, at) => jobOf(round, at));
        ids.push(...jobs.map(({ id }) => id));
        const adding = Promise.all(jobs.map(({ value, ...rest }) => queue.add(value, rest)));
        const victim = await eventually("the hanging job", DRAIN_MS_MAX, async () => {
          const index = running.findIndex((worker) => worker.hasReported("run", jobs[HANGING].id));
          return index < 0 ? null : index;
        });
        const deployment = Array.from({ length: DEPLOYED }, (_, at) =>
          replace((victim + 1 + at) % WORKERS, "close"),
        );
        await Promise.all([adding, ...deployment, replace(victim, "kill"), cluster.failOver()]);
        await eventually("a short backlog", DRAIN_MS_MAX, async () =>
          (await queue.counts()).ready < WORKERS ? true : null,
        );
      }
      const dead = await eventually("an empty queue", DRAIN_MS_MAX, async () => {
        const { active, dead, delayed, ready } = await queue.counts();
        return active + delayed + ready === 0 ? dead : null;
      });
      await Promise.all(running.map((worker) => worker.close()));
      expect(dead).toBe(0);
      expect(workers.violations(ids)).toEqual([]);
      await eventually("a queue without keys", EVENT_MS_MAX, async () =>
        (await client.page({ prefix: "q/", limit: 1 })).items.length === 0 ? true : null,
      );
      const repeated = [...workers.runs().values()].filter((runs) => runs.length > 1).length;
      console.log(`${ids.length} jobs on ${WORKERS} workers; ${repeated} ran more than once`);
      expect(repeated).toBeGreaterThanOrEqual(ROUNDS);
    }),
  sized(1, 10) * TEST_MS_MAX,
);
