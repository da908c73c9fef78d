/**
 * The queues that 0.14.0 stored must keep their jobs, priorities, results, last errors and pause.
 * The test uses only the client's public calls, so it does not depend on a queue's keys.
 *
 * The archive has the directory `d/1` of a single node, its backup and its export. One queue is in
 * the snapshot, and an equal one is in the log after it. Their producers' clocks showed the year
 * 2020, and a delay is either over or lasts a century. Both workers were killed: the lease of one
 * has expired, and that of the other, which holds the job `running`, lasts a year.
 */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { createClient, type Queue } from "../../src/client";
import { type ClusterOptions, withCluster } from "../cluster/harness/cluster";
import { balsa } from "../cluster/harness/command";
import { eventually } from "../cluster/harness/deadline";
import { EVENT_MS_MAX } from "../support/timeouts";
import { unpack } from "./releases";

const STATES = ["ready", "delayed", "retrying", "active", "dead"] as const;

/** What the client of 0.14.0 returned. Bytes are written as `{ hex }`. */
interface Contents {
  readonly status: object;
  readonly lists: Record<(typeof STATES)[number], object[]>;
  readonly jobs: Record<string, { attempts: number; value: unknown }>;
  readonly results: Record<string, object | null>;
  readonly deadLetters: object[];
}

interface Recorded {
  readonly name: string;
  /** The ready and the due jobs, in the order of their priorities. */
  readonly order: readonly string[];
  readonly stored: Contents;
  /** After 0.14.0 had imported the export. It has no revisions. */
  readonly imported: Contents;
}

const ORPHANS = ["orphaned", "orphaned/urgent"];

const SOURCES: Record<string, (folder: string) => ClusterOptions> = {
  directory: (folder) => ({ dataDirectory: () => join(folder, "d", "1") }),
  backup: (folder) => ({ flags: ["--restore", join(folder, "backup.balsa")] }),
  export: () => ({}),
};

const asJson = (value: unknown) =>
  JSON.parse(
    JSON.stringify(value, (_, part) => (part instanceof Uint8Array ? { hex: part.toHex() } : part)),
  );

/** A later release may add fields to what it returns, but no jobs, priorities or errors. */
async function expectContents(queue: Queue, contents: Contents): Promise<void> {
  expect(await queue.status()).toMatchObject(contents.status);
  for (const state of STATES) {
    const listed = await Array.fromAsync(queue.list({ state }));
    expect(asJson(listed)).toMatchObject(contents.lists[state]);
  }
  for (const [id, job] of Object.entries(contents.jobs)) {
    const { error, priority, ...rest } = asJson(await queue.get(id));
    expect({ error, priority, ...rest }).toMatchObject({
      error: undefined,
      priority: undefined,
      ...job,
    });
  }
  for (const [id, end] of Object.entries(contents.results)) {
    expect({ id, end: asJson(await queue.result(id)) }).toMatchObject({ id, end });
  }
  const letters = await Array.fromAsync(queue.deadLetters.list());
  expect(asJson(letters)).toMatchObject(contents.deadLetters);
}

/** Runs the ready jobs, the due jobs and those in `claimed`, each once. */
async function expectWorkContinues(
  queue: Queue,
  order: readonly string[],
  claimed: readonly string[],
  { jobs }: Contents,
): Promise<void> {
  expect(await queue.add(1, { id: "kept", once: true })).toEqual({ id: "kept", added: false });
  const runs: { id: string; attempt: number; value: unknown }[] = [];
  await queue.resume();
  await using _worker = await queue.work(
    ({ attempt, id, value }) => void runs.push({ id, attempt, value: asJson(value) }),
    { backoffMs: 1 },
  );
  const ids = [...order, ...claimed];
  await eventually("the jobs", EVENT_MS_MAX, () => runs.length >= ids.length || null);
  expect(runs.map(({ id }) => id).filter((id) => !claimed.includes(id))).toEqual([...order]);
  for (const id of ids) {
    expect(runs).toContainEqual({ id, attempt: jobs[id].attempts + 1, value: jobs[id].value });
  }
}

/** A job keeps its priority when it leaves a delay or the dead letters. */
async function expectPrioritiesLast(queue: Queue): Promise<void> {
  for (const id of ["delayed", "retrying"]) await queue.reschedule(id, { delayMs: 0 });
  await queue.deadLetters.retry("dead");
  expect(await Array.fromAsync(queue.list({ state: "ready" }))).toMatchObject([
    { id: "retrying", priority: 3, attempts: 1 },
    { id: "dead", priority: 4, attempts: 0 },
    { id: "delayed", priority: 7, attempts: 0 },
  ]);
}

describe("the queues of b00c708", () => {
  test.each(Object.keys(SOURCES))("are complete in the %s, and continue", async (source) => {
    using data = await unpack<readonly Recorded[]>("queues/b00c708");
    const isImport = source === "export";
    expect(data.expected).toHaveLength(2);
    await withCluster({ size: 1, ...SOURCES[source](data.folder) }, async ({ nodes }) => {
      if (isImport) {
        const { code, err } = await balsa(nodes, ["import", join(data.folder, "export.jsonl")]);
        expect(code, err).toBe(0);
      }
      const endpoints = [`127.0.0.1:${nodes[0].apiPort}`];
      const client = createClient({ endpoints, timeoutMs: EVENT_MS_MAX });
      for (const { imported, name, order, stored } of data.expected) {
        const queue = client.queue(name);
        const contents = isImport ? imported : stored;
        await expectContents(queue, contents);
        // An import makes every running job ready.
        const claimed = isImport ? [...ORPHANS, "running"] : ORPHANS;
        await expectWorkContinues(queue, order, claimed, contents);
        await expectPrioritiesLast(queue);
      }
    });
  });
});
