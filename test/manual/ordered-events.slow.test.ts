/** Runs the manual's recipe for each customer's order on a simulated cluster. */
import { expect, test } from "bun:test";
import { type Client, UnrecoverableError } from "../../src/client";
import { startBalsa, type TestBalsa } from "../../src/simulation/testing";
import { startStage } from "../client/queue/queue-stage";
import { exampleOf } from "../support/markdown";
import { runCode } from "./example-runner";

type Delivery = { customer: string; sequence: number; body: string };

const RECIPE = exampleOf("docs/applications/queues/ordering.md", "ordered events");
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

function start(client: Client, deliver: (event: Delivery) => unknown) {
  const console = { error: () => {} };
  return runCode(client, `${RECIPE}return { publish, worker };`, { console, deliver });
}

/** Returns the `publish` of a process without a worker. */
async function startProducer(client: Client) {
  const { publish, worker } = await start(client, () => expect.unreachable());
  await worker.close();
  return publish;
}

async function drain(balsa: TestBalsa) {
  for (let seconds = 0; (await balsa.client.count("webhooks/queue/jobs/")) > 0; seconds++) {
    expect(seconds).toBeLessThan(120);
    await balsa.advance(1_000);
  }
  expect(await balsa.client.count("webhooks/outbox/")).toBe(0);
}

test.each(upTo(6))("keeps the order through retries, a crash and a failover (%d)", async (seed) => {
  await using balsa = await startBalsa({ nodes: 3, seed });
  const publish = await startProducer(balsa.client);
  const received: Record<string, number[]> = { ann: [], "ann/0": [], bob: [] };
  const failed = new Set<string>();
  let deliveries = 0;
  for (const client of [balsa.createClient(), balsa.createClient()]) {
    await start(client, ({ body, customer, sequence }) => {
      if (sequence % 4 === 0 && !failed.has(body)) {
        failed.add(body);
        throw new Error("refused");
      }
      received[customer].push(sequence);
      if (++deliveries === 4 * seed) balsa.crash(client);
    });
  }
  for (const sequence of upTo(12)) {
    const calls = Object.keys(received).map((name) => publish(name, `${name} ${sequence}`));
    await balsa.advance(2 * seed);
    if (sequence === 9 - seed) await balsa.killLeader();
    expect(await Promise.all(calls)).toEqual([sequence, sequence, sequence]);
  }
  await drain(balsa);
  for (const sequences of Object.values(received)) {
    expect(sequences.filter((sequence, at) => sequence !== sequences[at - 1])).toEqual(upTo(12));
  }
  expect(failed.size).toBe(9);
  // The crash repeats the event that caused it, and at most one of each other customer.
  expect(deliveries - 36).toBeWithin(1, 4);
});

test.each(["before", "after"])("delivers once what arrives %s a job's last read", async (when) => {
  await using balsa = await startBalsa();
  const publish = await startProducer(balsa.createClient());
  const { client } = balsa;
  let reads = 0;
  const racing = {
    delete: (key) => client.delete(key),
    queue: (name) => client.queue(name),
    async page(options) {
      const isLast = ++reads === 2;
      if (isLast && when === "before") await publish("ann", "shipped");
      const page = await client.page(options);
      if (isLast && when === "after") await publish("ann", "shipped");
      return page;
    },
  };
  const received: string[] = [];
  await start(racing as Client, async ({ body }) => {
    received.push(body);
    await balsa.advance(500);
  });
  await publish("ann", "paid");
  await drain(balsa);
  expect(received).toEqual(["paid", "shipped"]);
});

test.each([
  ["fails", () => Promise.reject(new Error("refused"))],
  ["hangs", () => new Promise(() => {})],
])("a customer that %s delays no other", async (_, deliverToBob) => {
  await using balsa = await startBalsa();
  const publish = await startProducer(balsa.client);
  const tried = { ann: new Set<number>(), bob: new Set<number>() };
  for (const client of [balsa.createClient(), balsa.createClient()]) {
    await start(client, ({ customer, sequence }) => {
      tried[customer].add(sequence);
      return customer === "bob" && deliverToBob();
    });
  }
  for (const sequence of upTo(30)) {
    await publish("bob", "paid");
    await publish("ann", "paid");
    await balsa.advance(150);
    expect(tried.ann.size).toBe(sequence);
  }
  expect([...tried.bob]).toEqual([1]);
});

test("a dead letter blocks its customer, and deleting the first key skips an event", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const received: string[] = [];
  const { publish } = await start(client, ({ body }) => {
    if (body === "invalid") throw new UnrecoverableError("rejected");
    received.push(body);
  });
  for (const body of ["invalid", "paid", "shipped"]) await publish("ann", body);
  await balsa.advance(5_000);
  expect(received).toEqual([]);
  await client.delete((await client.page({ prefix: "webhooks/outbox/" })).items[0].key);
  const { deadLetters } = client.queue("webhooks/queue");
  for await (const { id } of deadLetters.list()) await deadLetters.retry(id);
  await drain(balsa);
  expect(received).toEqual(["paid", "shipped"]);
});

test("drains a backlog that has filled the quota, with one run for each event", () => {
  // The share of the quota for write sessions must fit those of both clients.
  using stage = startStage(undefined, { quotaBytes: 60_000 });
  const { client, cluster, settle, spawn } = stage;
  const publish = settle(startProducer(client));
  let published = 0;
  expect(() => {
    for (;;) published = settle(publish("ann", "paid"));
  }).toThrow("quota");
  const received: number[] = [];
  let runs = 0;
  const worker = spawn({ batching: true, onEvent: ({ type }) => type === "started" && runs++ });
  settle(start(worker.client, ({ sequence }) => received.push(sequence)));
  cluster.run(10_000);
  // The last run finds the outbox empty.
  expect([received, runs]).toEqual([upTo(published), published + 1]);
});
