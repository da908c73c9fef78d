/** The gauges of queues in `/metrics`. */
import { expect, test } from "bun:test";
import { LABELED_QUEUES_MAX } from "../../../../src/model/queue/gauges";
import { inspect } from "../../../support/inspect";
import { queueApi } from "./queue-api";

const RUNNING = "oldest_running_job_age_seconds";

function setUp(options = {}) {
  const api = queueApi(options);
  /** Returns the rounded samples, such as `{ 'workers q': 1, 'jobs q ready': 2 }`. */
  async function scrape(headers = {}): Promise<Record<string, number>> {
    const { status, text } = await api.send("GET", "/metrics", { headers });
    expect([status, text.includes("balsa_is_leader")]).toEqual([200, true]);
    const samples = text.matchAll(/^balsa_queue_(\w+)\{queue="(.*?)"(?:,state="(\w+)")?\} (.*)/gm);
    const entries = [...samples].map(([, name, queue, state, value]) => [
      [name, queue || "others", state].filter(Boolean).join(" "),
      Math.round(Number(value)),
    ]);
    return Object.fromEntries(entries);
  }
  return { ...api, scrape, wait: (seconds: number) => api.node.cluster.run(seconds * 1000) };
}

test("report waiting, running and orphaned jobs, and dead letters", async () => {
  const { add, claim, end, find, scrape, wait } = setUp();
  const empty = await scrape();
  expect([empty["paused others"], new Set(Object.values(empty))]).toEqual([0, new Set([0])]);
  for (const id of ["dead", "orphan", "hung", "young", "waiting"]) await add(1, { id });
  await end("fail", await claim(), { error: "no", dead: true });
  await claim({ ttl: "8s" });
  wait(2);
  const hung = await claim();
  wait(3);
  await claim();
  await end("renew", hung);
  wait(4);
  expect(await scrape()).toEqual({
    ...empty,
    "jobs q ready": 1,
    "jobs q delayed": 0,
    "jobs q active": 3,
    "jobs q dead": 1,
    "oldest_job_age_seconds q": 9,
    [`${RUNNING} q`]: 7,
    "orphaned_jobs q": 1,
    "workers q": 2,
    "paused q": 0,
  });
  expect(await find("hung")).toHaveProperty("started_at_ms");
  expect(await find("young")).not.toHaveProperty("started_at_ms");
});

test("a claim without a known time has the age of its report or the next revision", async () => {
  const { add, claim, node, scrape, txn, wait } = setUp();
  await add(1, { id: "a" });
  const { token } = await claim();
  wait(5);
  await add(2);
  wait(3);
  const { revisionTimes } = inspect(node.simulated);
  const wallMsSince = revisionTimes.wallMsSince.bind(revisionTimes);
  const claimedAtMs = revisionTimes.wallMsOf(token);
  revisionTimes.wallMsOf = () => null;
  revisionTimes.wallMsSince = (revision) => wallMsSince(revision + 1);
  expect((await scrape())[`${RUNNING} q`]).toBe(3);
  await txn({ set: `q/delayed/~run/${token}/a`, value: { startedAtMs: claimedAtMs } });
  expect((await scrape())[`${RUNNING} q`]).toBe(8);
});

test("name only the queues that the account may read, and add up the others", async () => {
  const { add, call, post, scrape, wait } = setUp();
  const headersOf = async (name, rights) => ({
    authorization: `Bearer ${(await post("auth/accounts", { name, ...rights })).token}`,
  });
  const nothing = await headersOf("metrics", {});
  const onlyJobs = await headersOf("values", { read: ["open/jobs/"] });
  const reader = await headersOf("reader", { read: ["open/"] });
  await add(1, { queue: "paused" });
  await call("PUT", "queues", { queue: "paused", paused: true });
  wait(5);
  for (const queue of ["open", "secret"]) await add(1, { queue });
  wait(2);
  await post("auth/enable");
  const namesIn = (samples) => new Set(Object.keys(samples).map((name) => name.split(" ")[1]));
  for (const headers of [nothing, onlyJobs]) {
    const samples = await scrape(headers);
    expect(namesIn(samples)).toEqual(new Set(["others"]));
    expect(samples).toMatchObject({
      "jobs others ready": 3,
      "oldest_job_age_seconds others": 2,
      "paused others": 0,
    });
  }
  const samples = await scrape(reader);
  expect(namesIn(samples)).toEqual(new Set(["open", "others"]));
  expect(samples).toMatchObject({ "jobs open ready": 1, "jobs others ready": 2 });
});

test("give a limited number of queues a label", async () => {
  const { scrape, txn } = setUp();
  const names = Array.from({ length: LABELED_QUEUES_MAX + 2 }, (_, at) => `q${1000 + at}`);
  await txn(...names.map((queue) => ({ add_job: { queue, value: 1 } })));
  const samples = await scrape();
  const labeled = Object.keys(samples).filter((name) => name.startsWith("paused q"));
  expect(labeled).toEqual(names.slice(0, LABELED_QUEUES_MAX).map((name) => `paused ${name}`));
  expect(samples["jobs others ready"]).toBe(2);
});

test("are absent on a follower", async () => {
  const { add, scrape } = setUp({ nodes: 3 });
  await add(1);
  expect(await scrape()).toEqual({});
});

test("are those of the previous pass while one outlasts the scrapes, which share it", async () => {
  const { add, node, scrape, wait } = setUp();
  const { queueReader } = inspect(node.simulated);
  const summaries = queueReader.summaries.bind(queueReader);
  const passes: (() => void)[] = [];
  queueReader.summaries = (...args) => passes.push(() => summaries(...args));
  await add(1);
  expect(await scrape()).toEqual({});
  passes[0]();
  await add(2);
  for (const samples of await Promise.all([scrape(), scrape()])) {
    expect(samples["jobs q ready"]).toBe(1);
  }
  expect(passes).toHaveLength(2);
  wait(300);
  expect(await scrape()).toEqual({});
});
