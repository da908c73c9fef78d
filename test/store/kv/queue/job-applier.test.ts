/** The rules and the bounds of the job operations in the state machine. */
import { describe, expect, test } from "bun:test";
import { decodeCommand, encodeCommand } from "../../../../src/codec/commands";
import {
  JOBS_CLAIMED_MAX,
  JOBS_PROMOTED_MAX,
  JOBS_SKIPPED_MAX,
} from "../../../../src/model/job-operations";
import { text } from "../applied-log";
import { memoryOf } from "../memory-of";
import { addJob, claimJobs, NOW_MS, queueState, workerId } from "./queue-state";

const times = (length) => Array.from({ length }, (_, at) => at);
const at = (offsetMs) => ({ wallMs: NOW_MS + offsetMs });
const cancel = (id) => ({
  op: "changeJob",
  queue: "q",
  id,
  delayMs: null,
  ifRevision: 0,
  ifState: "any",
});

/** Claims one job at a time, and returns the IDs. */
function claimAll({ ids, run }, context) {
  const order = [];
  for (let worker = 1; run([claimJobs(worker)], context).changes > 0; worker++) {
    order.push(...ids(`active/${workerId(worker)}/`));
  }
  return order;
}

describe("positions", () => {
  test("follow the log, although the clocks of the nodes differ", () => {
    const state = queueState();
    for (const [id, offsetMs] of Object.entries({ c: 20_000, b: 0, a: -20_000 }))
      state.run([addJob(id)], at(offsetMs));
    expect(state.ids("ready/")).toEqual(["c", "b", "a"]);
  });

  test("ignore a job that is over a minute ahead", () => {
    const state = queueState();
    state.run([addJob("ahead")], at(61_000));
    state.run([addJob("now")]);
    expect(state.ids("ready/")).toEqual(["now", "ahead"]);
  });

  test("keep the order of jobs that are due in the same millisecond", () => {
    const state = queueState();
    for (const id of ["c", "b", "a"]) state.run([addJob(id, { delayMs: 5 })]);
    expect(state.ids("delayed/0")).toEqual(["c", "b", "a"]);
  });

  test("never let a sequence run into the tag of a priority", () => {
    const state = queueState();
    state.put([`q/ready/00${NOW_MS}990999999/a`, '{"attempts":0}']);
    state.run([addJob("b")]);
    expect(state.keys("q/ready/").at(-1)).toBe(`q/ready/00${NOW_MS + 1}000000000/b`);
  });
});

describe("a claim", () => {
  test("takes due jobs by priority and then by time, and promotes those that it passes", () => {
    const state = queueState();
    state.run([addJob("B", { priority: 3 }), addJob("C", { priority: 1, delayMs: 1 })]);
    state.run([addJob("D", { delayMs: 3 }), addJob("E", { priority: 5, delayMs: 4 })]);
    state.run([addJob("A"), addJob("later", { delayMs: 60 })], at(2));
    state.run([claimJobs(0, 3)], at(10));
    expect([state.ids("active/"), state.ids("ready/")]).toEqual([
      ["A", "C", "D"],
      ["B", "E"],
    ]);
    expect(claimAll(state, at(10))).toEqual(["B", "E"]);
  });

  test("promotes a bounded number of jobs, which only priority 0 passes", () => {
    const state = queueState();
    state.run(
      times(2 * JOBS_PROMOTED_MAX).map((id) => addJob(`${id}`, { priority: 5, delayMs: 1 })),
    );
    state.run([addJob("due", { priority: 1, delayMs: 2 }), addJob("ready", { priority: 2 })]);
    state.run([addJob("urgent")], at(5));
    state.run([claimJobs(1, 2)], at(10));
    expect([state.ids("active/"), state.ids("ready/05").length]).toEqual([
      ["urgent"],
      JOBS_PROMOTED_MAX,
    ]);
    state.run([claimJobs(2)], at(10));
    state.run([claimJobs(2, 2)], at(10));
    expect(state.ids(`active/${workerId(2)}/`)).toEqual(["due", "ready"]);
  });

  test("is bounded in jobs and in bytes", () => {
    const state = queueState();
    state.run(times(3).map((id) => addJob(`large${id}`, { value: text("x".repeat(1_000_000)) })));
    state.run(times(2 * JOBS_CLAIMED_MAX).map((id) => addJob(`${id}`)));
    for (const worker of [1, 2]) state.run([claimJobs(worker, 1_000)]);
    expect([1, 2].map((worker) => state.ids(`active/${workerId(worker)}/`).length)).toEqual([
      2,
      JOBS_CLAIMED_MAX,
    ]);
  });

  test("deletes a state without a job, and passes a bounded number of other keys", () => {
    const state = queueState();
    state.run([addJob("gone"), addJob("a"), addJob("b")]);
    state.remove("q/jobs/gone");
    state.put(["q/ready/0", "1"], [`q/ready/${"0".repeat(24)}/x`, '{"attempts":"no"}']);
    state.run([claimJobs(1)]);
    expect([state.ids("active/"), state.ids("ready/")]).toEqual([["a"], ["0", "x", "b"]]);
    state.put(...times(JOBS_SKIPPED_MAX).map((id) => [`q/ready/00-${id}`, "1"]));
    expect(state.run([claimJobs(2)]).changes).toBe(0);
  });

  test("stops at a job that its own entry has released", () => {
    const state = queueState();
    state.run([addJob("a"), addJob("b")]);
    const { revision: token } = state.run([claimJobs(1)]);
    const release = {
      op: "endJob",
      queue: "q",
      id: "a",
      worker: workerId(1),
      token,
      isOrphan: false,
      outcome: "released",
      durationMs: 0,
      details: null,
    };
    expect(state.run([release, claimJobs(2)]).returned[1]).toBe(0);
    expect(claimAll(state)).toEqual(["a", "b"]);
  });

  test("needs the key of a worker that has no TTL", () => {
    const state = queueState();
    state.run([addJob("a")]);
    expect(state.run([claimJobs(1, 1, { ttlMs: 0 })]).changes).toBe(0);
  });
});

