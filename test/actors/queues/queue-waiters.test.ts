/** Which workers a node wakes, and when. */
import { expect, spyOn, test } from "bun:test";
import { QueueWaiters } from "../../../src/actors/queues/queue-waiters";
import { TURN_MS } from "../../../src/actors/queues/waiting-workers";
import { KeyVersions } from "../../../src/store/kv/key-versions";
import { addJob, claimJobs, NOW_MS, queueState, workerId } from "../../store/kv/queue/queue-state";
import { FakeClock } from "../../support/fake-clock";

function waiting(...maxima) {
  const clock = new FakeClock();
  clock.wallMs = () => NOW_MS + clock.nowMs() - startMs;
  const startMs = clock.nowMs();
  let waiters = null;
  const state = queueState(() => waiters?.onEntryApplied());
  waiters = new QueueWaiters({ clock, projection: state.kv });
  let wakes = [];
  const stops = maxima.map((max, at) =>
    waiters.add("q", {
      worker: workerId(at + 1),
      max,
      wake: ({ reason }) => wakes.push(`${at + 1} ${reason}`),
    }),
  );
  /** Lets time pass, and returns the wakes since the last call. */
  const after = (ms) => {
    clock.advance(ms);
    const seen = wakes;
    wakes = [];
    return seen;
  };
  return { ...state, after, clock, stops, waiters };
}

test("wakes as many free slots as there are jobs", () => {
  const { after, run } = waiting(1, 2, 1);
  expect(after(0)).toEqual([]);
  run([addJob("a"), addJob("b"), addJob("c")]);
  expect(after(TURN_MS - 1)).toEqual(["1 jobs", "2 jobs"]);
});

test("passes the turn of a worker that does not claim to the next, again and again", () => {
  const { after, run } = waiting(1, 1);
  run([addJob("a")]);
  expect([after(0), after(TURN_MS)]).toEqual([["1 jobs"], ["2 jobs"]]);
  expect(after(TURN_MS)).toEqual(["1 jobs", "2 jobs"]);
});

test("counts no slots of a worker that has let its turn pass, until it claims again", () => {
  const { after, run } = waiting(3, 3);
  const wakesForJob = (id, taker) => {
    run([addJob(id)]);
    const wakes = after(0);
    run([claimJobs(taker, 3, { after: Number.MAX_SAFE_INTEGER })]);
    after(TURN_MS);
    return wakes;
  };
  run([addJob("a")]);
  after(TURN_MS);
  run([claimJobs(2)]);
  after(TURN_MS);
  expect(wakesForJob("b", 1)).toEqual(["1 jobs", "2 jobs"]);
  expect(wakesForJob("c", 1)).toEqual(["1 jobs"]);
});

test("searches the queue once for all waiters, and stops at the first due job", () => {
  const { after, run } = waiting(...Array(50).fill(1));
  run(Array.from({ length: 100 }, (_, at) => addJob(`${at}`, { delayMs: 1_000, priority: 5 })));
  after(999);
  using searches = spyOn(KeyVersions.prototype, "findLive");
  expect(after(1)).toHaveLength(50);
  expect(searches.mock.calls.length).toBeLessThan(10);
});

test("wakes at once for a new job after a worker on another node has taken the last", () => {
  const { after, run } = waiting(1);
  run([addJob("a")]);
  after(1);
  run([claimJobs(9)]);
  run([addJob("b")]);
  expect(after(0)).toEqual(["1 jobs"]);
});

test("wakes no full worker, and none during a pause or before a job is due", () => {
  const { after, put, remove, run } = waiting(1, 1);
  run([addJob("a"), addJob("b", { delayMs: 5_000 })]);
  run([claimJobs(1)]);
  expect([after(4_999), after(1)]).toEqual([["1 claims"], ["2 jobs"]]);
  put(["q/workers/~/paused", "true"]);
  expect(after(1_000)).toEqual([]);
  remove("q/workers/~/paused");
  expect(after(0)).toEqual(["2 jobs"]);
});

test("combines the changes of a worker's claims", () => {
  const { after, remove, run } = waiting(1);
  run([addJob("a")]);
  run([claimJobs(1)]);
  expect(after(1)).toEqual(["1 claims"]);
  remove(`q/active/${workerId(1)}/a`);
  remove(`q/workers/${workerId(1)}`);
  expect([after(TURN_MS - 2), after(1_000)]).toEqual([[], ["1 claims"]]);
});

test("wakes even a full worker for the claims of a dead one, and gives them to one request", () => {
  const { after, remove, run, waiters } = waiting(0);
  run([addJob("a")]);
  run([claimJobs(9)]);
  expect([after(1_000), waiters.takeOrphans("q")]).toEqual([[], null]);
  remove(`q/workers/${workerId(9)}`);
  expect(after(0)).toEqual(["1 orphans"]);
  const { claims, release } = waiters.takeOrphans("q");
  expect([claims.map(({ id }) => id), waiters.takeOrphans("q"), after(TURN_MS)]).toEqual([
    ["a"],
    null,
    [],
  ]);
  release();
  expect(after(TURN_MS)).toEqual(["1 orphans"]);
});

test("finds a worker that died before the queue was followed, among many live ones", () => {
  const { after, remove, run, waiters } = waiting();
  for (let worker = 1; worker <= 1_100; worker++) {
    run([addJob(`${worker}`)]);
    run([claimJobs(worker)]);
  }
  remove(`q/workers/${workerId(999)}`);
  remove(`q/workers/${workerId(1_100)}`);
  expect(waiters.takeOrphans("q").release()).toBeUndefined();
  after(0);
  expect(waiters.takeOrphans("q").claims.map(({ id }) => id)).toEqual(["999", "1100"]);
});

test("leaves no timer once nothing has used a queue for a minute", () => {
  const { after, clock, run, stops } = waiting(1);
  run([addJob("a", { delayMs: 3_600_000 })]);
  after(120_000);
  stops[0]();
  after(60_000);
  expect(clock.pending).toBe(0);
});
