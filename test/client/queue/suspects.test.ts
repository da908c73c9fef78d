/** A client runs one job at a time among those that may have killed a worker. */
import { expect, test } from "bun:test";
import { SUSPECT_TURN_MS_MAX } from "../../../src/client/queue/suspect-permit";
import { inspect } from "../../support/inspect";
import { type Intercept, isClaim, startStage } from "./queue-stage";

/** Starts a worker for each of the queues `a` and `b`, which have two suspects each. */
function setUp(options = {}, intercept?: Intercept) {
  const stage = startStage();
  for (const [queue, id] of ["a1", "a2", "b1", "b2"].map((id) => [id[0], id])) {
    const state = `${queue}/ready/${"0".repeat(24)}/${id}`;
    const then = [
      { set: `${queue}/jobs/${id}`, value: id },
      { set: state, value: { attempts: 2, suspect: true } },
    ];
    stage.settle(stage.client.txn({ then }));
  }
  const { client } = stage.spawn({ intercept });
  const running = new Map<string, () => void>();
  const handler = ({ id }) => new Promise<void>((resolve) => running.set(id, resolve));
  const workers = ["a", "b"].map((name) =>
    stage.settle(client.queue(name).work(handler, { concurrency: 2, onEvent() {}, ...options })),
  );
  stage.cluster.run(300);
  const finish = (id: string) => {
    running.get(id)();
    running.delete(id);
    stage.cluster.run(300);
  };
  return { ...stage, finish, running: () => [...running.keys()], workers };
}

test("the queues of a client take turns with their suspects", () => {
  using stage = setUp();
  for (const id of ["a1", "b1", "a2", "b2"]) {
    expect(stage.running()).toEqual([id]);
    stage.finish(id);
  }
});

test("a worker that waits for its turn sends no request, and runs other jobs", () => {
  using stage = setUp();
  const { length } = stage.requests;
  const { queueWaiters } = inspect(stage.cluster.first);
  const { wakeCount } = queueWaiters;
  stage.cluster.run(6000);
  expect(stage.requests.slice(length).filter(isClaim)).toEqual([]);
  // Each of the two workers is reminded twice.
  expect(queueWaiters.wakeCount - wakeCount).toBe(4);
  stage.settle(stage.client.queue("b").add(1, { id: "healthy" }));
  stage.cluster.run(50);
  expect(stage.running()).toEqual(["a1", "healthy"]);
});

test("a suspect gets its turn although its queue has a backlog", () => {
  using stage = setUp();
  const jobs = ["x", "y", "z"].map((id) => ({ id, value: id }));
  stage.settle(stage.client.queue("b").addMany(jobs));
  stage.cluster.run(50);
  // The full worker does not keep the others waiting.
  stage.finish("a1");
  stage.finish("a2");
  stage.finish("x");
  expect(stage.running()).toEqual(["y", "b1"]);
});

test("a worker of a paused queue does not ask for its suspects", () => {
  using stage = setUp();
  for (const name of ["a", "b"]) stage.settle(stage.client.queue(name).pause());
  stage.finish("a1");
  const { length } = stage.requests;
  stage.cluster.run(1000);
  expect([stage.running(), stage.requests.slice(length)]).toEqual([[], []]);
});

test("a hung suspect passes the turn on when its worker closes", () => {
  using stage = setUp();
  stage.settle(stage.workers[0].close({ timeoutMs: 0 }));
  stage.cluster.run(300);
  expect(stage.running()).toEqual(["a1", "b1"]);
});

test("a hung suspect passes the turn on at its time limit", () => {
  using stage = setUp({ timeLimitMs: 1000 });
  stage.cluster.run(1000);
  expect(stage.running()).toEqual(["a1", "b1"]);
});

test("a hung suspect passes the turn on after five minutes", () => {
  using stage = setUp({ ttlMs: 600_000 });
  stage.cluster.run(SUSPECT_TURN_MS_MAX - 1000);
  expect(stage.running()).toEqual(["a1"]);
  stage.cluster.run(2000);
  expect(stage.running()).toEqual(["a1", "b1"]);
});

test("a suspect that was claimed out of turn is released without an attempt", () => {
  let isFirst = true;
  using stage = setUp({}, (body, send) => {
    if (!isFirst || !isClaim(body) || !body.includes('"work":"b"')) return null;
    isFirst = false;
    return send(body.replace('"suspect":false', '"suspect":true'));
  });
  expect([isFirst, stage.running()]).toEqual([false, ["a1"]]);
  const job = stage.settle(stage.client.queue("b").get("b1"));
  expect(job).toMatchObject({ state: "ready", attempts: 2 });
});
