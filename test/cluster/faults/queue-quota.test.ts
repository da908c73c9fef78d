/** The documented ways to drain a queue whose backlog has filled the memory quota. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startServer } from "balsa/server";
import { type Client, type ClientEvent, createClient } from "../../../src/client/index";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";

const folder = mkdtempSync(join(tmpdir(), "balsa-queue-quota-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** Repeats a write until the quota rejects it. Returns how many succeeded. */
async function fill(write: (count: number) => Promise<unknown>): Promise<number> {
  for (let count = 0; ; count++) {
    try {
      await write(count);
    } catch (error) {
      expect(error).toMatchObject({ code: "out_of_space" });
      return count;
    }
  }
}

/** Takes the space that is too small for a job, so that no claim fits. */
const fillRest = (client: Client) => fill((count) => client.set(`${count}`, 0));

test.each(["deleting a key", "a restart with a larger quota"])(
  "a worker drains a backlog that filled the quota after %s",
  async (remedy) => {
    const common = { data: join(folder, remedy), api: `127.0.0.1:${freePort()}`, log: () => {} };
    const start = (quota: string) => startServer({ ...common, flags: ["--quota-bytes", quota] });
    await using full = await start("4MiB");
    const client = createClient({ endpoints: [full.url] });
    const queue = client.queue("q");
    await client.set("spare", "x".repeat(4_000));
    const events: ClientEvent[] = [];
    const seen: string[] = [];
    const backlog = Promise.withResolvers<void>();
    await using _worker = await queue.work(
      async ({ id }) => {
        await backlog.promise;
        seen.push(id);
      },
      { concurrency: 1, onEvent: (event) => void events.push(event) },
    );
    // The first job is tiny, so its completion frees little.
    await queue.add(0);
    await eventually("a job", EVENT_MS_MAX, () => events.find(({ type }) => type === "started"));
    let jobs = 1;
    for (const bytes of [200_000, 10_000, 500]) {
      jobs += await fill(() => queue.add("x".repeat(bytes)));
    }
    await fillRest(client);
    backlog.resolve();
    await eventually("a refusal", EVENT_MS_MAX, async () => {
      await fillRest(client);
      return events.find(({ type }) => type === "retrying");
    });
    expect(seen.length).toBeLessThan(jobs);

    if (remedy === "deleting a key") await client.delete("spare");
    else await full.close();
    await using _larger = remedy === "deleting a key" ? null : await start("5MiB");
    const isDrained = async () => (await client.count("q/jobs/")) === 0 || null;
    await eventually("an empty queue", EVENT_MS_MAX, isDrained);
    expect(new Set(seen).size).toBe(jobs);
  },
  120_000,
);
