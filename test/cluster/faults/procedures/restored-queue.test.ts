/**
 * "Repair a restored queue" in the changelog. Each recorded backup has a queue that
 * `balsa import` or `balsa rollback` of 0.12.0 restored beside a worker. It had the jobs `dead`,
 * `active` and `ready`, and those of `DUE` and `LATER`.
 */
import { describe, expect } from "bun:test";
import { join } from "node:path";
import type { Client, DeadLetter, JobStatus } from "../../../../src/client/index";
import { runCode } from "../../../manual/example-runner";
import { unpack } from "../../../released/releases";
import { until } from "../../../support/until";
import { ENDPOINTS, found, INSECURE } from "./named-cluster";
import { type Operator, procedure, section } from "./operator";

interface Recorded {
  /** The dead letters and the first job of `LATER`, before the queue was deleted. */
  readonly letters: DeadLetter[];
  readonly later: JobStatus;
  /** The jobs that the worker ran while the queue was restored. */
  readonly runs: [id: string, value: unknown][];
}

const POLLING = { intervalMs: 50 };
const idsOf = (name: string, length: number) => Array.from({ length }, (_, at) => `${name}/${at}`);
const DUE = idsOf("due", 200);
/** Their states lie between those of the due jobs and all values, and fill many transactions. */
const LATER = idsOf("later", 500);
const BYTES = new Uint8Array([255, 0]);

/** Adds the damage that depends on timing: a job without a state, and two with a second one. */
async function damage(client: Client): Promise<void> {
  await client.set("mail/jobs/dropped", BYTES);
  await client.set(`mail/dead/${LATER[1]}`, (await client.get("mail/dead/dead")).value);
  await client.set(`mail/delayed/${"01".padEnd(24, "0")}/${LATER[2]}`, { attempts: 0 });
}

async function repair(operator: Operator, client: Client): Promise<string[]> {
  const steps = section("../../CHANGELOG.md#Repair a restored queue");
  const logged: string[] = [];
  const log = (line: string) => logged.push(line);
  await runCode(client, steps.block("client.deletePrefix"), { console: { log } });
  await operator.run(steps.command("balsa export"));
  return logged;
}

describe.each(["import", "rollback"])("an earlier %s", (method) => {
  procedure("leaves a queue beside its worker that can be repaired", async (operator) => {
    using data = await unpack<Record<string, Recorded>>("restored-queue");
    const { later, letters, runs } = data.expected[method];
    await found(operator, `${INSECURE} --restore ${join(data.folder, `${method}.balsa`)}`);
    operator.variables.BALSA_ENDPOINTS = ENDPOINTS.join();
    const client = operator.client(...ENDPOINTS);
    const queue = client.queue("mail");
    const listDead = () => Array.fromAsync(queue.deadLetters.list());
    expect(await listDead()).toEqual([]);
    expect(await queue.cancel(LATER[0])).toBe(false);
    await damage(client);

    const logged = await repair(operator, client);
    expect(logged).toContain("dropped is ready");
    expect(logged).toContain(`${LATER[1]} is no longer also dead`);
    expect(await repair(operator, client)).toEqual([]);
    expect(await listDead()).toEqual(letters);
    expect(await queue.get(LATER[0])).toEqual({ ...later, revision: expect.any(Number) });

    const worker = await queue.work(({ id, value }) => runs.push([id, value]), { concurrency: 4 });
    await expect(repair(operator, client)).rejects.toThrow("a worker is still running");
    const rest = { ready: 0, delayed: LATER.length, active: 0, dead: 1 };
    await until(async () => Bun.deepEquals(await queue.counts(), rest), POLLING);
    await worker.close();
    const values = { ready: "ready", active: "active", dropped: BYTES };
    const expected = [...Object.entries(values), ...DUE.map((id) => [id, { id }])];
    expect(Object.fromEntries(runs)).toEqual(Object.fromEntries(expected));
    expect(runs).toHaveLength(expected.length);
    expect(await Promise.all(LATER.map((id) => queue.cancel(id)))).not.toContain(false);
  });
});