describe("a change of a job", () => {
  test("is refused uncached if the job has moved or is newer than the search", () => {
    const state = queueState();
    const { revision } = state.run([addJob("a")]);
    const stateKeys = state.keys("q/ready/");
    state.run([claimJobs(1)]);
    for (const context of [
      { stateKeys, revision },
      { stateKeys: [null], revision: revision - 1 },
    ]) {
      expect(state.run([cancel("a")], context, "k")).toMatchObject({ reason: "jobMoved" });
    }
    const canceled = state.run([cancel("a")], { stateKeys: state.keys("q/active/") }, "k");
    expect([canceled.changes, state.keys("q/")]).toEqual([3, []]);
    expect(state.run([cancel("a")], { stateKeys: [null], ...at(9) }, "k")).toEqual(canceled);
  });

  test("deletes the hint that 0.14.0 wrote, and spares a value that is no job", () => {
    const state = queueState();
    const key = `q/delayed/00${NOW_MS + 99_000}000000001/a`;
    const hint = `q/jobs/${"~due".padEnd(255, "~")}/a`;
    const { revision } = state.put(
      [key, '{"attempts":0}'],
      ["q/jobs/a", "1"],
      [hint, "1"],
      ["q/jobs/b", "1"],
    );
    expect(
      state.run([cancel("a"), cancel("b")], { stateKeys: [key, null], revision }).returned,
    ).toEqual([4, 0]);
    expect(state.keys("q/")).toEqual(["q/jobs/b"]);
  });
});

test("every operation decodes to itself", () => {
  const ending = {
    op: "endJob",
    queue: "q",
    id: "a",
    worker: "w",
    token: 2 ** 40,
    isOrphan: true,
    outcome: "dead",
    durationMs: 7,
    details: { kind: "json", json: '{"error":"é"}' },
  };
  const success = [
    addJob("a", { onceMs: "default", priority: 9 }),
    addJob("b", { onceMs: 5 }),
    claimJobs(1),
    ending,
    cancel("c"),
  ];
  const jobs = { wallMs: NOW_MS, writesNotes: false, stateKeys: ["q/dead/c", null], revision: 3 };
  const command = { op: "txn", idempotencyKey: "k", compares: [], success, failure: [], jobs };
  expect(decodeCommand(encodeCommand(command))).toEqual(command);
});

test("a claim skips a state that corrupt memory has made invalid JSON", () => {
  const { ids, kv, keys, run } = queueState();
  run([addJob("a"), addJob("b")]);
  const { bytes, end } = memoryOf(kv, keys("q/ready")[0]);
  bytes[end - 1] ^= 16;
  run([claimJobs(1)]);
  expect(ids("active")).toEqual(["b"]);
});
