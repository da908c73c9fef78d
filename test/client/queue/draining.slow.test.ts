/** Busy workers share batches, and keep the order of their jobs. */
import { expect, test } from "bun:test";
import { type Intercept, startStage } from "./queue-stage";

type Stage = ReturnType<typeof startStage>;
const range = (length: number) => Array.from({ length }, (_, at) => at);
const count = ({ requests }: Stage, part: string) =>
  requests.filter((body) => body.includes(part)).length;

/** Two workers of one client end their jobs at the same time, and so share batches. */
function drainInBatches(stage: Stage, intercept?: Intercept, prefix = "") {
  const events: string[] = [];
  const onEvent = ({ type }) => events.push(type);
  const { client, host } = stage.spawn({ batching: true, intercept, onEvent });
  const queue = (prefix ? client.namespace(prefix) : client).queue("q");
  stage.settle(queue.addMany(range(24).map((value) => ({ value }))));
  const started: unknown[] = [];
  let waiting = Promise.withResolvers<void>();
  const handler = ({ value }) => {
    const { promise, resolve } = waiting;
    if (started.push(value) % 2 === 1) return promise;
    waiting = Promise.withResolvers();
    void host.sleep(5).then(resolve);
    return promise;
  };
  stage.settle(Promise.all([queue.work(handler), queue.work(handler)]));
  stage.until(() => events.filter((type) => type === "completed").length === 24);
  expect(started.toSorted((left, right) => Number(left) - Number(right))).toEqual(range(24));
  expect(new Set(events)).toEqual(new Set(["joined", "started", "completed"]));
  expect(stage.settle(client.count(`${prefix}q/jobs/`))).toBe(0);
}

test("the requests of workers share batches, also in a namespace", () => {
  using stage = startStage();
  drainInBatches(stage, undefined, "app/");
  expect(count(stage, '}\n{"work":"app/q"')).toBeGreaterThan(5);
});

test("a batch whose response is lost is repeated", () => {
  using stage = startStage();
  let lines = 0;
  drainInBatches(stage, (body, send) => {
    if (!body.includes('}\n{"work":') || ++lines !== 3) return null;
    return send()
      .then((response) => response.text())
      .then(() => Promise.reject(new TypeError("the connection broke")));
  });
  expect(lines).toBeGreaterThan(3);
});

test("a canceled job is aborted, also after a series of short ones", () => {
  using stage = startStage();
  const ids = [...range(4).map(String), "long"];
  stage.settle(stage.queue.addMany(ids.map((id) => ({ id, value: 0 }))));
  let signal: AbortSignal | undefined;
  const handler = ({ id }, own: AbortSignal) => id === "long" && new Promise(() => (signal = own));
  stage.settle(stage.spawn().queue.work(handler));
  stage.until(() => signal !== undefined);
  stage.settle(stage.queue.cancel("long"));
  stage.until(() => signal.aborted, 150);
});

/** Returns the order in which workers start 60 jobs, and what `onStarted` adds. */
function startOrder(
  stage: Stage,
  workers: number,
  priority: number,
  onStarted = (_: number) => {},
) {
  const jobs = range(60).map((id) => ({ id: `${id}`, priority, value: 0 }));
  stage.settle(stage.queue.addMany(jobs));
  const started: string[] = [];
  for (const _ of range(workers)) {
    const { client, host } = stage.spawn();
    const handler = ({ id }) => host.sleep(5).then(() => onStarted(started.push(id)));
    void client.queue("q").work(handler, { backoffMs: 0, onEvent() {} });
  }
  stage.until(() => started.length >= 60);
  return started;
}

test("a single worker keeps the order of ready and due jobs", () => {
  using stage = startStage();
  const ids = range(120).map(String);
  for (const [at, id] of ids.entries()) {
    stage.settle(stage.queue.add(0, { id, delayMs: at % 50 === 45 ? 1 : 0 }));
    stage.cluster.run(2);
  }
  const started: string[] = [];
  const queue = stage.spawn().queue;
  stage.settle(queue.work(({ id }) => started.push(id)));
  stage.until(() => started.length === ids.length);
  expect(started).toEqual(ids);
});

test("several workers in a backlog let an urgent job overtake it", () => {
  using stage = startStage();
  const add = (at: number) => at === 20 && void stage.queue.add(0, { id: "urgent" });
  expect(startOrder(stage, 2, 5, add).indexOf("urgent")).toBeWithin(20, 27);
});

test.each([
  { workers: 1, passedMax: 0 },
  { workers: 2, passedMax: 1 },
])("$workers workers pass a retry by at most $passedMax jobs", ({ passedMax, workers }) => {
  using stage = startStage();
  const later = range(40).map((id) => ({ id: `later-${id}`, value: 0 }));
  const order: string[] = [];
  const handler = async ({ attempt, id }) => {
    if (id !== "0" || attempt > 1) return void order.push(id);
    throw new Error("down");
  };
  stage.settle(stage.queue.addMany(range(8).map((id) => ({ id: `${id}`, value: 0 }))));
  const onEvent = ({ type }) => type === "failed" && void stage.queue.addMany(later);
  for (const _ of range(workers)) {
    const { client, host } = stage.spawn();
    const slowly = (job) => host.sleep(10).then(() => handler(job));
    void client.queue("q").work(slowly, { backoffMs: 0, onEvent });
  }
  stage.until(() => order.length === 48);
  const passed = order.slice(0, order.indexOf("0")).filter((id) => id.startsWith("later"));
  expect(passed.length).toBeLessThanOrEqual(passedMax);
});
