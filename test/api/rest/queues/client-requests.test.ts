/** The two requests of the TypeScript client, with late, lost and repeated copies. */
import { describe, expect, test } from "bun:test";
import { queueApi, WORKER } from "./queue-api";

const valuesOf = ({ jobs }) => jobs.map(({ value }) => value);
const completed = ({ attempt, id, token }) => ({ id, token, attempt, outcome: "completed" });

async function withWorker(values, options = {}) {
  const made = queueApi(options);
  await made.post("jobs/batch", { add: "q", jobs: values.map((value) => ({ value })) });
  return { ...made, ...(await made.join()) };
}

describe("a worker's request", () => {
  test("ends attempts and claims more in one entry, whatever --max-txn-ops is", async () => {
    const requestLimits = { txnOperationsMax: 1, requestBytesMax: 100_000 };
    const { node, work } = await withWorker([1, 2, 3, 4, 5], { nodes: 3, requestLimits });
    const first = await work();
    const { length } = node.entries;
    const second = await work({ after: first.revision, end: first.jobs.map(completed) });
    expect([valuesOf(first), valuesOf(second)]).toEqual([
      [1, 2],
      [3, 4],
    ]);
    expect(second).toMatchObject({ alive: true, ended: ["completed", "completed"] });
    expect(node.entries).toHaveLength(length + 1);
  });

  test("takes no job while the worker has one that it does not know", async () => {
    const { status, work } = await withWorker([1, 2, 3, 4]);
    const lost = await work({ max: 1 });
    expect((await work({ max: 4 })).jobs).toEqual(lost.jobs);
    expect((await status()).counts.active).toBe(1);
  });

  test("lists the claims that remain after a cancel, and reports a lost ending", async () => {
    const { txn, work } = await withWorker([1, 2, 3]);
    const { jobs, revision: after } = await work({ max: 3 });
    await txn(...jobs.slice(0, 2).map(({ id }) => ({ cancel_job: { queue: "q", id } })));
    const response = await work({ after, known: 2, end: [completed(jobs[0])] });
    expect(response).toMatchObject({
      ended: ["lost"],
      held: [{ id: jobs[2].id, token: jobs[2].token }],
    });
    expect(await work({ after, known: 1 })).not.toHaveProperty("held");
  });

  test("returns released jobs to the front, in their order", async () => {
    const { drain, work } = await withWorker([1, 2, 3, 4]);
    const { jobs, revision: after } = await work({ max: 3 });
    await work({
      max: 0,
      after,
      end: jobs.map((job) => ({ ...completed(job), outcome: "released" })),
    });
    expect(await drain()).toEqual([1, 2, 3, 4]);
  });

  test("does nothing once the worker's key is gone, and a claim recovers its jobs", async () => {
    const { claim, lease, node, work } = await withWorker([1, 2]);
    const { jobs, revision: after } = await work({ max: 1 });
    await node.revoke(lease);
    await node.put([["q/workers/~/paused", ""]]);
    expect(await claim({ backoff: "0s" })).toBeNull();
    expect(await work({ after, end: jobs.map(completed) })).toMatchObject({
      alive: false,
      ended: ["lost"],
      jobs: [],
    });
    expect([...node.items.keys()].filter((key) => key.includes(WORKER))).toEqual([]);
  });

  test("takes one suspect, and only if it asks for one", async () => {
    const { join, txn } = queueApi();
    const suspect = (id) => [
      { set: `q/jobs/${id}`, value: id },
      { set: `q/ready/${"0".repeat(24)}/${id}`, value: { attempts: 2, suspect: true } },
    ];
    await txn(...suspect("a"), ...suspect("b"));
    const { work } = await join();
    expect((await work()).jobs).toEqual([]);
    expect((await work({ suspect: true })).jobs).toMatchObject([
      { id: "a", attempt: 3, suspect: true },
    ]);
  });

  test("completes its jobs under the NOSPACE alarm, without claiming", async () => {
    const { node, work } = await withWorker([1, 2, 3]);
    const { jobs, revision: after } = await work();
    await node.commit({ op: "alarm", alarm: { kind: "noSpace", member: 1 }, isActive: true });
    const end = jobs.map(completed);
    expect(await work({ after, keep_ms: 1_000, end })).toMatchObject({ status: 507 });
    const response = await work({ after, end });
    expect(response).toMatchObject({ ended: ["completed", "completed"], jobs: [] });
  });
});

describe("the repeat of one job of a shared add", () => {
  const jobs = [{ value: 1 }, { value: 2, id: "taken" }, { value: 3 }];
  async function withSession() {
    const made = queueApi({ nodes: 3 });
    const key = `${(await made.post("sessions")).session}.0.1`;
    await made.add(0, { id: "taken" });
    const repeat = async (index) =>
      (await made.post("jobs/batch", { add: "q", jobs: [jobs[index]], index }, key)).jobs[0];
    return { ...made, key, repeat, shared: () => made.post("jobs/batch", { add: "q", jobs }, key) };
  }

  test("returns its result if the write was applied, even after the job has run", async () => {
    const { repeat, shared, status, txn } = await withSession();
    const { jobs: results } = await shared();
    await txn({ delete_prefix: "q/" });
    expect([await repeat(0), await repeat(1), await repeat(2)]).toEqual(results);
    expect((await status()).counts.ready).toBe(0);
  });

  test("adds its job once if the write is late, and stops that write", async () => {
    const { drain, repeat, shared } = await withSession();
    for (const index of [2, 0, 0, 2]) expect((await repeat(index)).added).toBe(true);
    expect(await shared()).toMatchObject({ code: "idempotency_mismatch" });
    expect(await drain()).toEqual([0, 3, 1]);
  });

  test("adds its job if an alarm has refused the write", async () => {
    const { node, repeat, shared } = await withSession();
    const alarm = (isActive) =>
      node.commit({ op: "alarm", alarm: { kind: "noSpace", member: 1 }, isActive });
    await alarm(true);
    expect(await shared()).toMatchObject({ code: "out_of_space" });
    await alarm(false);
    expect((await repeat(0)).added).toBe(true);
  });

  test("has an unknown outcome once the slot has moved on, and needs a session", async () => {
    const { add, key, post } = await withSession();
    await add(1, {}, key.replace(/1$/, "2"));
    const body = { add: "q", jobs: [jobs[0]], index: 0 };
    expect(await post("jobs/batch", body, key)).toMatchObject({
      code: "session_expired",
      outcome: "unknown",
    });
    expect(await post("jobs/batch", body, "ordinary")).toMatchObject({ code: "invalid_request" });
  });
});
