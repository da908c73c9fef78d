/** Worker processes finish a queue although they and the leader are killed. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { withCluster } from "../harness/cluster";

const JOBS = 200;
const WORKERS = 2;

test("every job is completed, except for the one that kills its workers", () =>
  withCluster({}, async (cluster) => {
    await cluster.caughtUp();
    const endpoints = cluster.nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
    const client = createClient({ endpoints, timeoutMs: 60_000 });
    const queue = client.queue<string>("q");
    const mirror = await client.mirror("runs/");
    await Promise.all(Array.from({ length: JOBS }, (_, job) => queue.add(`${job}`)));
    await queue.add("poison");
    const program = `${import.meta.dir}/queue-worker-program.ts`;
    const spawn = () => Bun.spawn([process.execPath, program, ...endpoints], { stdout: "pipe" });
    let workers = Array.from({ length: WORKERS }, spawn);
    try {
      while (mirror.size < JOBS / 10) await Bun.sleep(5);
      workers[0].kill("SIGKILL");
      await (await cluster.leader()).kill();
      for (let isDrained = false; !isDrained; await Bun.sleep(100)) {
        const { active, delayed, ready } = await queue.counts();
        isDrained = active + delayed + ready === 0;
        workers = workers.map((worker) => (worker.signalCode === null ? worker : spawn()));
      }
      const letters = await Array.fromAsync(queue.deadLetters.list());
      expect(letters).toMatchObject([{ value: "poison", attempts: 4 }]);
      await mirror.waitFor((await client.set("runs/end", 0)).revision, { timeoutMs: 60_000 });
      expect(mirror.size).toBe(JOBS + 1);
      // A closed worker leaves nothing that keeps its process alive.
      for (const worker of workers) {
        await worker.stdout.getReader().read();
        worker.kill("SIGTERM");
        expect(await worker.exited).toBe(0);
      }
    } finally {
      mirror.close();
      for (const worker of workers) worker.kill("SIGKILL");
    }
  }));
