/** Workers beside nested queues and canceled jobs, on a simulated cluster. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { QUEUE_FOLDERS } from "../../../src/model/queue/keys";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";
import { silenceFailureLog } from "../../support/failure-log";

silenceFailureLog();

let balsa: TestBalsa;
beforeEach(async () => {
  balsa = await startBalsa();
});
afterEach(() => balsa.close());

const items = (prefix: string) => Array.fromAsync(balsa.client.list({ prefix }));

test("a worker leaves nested queues and an application's keys alone", async () => {
  const { client } = balsa;
  const jobs = [
    { value: 1, id: "a" },
    { value: 2, id: "b/c", delayMs: 1 },
  ];
  for (const folder of QUEUE_FOLDERS) {
    for (const name of [folder, `${folder}/eu-1`]) await client.queue(`q/${name}`).addMany(jobs);
    for (const rest of ["0/a", "001/a", "user/a", "42/session", "note"]) {
      await client.set(`q/${folder}/${rest}`, { attempts: 0 });
    }
  }
  const before = await items("q/");
  await client.queue("q").addMany(jobs);
  const seen: unknown[] = [];
  const worker = await client.queue("q").work(({ id }) => seen.push(id), { backoffMs: 1 });
  await client.set("q/workers/42", 1);
  await client.delete("q/workers/42");
  await balsa.advance(3000);
  await worker.close();
  expect(seen.sort()).toEqual(["a", "b/c"]);
  expect(await items("q/")).toEqual(before);
});

test("canceling a running job aborts its signal and voids its claim", async () => {
  const { client } = balsa;
  const queue = client.queue("q");
  const claimHeld: boolean[] = [];
  const worker = await queue.work(async (job, signal) => {
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    claimHeld.push((await client.txn({ if: job.claim })).succeeded);
    throw signal.reason;
  });
  const { id } = await queue.add(1);
  await balsa.advance(100);
  expect(await queue.get(id)).toEqual({ id, revision: 2, state: "active", attempts: 1, value: 1 });
  expect(await queue.cancel(id)).toBe(true);
  await balsa.advance(5000);
  await worker.close();
  expect([claimHeld, await items("q/")]).toEqual([[false], []]);
});

test("a rescheduled job runs at its new time, and leaves no key behind", async () => {
  const queue = balsa.client.queue("q");
  const times: number[] = [];
  const worker = await queue.work(() => times.push(balsa.now()));
  const { id } = await queue.add(1, { delayMs: 3_600_000 });
  await queue.reschedule(id, { delayMs: 12_000 });
  const { dueAtMs } = await queue.get(id);
  await balsa.advance(13_000);
  await worker.close();
  expect(times).toHaveLength(1);
  expect(times[0] - dueAtMs).toBeWithin(0, 100);
  expect(await items("q/")).toEqual([]);
});

test("a dead letter keeps the name, the stack and the cause of the error", async () => {
  const queue = balsa.client.queue("q");
  const error = new TypeError("", { cause: { status: 429 } });
  await queue.work(() => Promise.reject(error), { maxAttempts: 1 });
  const { id } = await queue.add(1);
  await balsa.advance(100);
  const causes = [{ message: '{"status":429}' }];
  const expected = { id, name: "TypeError", error: "TypeError", stack: error.stack, causes };
  expect(await Array.fromAsync(queue.deadLetters.list())).toMatchObject([expected]);
  expect(await queue.get(id)).toMatchObject({ ...expected, state: "dead" });
});
