/** `export`, `import` and `rollback` keep a job of every kind, beside running workers. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { TestCli } from "./command-line";
import { addEveryKind, expectRestingKinds, type PostJob } from "./job-kinds";

function setUp() {
  const cli = new TestCli();
  const { network } = cli;
  let keys = 0;
  const drawIdempotencyKey = () => `${++keys}`.padStart(32, "0");
  const surroundings = { ...network.surroundings, drawIdempotencyKey };
  const client = createClient({ endpoints: ["127.0.0.1:8081"], surroundings });
  const post: PostJob = async (route, body) => {
    const headers = { "content-type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify(body) };
    return (await surroundings.fetch(`http://127.0.0.1:8081/v1/jobs/${route}`, request)).json();
  };
  const settle = <Result>(promise: Promise<Result>) => network.settle(promise);
  const revisionNow = async () =>
    (await settle(client.page({ limit: 1, keysOnly: true }))).revision;
  const rollback = (to: number, from: number) => {
    const span = ["--to-revision", `${to}`, "--from-revision", `${from}`];
    return cli.json(["rollback", "--prefix", "mail/", ...span, "--yes"]);
  };
  const queue = client.queue("mail");
  return { cli, client, network, post, queue, revisionNow, rollback, settle };
}

describe.each(["import", "rollback"])("%s", (name) => {
  test("restores every kind of job, and no worker", async () => {
    const { cli, client, network, post, queue, rollback, settle } = setUp();
    const { claim, worker } = await settle(addEveryKind(client, post));
    const { out: input } = await cli.run(["export", "mail/"]);
    expect(input).not.toContain("mail/workers/");
    const { revision } = await settle(client.deletePrefix("mail/"));
    await settle(worker.close());
    const runs = [];
    await settle(queue.work(({ attempt, id, value }) => void runs.push([id, value, attempt])));

    const { code, out } = await (name === "import"
      ? cli.json(["import"], { input })
      : rollback(revision - 1, revision));
    expect(code).toBe(0);
    expect(JSON.stringify(out)).not.toContain("mail/workers/");
    await settle(network.passes(1_000));
    expect(runs).toEqual(["running", "http", "ready"].map((id) => [id, id, 1]));
    await settle(expectRestingKinds(client));
    expect((await settle(queue.status())).workers).toHaveLength(1);
    expect(await settle(post("complete", { claim }))).toMatchObject({ code: "claim_lost" });
  });

  test("leaves the jobs that are still running to their workers", async () => {
    const { cli, client, post, queue, revisionNow, rollback, settle } = setUp();
    const { claim } = await settle(addEveryKind(client, post));
    const before = await revisionNow();
    const { out: input } = await cli.run(["export", "mail/"]);
    await settle(queue.cancel("delayed"));
    await settle(post("renew", { claim }));
    const { code } = await (name === "import"
      ? cli.json(["import"], { input })
      : rollback(before, await revisionNow()));
    expect(code).toBe(0);
    expect(await settle(queue.counts())).toEqual({ ready: 1, delayed: 2, active: 2, dead: 1 });
    expect(await settle(client.count("mail/delayed/~once/"))).toBe(2);
    expect(await settle(post("complete", { claim }))).toMatchObject({ state: "completed" });
  });
});

test("import skips the key of an HTTP worker, but not an application's similar key", async () => {
  const { cli, client, post, queue, settle } = setUp();
  await settle(queue.add(1));
  await settle(post("claim", { queue: "mail", ttl: "1h" }));
  const [{ key }] = (await settle(client.page({ prefix: "mail/workers/" }))).items;
  const own = `app/workers/${"a".repeat(32)}`;
  await settle(client.set(own, null, { ttlMs: 60_000 }));
  const { out: line } = await cli.run(["export", "app/"]);
  await settle(client.deletePrefix("mail/"));
  const input = line + line.replace(own, key);
  expect((await cli.json(["import"], { input })).out).toMatchObject({ imported: 1 });
  expect(await settle(client.count("mail/"))).toBe(0);
});

test("import does not shorten a later marker of once", async () => {
  const { cli, client, queue, settle } = setUp();
  await settle(queue.add(1, { id: "a", onceMs: 60_000 }));
  const { out: input } = await cli.run(["export", "mail/"]);
  await settle(queue.cancel("a"));
  await settle(queue.add(2, { id: "a", onceMs: 600_000 }));
  expect((await cli.json(["import"], { input })).out).not.toHaveProperty("skipped_results");
  const [marker] = (await settle(client.page({ prefix: "mail/delayed/~once/" }))).items;
  expect(marker.expires_in_ms).toBeGreaterThan(60_000);
});

test("a rollback of an add deletes its marker of once, unless the job has run", async () => {
  const { client, post, queue, revisionNow, rollback, settle } = setUp();
  const { revision } = await settle(client.set("other", 1));
  const jobs = ["ran", "waits"].map((id) => ({ id, value: 1, once: true }));
  await settle(queue.addMany(jobs));
  const addedAt = await revisionNow();
  const { job } = await settle(post("claim", { queue: "mail", ttl: "1h" }));
  await settle(post("complete", { claim: job.claim }));
  await rollback(revision, addedAt);
  expect((await settle(queue.addMany(jobs))).map(({ added }) => added)).toEqual([false, true]);
});
