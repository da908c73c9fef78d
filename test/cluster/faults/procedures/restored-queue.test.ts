/** "Repair a restored queue" in upgrades.md, after the commands of 0.12.0 have restored it. */
import { describe, expect } from "bun:test";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { type Client, UnrecoverableError } from "../../../../src/client/index";
import { runCode } from "../../../manual/example-runner";
import { until } from "../../../support/until";
import { checkOutVersion, hasVersion } from "../../harness/earlier-version";
import { HOUR_MS } from "./application";
import { ENDPOINTS, found } from "./named-cluster";
import { type Operator, procedure, section } from "./operator";

const RELEASE = "4f4e4f4";
const POLLING = { intervalMs: 50 };
const idsOf = (name: string, length: number) => Array.from({ length }, (_, at) => `${name}/${at}`);
const DUE = idsOf("due", 200);
/** Their states lie between those of the due jobs and all values, and fill many transactions. */
const LATER = idsOf("later", 500);
const BYTES = new Uint8Array([255, 0]);

/** Leaves jobs in every state. Returns the worker of the active one. */
async function fill(client: Client) {
  const queue = client.queue("mail");
  await queue.add("dead", { id: "dead" });
  const worker = await queue.work(() => Promise.reject(new UnrecoverableError("no such user")));
  await until(async () => (await queue.counts()).dead === 1, POLLING);
  await worker.close();
  await queue.add("active", { id: "active" });
  const stalled = await queue.work((_, signal) => once(signal, "abort"));
  await until(async () => (await queue.counts()).active === 1, POLLING);
  await queue.add("ready", { id: "ready" });
  await queue.addMany(DUE.map((id) => ({ id, value: { id }, delayMs: 1 })));
  await queue.addMany(LATER.map((id) => ({ id, value: { id }, delayMs: HOUR_MS })));
  return stalled;
}

/** Adds the damage that depends on timing: a job without a state, and two with a second one. */
async function damage(client: Client): Promise<void> {
  await client.set("mail/jobs/dropped", BYTES);
  await client.set(`mail/dead/${LATER[1]}`, (await client.get("mail/dead/dead")).value);
  await client.set(`mail/delayed/${"01".padEnd(24, "0")}/${LATER[2]}`, { attempts: 0 });
}

async function repair(operator: Operator, client: Client): Promise<string[]> {
  const steps = section("upgrades.md#Repair a restored queue");
  const logged: string[] = [];
  const log = (line: string) => logged.push(line);
  await runCode(client, steps.block("client.transact"), { console: { log } });
  await operator.run(steps.command("balsa export"));
  return logged;
}

const RESTORES = {
  import: () => "import before.jsonl",
  rollback: (revision: number) => `rollback --prefix mail/ --to-revision ${revision} --yes`,
};

describe.skipIf(!hasVersion(RELEASE)).each(Object.keys(RESTORES))("an earlier %s", (method) => {
  procedure("leaves a queue beside its worker that can be repaired", async (operator) => {
    const released = checkOutVersion(RELEASE);
    using _ = { [Symbol.dispose]: () => rmSync(released, { recursive: true }) };
    await found(operator);
    const client = operator.client(...ENDPOINTS);
    const queue = client.queue("mail");
    const listDead = () => Array.fromAsync(queue.deadLetters.list());
    const stalled = await fill(client);
    const [letters, later] = [await listDead(), await queue.get(LATER[0])];
    await operator.run("balsa export mail/ > before.jsonl");
    const { revision } = await client.deletePrefix("mail/");
    await stalled.close({ timeoutMs: 0 });

    const runs: [id: string, value: unknown][] = [];
    const work = () => queue.work(({ id, value }) => runs.push([id, value]), { concurrency: 4 });
    const first = await work();
    await operator.run(`${released}/src/balsa.sh ${RESTORES[method](revision - 1)}`);
    await expect(repair(operator, client)).rejects.toThrow("a worker is still running");
    await first.close();
    expect(await listDead()).toEqual([]);
    expect(await queue.cancel(LATER[0])).toBe(false);
    await damage(client);

    const logged = await repair(operator, client);
    expect(logged).toContain("dropped is ready");
    expect(logged).toContain(`${LATER[1]} is no longer also dead`);
    const lost = logged.filter((line) => line.startsWith("due/")).length;
    console.log(`After ${method}, ${lost} of ${DUE.length} due jobs had no state.`);
    expect(await repair(operator, client)).toEqual([]);
    expect(await listDead()).toEqual(letters);
    expect(await queue.get(LATER[0])).toEqual(later);

    const second = await work();
    const rest = { ready: 0, delayed: LATER.length, active: 0, dead: 1 };
    await until(async () => Bun.deepEquals(await queue.counts(), rest), POLLING);
    await second.close();
    const values = { ready: "ready", active: "active", dropped: BYTES };
    const expected = [...Object.entries(values), ...DUE.map((id) => [id, { id }])];
    expect(Object.fromEntries(runs)).toEqual(Object.fromEntries(expected));
    expect(runs).toHaveLength(expected.length);
    expect(await Promise.all(LATER.map((id) => queue.cancel(id)))).not.toContain(false);
  });
});
