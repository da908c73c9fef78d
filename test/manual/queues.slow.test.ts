/** Runs the examples of the pages about job queues in the test kit. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { type Client, UnrecoverableError } from "../../src/client";
import { startBalsa, type TestBalsa } from "../../src/simulation/testing";
import { exampleOf } from "../support/markdown";
import { runCode } from "./example-runner";

const EMPTY = { ready: 0, delayed: 0, active: 0, dead: 0 };

let balsa: TestBalsa;
let client: Client;
let sent: string[];
let runs: number;
beforeEach(async () => {
  balsa = await startBalsa();
  client = balsa.createClient({ onEvent: ({ type }) => type === "started" && runs++ });
  sent = [];
  runs = 0;
});
afterEach(() => balsa.close());

const sendMail = (to: string) => (to.startsWith("bob") ? Promise.reject("refused") : sent.push(to));

function run(page: string, name: string, scope: Record<string, unknown> = {}, result = "") {
  const code = exampleOf(`docs/applications/${page}.md`, name).replace(/^import .*$/gm, "");
  return runCode(client, `${code}return ${result};`, { sendMail, ...scope });
}

test("the first queue sends a mail, and a refused one becomes a dead letter", async () => {
  const logged: unknown[] = [];
  const console = { log: (_id, value) => logged.push(value), error: () => {} };
  await run("queues", "first queue", { console, process: { once: () => {} } });
  await balsa.advance(80_000);
  await run("queues/retries", "dead letters", { console });
  expect([sent, logged]).toEqual([["ann@example.com"], [{ to: "bob@example.com" }]]);
  expect(await client.queue("mail").counts()).toEqual(EMPTY);
});

test("a transaction adds a receipt and cancels the remaining reminder", async () => {
  await run("queues/jobs", "reminders");
  expect(await client.queue("reminders").counts()).toEqual({ ...EMPTY, delayed: 1 });
  await run("queues/jobs", "transactional job");
  expect(await client.count("reminders/")).toBe(0);
  expect(await client.queue("receipts").counts()).toEqual({ ...EMPTY, ready: 1 });
});

test("the fenced handler stores its result", async () => {
  await run("queues", "fenced handler");
  await client.queue("squares").add(3, { id: "three" });
  await balsa.advance(100);
  expect((await client.get("results/three")).value).toBe(9);
});

test("a throttled queue sends ten jobs in each window, in order, and runs each once", async () => {
  const readers = Array.from({ length: 70 }, (_, at) => `reader-${at}`);
  await client.queue("newsletter").addMany(readers.map((value) => ({ value })));
  const sentBeforeSleeps = new Set<number>();
  const sleep = (...args: Parameters<TestBalsa["sleep"]>) => {
    sentBeforeSleeps.add(sent.length);
    return balsa.sleep(...args);
  };
  await run("queues", "throttled job", { sleep });
  await balsa.advance(900);
  expect(sent).toHaveLength(10);
  await balsa.advance(10_000);
  expect([...sentBeforeSleeps]).toEqual([10, 20, 30, 40, 50, 60]);
  expect([sent, runs]).toEqual([readers, 70]);
});

test("closing a throttled worker aborts its sleep and releases the job", async () => {
  const queue = client.queue("newsletter");
  await queue.addMany(Array.from({ length: 11 }, (_, at) => ({ value: `reader-${at}` })));
  const worker = await run("queues", "throttled job", { sleep: balsa.sleep }, "worker");
  await balsa.advance(300);
  await Promise.all([worker.close({ timeoutMs: 100 }), balsa.advance(5_000)]);
  expect([sent.length, await queue.counts()]).toEqual([10, { ...EMPTY, ready: 1 }]);
});

test("a postponed job waits until its user is no longer muted, while another runs", async () => {
  await client.set("muted/ann", true, { ttlMs: 10_000 });
  await client.queue("notifications").addMany([{ value: "ann" }, { value: "eve" }]);
  await run("queues/jobs", "postponed job");
  await balsa.advance(9_000);
  expect(sent).toEqual(["eve"]);
  await balsa.advance(3_000);
  expect([sent, runs]).toEqual([["eve", "ann"], 3]);
});

test("an invalid address becomes a dead letter after one attempt", async () => {
  const queue = client.queue("invitations");
  await queue.addMany([{ value: "ann" }, { value: "eve@example.com", delayMs: -5_000 }]);
  await run("queues/retries", "unrecoverable job", { UnrecoverableError });
  await balsa.advance(100);
  expect(sent).toEqual(["eve@example.com"]);
  expect(await Array.fromAsync(queue.deadLetters.list())).toMatchObject([
    { attempts: 1, error: "ann is not an address" },
  ]);
});

test("a job without a priority overtakes a newsletter", async () => {
  await run("queues/jobs", "priorities");
  await client.queue("mail").work((job) => sendMail(job.value));
  await balsa.advance(100);
  expect(sent).toEqual(["ann@example.com", "reader@example.com"]);
});

test("a repeated add does not run a job again that was completed meanwhile", async () => {
  await balsa.client.queue("mail").work((job) => sendMail(job.value));
  const addMail = await run("queues/jobs", "repeated add", {}, "addMail");
  await addMail("eve");
  await balsa.advance(100);
  // The connection breaks when the node has the job, and before the response arrives.
  const adding = addMail("ann");
  await balsa.advance(1.5);
  balsa.disconnect(client);
  await balsa.advance(15_000);
  expect(sent).toEqual(["eve", "ann"]);
  let isPending = true;
  void adding.then(() => (isPending = false));
  await balsa.advance(0);
  expect(isPending).toBe(true);
  balsa.heal();
  expect(await adding).toMatchObject({ added: true });
  await balsa.advance(1_000);
  expect(sent).toEqual(["eve", "ann"]);
});

test("the producer gets the result of its job", async () => {
  const logged: unknown[] = [];
  await run("queues/results", "job result", { console: { log: (sum) => logged.push(sum) } });
  expect(logged).toEqual([6]);
  expect(await client.count("sums/delayed/~done/")).toBe(1);
});

test("a payment that is reported again after its job was completed adds none", async () => {
  const onPayment = await run("queues/results", "job once", {}, "onPayment");
  expect((await onPayment("p-1", "ann")).added).toBe(true);
  await balsa.advance(1_000);
  expect((await onPayment("p-1", "ann")).added).toBe(false);
  await balsa.advance(1_000);
  expect(sent).toEqual(["ann"]);
});

test("a mailing shows its progress while it runs", async () => {
  const scope = { sendMail: () => balsa.sleep(1_000) };
  const progressOf = await run("queues/results", "job progress", scope, "progressOf");
  const { id } = await client.queue("mailings").add(["ann", "eve", "joe"]);
  await balsa.advance(2_500);
  expect(await progressOf(id)).toEqual({ sent: 2, total: 3 });
  await balsa.advance(1_000);
  expect(await progressOf(id)).toBeUndefined();
});

test("a webhook follows Retry-After up to an hour, and is not retried after 410", async () => {
  const retryAfter = {
    seconds: "120",
    date: new Date(balsa.now() + 600_000).toUTCString(),
    endless: "9".repeat(400),
    invalid: "soon",
    fraction: "25.5",
    past: new Date(0).toUTCString(),
    negative: "-1",
  };
  const fetch = async (url: string) =>
    url === "gone"
      ? new Response("", { status: 410 })
      : new Response("", { status: 429, headers: { "retry-after": retryAfter[url] } });
  const queue = client.queue("webhooks");
  const ids = [...Object.keys(retryAfter), "gone"];
  await queue.addMany(ids.map((id) => ({ id, value: { url: id, body: "" } })));
  const clock = { now: () => balsa.now(), parse: Date.parse };
  await run("queues/retries", "retry after", { fetch, Date: clock });
  await balsa.advance(100);
  const jobs = await Promise.all(ids.map((id) => queue.get(id)));
  const delays = jobs.map(({ dueAtMs }) => Math.ceil((dueAtMs - balsa.now()) / 10_000) * 10);
  expect(delays.slice(0, -1)).toEqual([120, 600, 3_600, 10, 30, 10, 10]);
  expect(jobs.map(({ attempts }) => attempts)).toEqual(ids.map(() => 1));
  expect(jobs.at(-1)).toMatchObject({ state: "dead", attempts: 1, error: "HTTP 410" });
});

test("only the retries with a matching error are promoted", async () => {
  const queue = client.queue<string>("mail");
  await queue.addMany(["refused", "full"].map((id) => ({ id, value: id })));
  const worker = await queue.work((job) => Promise.reject(new Error(job.value)), {
    backoffMs: 60_000,
  });
  await balsa.advance(100);
  await worker.close();
  await run("queues/operating", "promote retries");
  expect((await queue.get("refused")).state).toBe("ready");
  expect((await queue.get("full")).state).toBe("delayed");
});

test("the metrics count attempts, failures and durations", async () => {
  const scope = {
    console: { error: () => {} },
    sendMail: (to: string) => balsa.sleep(200).then(() => sendMail(to)),
  };
  const totals = await run("queues/operating", "queue metrics", scope, "totals");
  await client.queue("mail").addMany([{ value: "ann" }, { value: "bob" }]);
  await balsa.advance(600);
  expect([totals.attempts, totals.failures, Math.round(totals.durationMs / 100)]).toEqual([
    2, 1, 4,
  ]);
});

test("a mail that hangs fails at the time limit", async () => {
  await run("queues", "time limit", { sendMail: () => new Promise(() => {}) });
  const { id } = await client.queue("mail").add("ann");
  await balsa.advance(30_500);
  expect(await client.queue("mail").get(id)).toMatchObject({ name: "TimeoutError" });
});

test("two processes turn each dead letter into one job, also if its ID is used again", async () => {
  const queue = client.queue<string>("mail");
  await queue.work((job) => sendMail(job.value), { maxAttempts: 1 });
  await run("queues/retries", "dead letter sweep");
  await run("queues/retries", "dead letter sweep");
  for (const to of ["bob", "bobby"]) {
    await queue.add(to, { id: "a" });
    await balsa.advance(11_000);
  }
  const bounces = await Array.fromAsync(client.queue("bounces").list(), ({ value }) => value);
  expect(bounces).toEqual(["bob", "bobby"].map((to) => ({ to, error: "refused" })));
  expect(await queue.counts()).toEqual(EMPTY);
});

test("a pipeline merges each document once, although its steps are repeated", async () => {
  const listPages = (url: string) => url.match(/\w/g) ?? [];
  const convertPage = (input: string) => balsa.sleep(input === "b" ? 500 : 0).then(() => input);
  await run("queues/pipelines", "pipeline", { convertPage, listPages });
  const documents = { "x/1": "abc", x: "d", empty: "" };
  // The repeats come while a page is missing, and after the merge.
  for (const waitMs of [200, 1_000, 1_000]) {
    for (const [id, url] of Object.entries(documents)) {
      await client.queue("queues/splits").add(url, { id });
    }
    await balsa.advance(waitMs);
  }
  const items = await Array.fromAsync(client.list({ prefix: "documents/" }));
  expect(items.map(({ key, value, version }) => [key, value, version])).toEqual([
    ["documents/empty", "", 1],
    ["documents/x", "d", 1],
    ["documents/x%2F1", "a\nb\nc", 1],
  ]);
  expect(await client.count("texts/")).toBe(0);
});
