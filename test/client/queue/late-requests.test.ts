/** A worker's requests can be lost, repeated or late, and no job loses an attempt by that. */
import { expect, test } from "bun:test";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import { hangUp, type Intercept, isClaim, refusal, startStage } from "./queue-stage";

const EMPTY = { ready: 0, delayed: 0, active: 0, dead: 0 };
const forever = () => new Promise(() => {});

function setUp() {
  const stage = startStage();
  const events: string[] = [];
  const runs: unknown[] = [];
  const work = (intercept: Intercept, handler = (_job, _signal) => {}, options = {}) => {
    const onEvent = ({ source, type }) => source === "job" && events.push(type);
    const run = (job, signal) => runs.push([job.value, job.attempt]) && handler(job, signal);
    return stage.settle(stage.spawn({ intercept }).queue.work(run, { onEvent, ...options }));
  };
  const { fetch } = stage.spawn().host.surroundings;
  /** Sends a request again, as a proxy can. */
  const resend = (body: string) => {
    const init = { method: "POST", headers: { "content-type": "application/json" }, body };
    return fetch(`${endpointOf(stage.cluster.first)}/v1/jobs/work`, init).then((one) => one.json());
  };
  const lastClaim = () => stage.requests.findLast(isClaim);
  const counts = () => stage.settle(stage.queue.counts());
  return { ...stage, counts, events, lastClaim, resend, runs, work };
}

test.each([
  ["request", hangUp],
  ["response", (send) => send().then(hangUp)],
])("each job runs and is reported once if every other %s is lost", (_, lose) => {
  using stage = setUp();
  stage.add(3);
  let count = 0;
  const intercept = (body, send) => (isClaim(body) && ++count % 2 === 1 ? lose(send) : null);
  const handler = ({ value }) => value === 1 && Promise.reject(Error("down"));
  stage.work(intercept, handler, { maxAttempts: 1 });
  stage.cluster.run(2000);
  expect(stage.runs).toEqual([0, 1, 2].map((value) => [value, 1]));
  const ends = stage.events.filter((type) => type !== "started");
  expect([ends, stage.counts()]).toEqual([
    ["completed", "dead", "completed"],
    { ...EMPTY, dead: 1 },
  ]);
});

test("a copy of a request that has claimed a job takes no second one", () => {
  using stage = setUp();
  stage.add(1);
  stage.work(() => null, forever, { concurrency: 2 });
  stage.cluster.run(100);
  const first = stage.requests.find(isClaim);
  stage.settle(stage.queue.pause());
  stage.add(1);
  stage.settle(stage.resend(first));
  expect(stage.counts()).toEqual({ ...EMPTY, active: 1, ready: 1 });
});

test("a job that a late copy has claimed runs at once", () => {
  using stage = setUp();
  // Only the copy claims, because the worker's own requests are changed to take nothing.
  let isCopying = false;
  stage.work((body, send) => (isCopying ? send(body.replace('"max":1', '"max":0')) : null));
  stage.cluster.run(100);
  const late = stage.lastClaim();
  isCopying = true;
  stage.add(1);
  expect(stage.settle(stage.resend(late)).jobs).toHaveLength(1);
  stage.until(() => stage.events.includes("completed"), 200);
  expect(stage.runs).toEqual([[0, 1]]);
});

test("a job that a late copy claims while its worker closes is released", () => {
  using stage = setUp();
  let copies = 0;
  const intercept: Intercept = (body, send) => {
    if (!body.includes('"count":0') || copies++ > 0) return null;
    return stage.queue
      .add(0, { id: "a" })
      .then(() => stage.resend(late))
      .then(({ jobs }) => expect(jobs).toHaveLength(1))
      .then(send);
  };
  const worker = stage.work(intercept);
  stage.cluster.run(100);
  const late = stage.lastClaim();
  stage.settle(worker.close());
  expect([copies, stage.runs]).toEqual([2, []]);
  expect(stage.settle(stage.resend(late))).toMatchObject({ alive: false, jobs: [] });
  expect(stage.settle(stage.queue.get("a"))).toMatchObject({ state: "ready", attempts: 0 });
});

test("a canceled handler keeps its slot until it returns", () => {
  using stage = setUp();
  const { promise, resolve } = Promise.withResolvers();
  const [{ id }] = stage.add(2);
  stage.work(
    () => null,
    ({ value }) => value === 0 && promise,
  );
  stage.cluster.run(100);
  stage.settle(stage.queue.cancel(id));
  stage.cluster.run(1000);
  expect([stage.events, stage.counts().ready]).toEqual([["started", "abandoned"], 1]);
  resolve();
  stage.until(() => stage.events.includes("completed"), 200);
});

test("a job that is canceled just before its completion is reported as abandoned", () => {
  using stage = setUp();
  const [{ id }] = stage.add(1);
  stage.work((body, send) =>
    body.includes("completed") ? stage.queue.cancel(id).then(send) : null,
  );
  stage.cluster.run(200);
  expect(stage.events).toEqual(["started", "abandoned"]);
});

test("a worker finds its jobs while a proxy refuses its subscription", () => {
  using stage = setUp();
  stage.work((_, __, url) => (url.endsWith("/v1/streams") ? refusal("not_found", 404) : null));
  stage.cluster.run(100);
  stage.add(1);
  stage.until(() => stage.events.includes("completed"), 2500);
});

test("an error that exceeds the request limit is shortened", () => {
  using stage = startStage({ txnOperationsMax: 128, requestBytesMax: 1024 });
  stage.add(5);
  const fail = () => Promise.reject(Error("x".repeat(5000)));
  stage.settle(stage.queue.work(fail, { concurrency: 5, maxAttempts: 1, onEvent() {} }));
  stage.cluster.run(500);
  const letters = stage.settle(Array.fromAsync(stage.queue.deadLetters.list()));
  expect(letters.map(({ error }) => error.slice(0, 3))).toEqual(Array(5).fill("xxx"));
});

test("a worker whose lease is lost during its first request joins again", () => {
  using stage = setUp();
  let requests = 0;
  const revokeLease = async () => {
    const [{ lease }] = await Array.fromAsync(stage.client.list({ prefix: "q/workers/" }));
    await stage.client.leases.revoke(lease);
  };
  stage.add(1);
  stage.work((body, send) =>
    body.includes('"work":') && requests++ === 0 ? revokeLease().then(() => send()) : null,
  );
  stage.until(() => stage.events.includes("completed"));
});
