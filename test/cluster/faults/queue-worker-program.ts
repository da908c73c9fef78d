/** A worker process that records each job's runs. The job "poison" kills it. */
import { createClient } from "../../../src/client";

const client = createClient({ endpoints: process.argv.slice(2), timeoutMs: 60_000 });
const worker = await client.queue<string>("q").work(
  async ({ claim, value }, signal) => {
    if (value === "poison") process.kill(process.pid, "SIGKILL");
    await Bun.sleep(20);
    await client.txn({ if: claim, then: [{ increment: `runs/${value}` }] }, { signal });
  },
  { concurrency: 4, maxAttempts: 4, backoffMs: 200, ttlMs: 4000 },
);
process.once("SIGTERM", () => void worker.close());
console.log("started");
