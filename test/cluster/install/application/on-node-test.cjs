const assert = require("node:assert/strict");
const { test } = require("node:test");
const { BalsaError } = require("balsa");
const { startBalsa } = require("balsa/testing");

test("the process exits although a watch, a lease and a worker stay open", async () => {
  const balsa = await startBalsa();
  const { client } = balsa;
  const jobs = [];
  await client.lease();
  await client.mirror("flags/");
  await client.queue("mail").work((job) => jobs.push(job.value));
  await client.queue("mail").add("hello", { delayMs: 60_000 });
  await balsa.advance(61_000);
  assert.deepEqual(jobs, ["hello"]);
  await assert.rejects(client.delete("a", { ifRevision: 1 }), BalsaError);
});

test("a worker recognizes the UnrecoverableError of both module formats", async () => {
  const balsa = await startBalsa();
  const copies = [require("balsa"), await import("balsa")];
  const queue = balsa.client.queue("mail");
  await queue.addMany([{ value: 0 }, { value: 1 }]);
  await queue.work((job) => {
    throw new copies[job.value].UnrecoverableError("no recipient");
  });
  await balsa.advance(500);
  assert.deepEqual(await queue.counts(), { ready: 0, delayed: 0, active: 0, dead: 2 });
  await balsa.close();
});

test("balsa/server says that it needs Bun", () => {
  assert.throws(() => require("balsa/server"), /needs Bun/);
});
