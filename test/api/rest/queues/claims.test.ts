/** Claiming jobs over HTTP, and ending the claims. */
import { describe, expect, test } from "bun:test";
import { formatClaim, parseClaim } from "../../../../src/api/rest/queues/tokens";
import { queueApi } from "./queue-api";

const LOST = { status: 409, code: "claim_lost", outcome: "not_applied" };

describe("a claim", () => {
  test("returns the first job, and its completion leaves no key", async () => {
    const { add, claim, end, keys } = queueApi({ nodes: 3 });
    const { id } = await add({ to: "ann" });
    await add("later");
    const job = await claim();
    expect(job).toMatchObject({ id, value: { to: "ann" }, attempt: 1 });
    expect(job.expires_in_ms).toBeGreaterThan(29_000);
    expect(await end("complete", job)).toEqual({ state: "completed" });
    await end("complete", await claim());
    expect([await claim(), keys()]).toEqual([null, []]);
  });

  test("writes nothing if no job is due, or the queue is paused", async () => {
    const { add, call, claim, node } = queueApi();
    await add(1, { delay: "1h" });
    await call("PUT", "queues", { queue: "other", paused: true });
    await add(2, { queue: "other" });
    const { length } = node.entries;
    expect([await claim(), await claim({ queue: "other" })]).toEqual([null, null]);
    expect(node.entries).toHaveLength(length);
  });

  test("returns the same job to its repeats, even concurrent ones", async () => {
    const { add, claim, status } = queueApi({ nodes: 3 });
    for (const value of [1, 2, 3]) await add(value);
    const jobs = [...(await Promise.all([claim({}, "k"), claim({}, "k")])), await claim({}, "k")];
    expect(new Set(jobs.map((job) => job.claim)).size).toBe(1);
    expect((await status()).counts).toMatchObject({ ready: 2, active: 1 });
  });

  test("expires after its ttl, which costs an attempt", async () => {
    const { add, claim, end, find, node, status } = queueApi();
    const policy = { ttl: "2s", max_attempts: 2, backoff: "0s" };
    const { id } = await add(1);
    const first = await claim(policy, "k");
    node.run(3_000);
    expect(await status()).toMatchObject({ orphaned: 1, workers: [{ active: 1, alive: false }] });
    expect(await end("complete", first, { then: [{ set: "late", value: 1 }] })).toMatchObject(LOST);
    expect(await end("renew", first)).toMatchObject(LOST);
    expect(node.items.has("late")).toBe(false);
    const second = await claim(policy, "k");
    expect(second.attempt).toBe(2);
    expect(await end("fail", first, { error: "late" })).toMatchObject(LOST);
    node.run(3_000);
    expect(await claim(policy)).toBeNull();
    expect(await find(id)).toMatchObject({ state: "dead", error: expect.stringContaining("died") });
  });

  test("lasts while it is renewed, and ends with a cancel", async () => {
    const { add, claim, end, keys, node, txn } = queueApi();
    await add(1, { id: "a" });
    const job = await claim({ ttl: "2s" });
    for (const _ of [1, 2, 3]) {
      node.run(1_000);
      expect(await end("renew", job)).toEqual({ ttl_ms: 2_000 });
    }
    await txn({ cancel_job: { queue: "q", id: "a" } });
    expect(await end("renew", job)).toMatchObject(LOST);
    expect(keys()).toEqual([]);
  });

  test("that waits gets a job when it is added, due or resumed", async () => {
    const { add, call, node, post } = queueApi();
    const wait = async (cause) => {
      const waiting = post("jobs/claim?wait=10m", { queue: "q", ttl: "1h" });
      while (node.watchCount === 0) await new Promise(setImmediate);
      await cause();
      return (await waiting).job.value;
    };
    expect(await wait(() => add("new"))).toBe("new");
    await add("due", { delay: "5s" });
    expect(await wait(() => node.run(5_000))).toBe("due");
    await call("PUT", "queues", { queue: "q", paused: true });
    await add("resumed");
    expect(await wait(() => call("PUT", "queues", { queue: "q", paused: false }))).toBe("resumed");
    expect(node.watchCount).toBe(0);
  });

  test("that waits ends after its wait, or when its connection closes", async () => {
    const { api, node, post } = queueApi();
    const body = { queue: "q", ttl: "1h" };
    expect(await post("jobs/claim?wait=5ms", body)).toEqual({ job: null });
    const connection = new AbortController();
    const init = { method: "POST", body: JSON.stringify(body), signal: connection.signal };
    const waiting = api.handle(new Request("http://localhost/v1/jobs/claim?wait=10m", init));
    while (node.watchCount === 0) await new Promise(setImmediate);
    connection.abort();
    await waiting;
    expect([node.watchCount, node.entries]).toEqual([0, []]);
  });
});

describe("an ending", () => {
  test("is idempotent with a key, and otherwise loses its claim", async () => {
    const { add, claim, end, find } = queueApi();
    await add(1, { id: "a" });
    const job = await claim();
    const fields = { result: 3, keep: "1h" };
    for (const _ of [1, 2])
      expect(await end("complete", job, fields, "k")).toEqual({ state: "completed" });
    expect(await end("complete", job, { result: 4, keep: "1h" })).toMatchObject(LOST);
    expect(await find("a")).toMatchObject({ state: "completed", attempts: 1, result: 3 });
  });

  test("keeps a result verbatim, and one of 800 KB as bytes", async () => {
    const { add, claim, end, find, send } = queueApi();
    for (const id of ["json", "bytes", "large"]) await add(1, { id });
    const body = `{"claim":"${(await claim()).claim}","keep":"1h","result":{"attempts":10.0}}`;
    await send("POST", "/v1/jobs/complete", { body });
    expect((await send("GET", "/v1/jobs?queue=q&id=json")).text).toContain('"attempts":1,');
    expect((await send("GET", "/v1/jobs?queue=q&id=json")).text).toContain(
      '"result":{"attempts":10.0}',
    );
    const bytes = { result: new Uint8Array(800_000).toBase64(), encoding: "base64" };
    await end("complete", await claim(), { ...bytes, keep: "1h" });
    expect(await find("bytes")).toMatchObject(bytes);
    const large = { result: "x".repeat(2 ** 20 + 1), keep: "1h" };
    const ended = { state: "completed", result_error: "too_large" };
    expect(await end("complete", await claim(), large)).toEqual(ended);
    expect(await find("large")).toMatchObject(ended);
  });

  test("runs its operations in the same entry", async () => {
    const { add, claim, end, status } = queueApi();
    const merge = {
      if: [{ prefix: "texts/", count: 1 }],
      then: [{ add_job: { queue: "merges", value: 1 } }],
    };
    const results = [];
    for (const page of [1, 2]) {
      await add(page);
      const then = [{ set: `texts/${page}`, value: 1 }, { delete: "none" }, merge];
      results.push((await end("complete", await claim(), { then })).results);
    }
    expect(results).toMatchObject([
      [{ version: 1 }, { deleted: 0 }, { succeeded: false }],
      [{ version: 1 }, { deleted: 0 }, { succeeded: true, results: [{ added: true }] }],
    ]);
    expect((await status("merges")).counts.ready).toBe(1);
  });

  test("retries with a doubling backoff, and then makes a dead letter", async () => {
    const { add, claim, end, find, keys, node } = queueApi();
    await add(1, { id: "a", priority: 3 });
    for (const backoffMs of [1_000, 2_000]) {
      const { delay_ms, state } = await end("fail", await claim({ max_attempts: 3 }), {
        error: "no",
        stack: "at",
      });
      expect([state, Math.floor((4 * delay_ms) / backoffMs)]).toEqual(["delayed", 4]);
      expect(await find("a")).toMatchObject({ state: "delayed", error: "no", priority: 3 });
      expect(await claim()).toBeNull();
      node.run(delay_ms);
    }
    const failure = { error: "x".repeat(5_000), stack: "at", code: "E" };
    expect(await end("fail", await claim({ max_attempts: 3 }), failure)).toEqual({ state: "dead" });
    expect(await find("a")).toMatchObject({
      ...failure,
      error: `${"x".repeat(999)}…`,
      attempts: 3,
      priority: 3,
    });
    expect(keys()).toEqual(["q/dead/a", "q/jobs/a"]);
  });

  test("releases a job to the front, without using an attempt", async () => {
    const { add, claim, end } = queueApi();
    for (const value of [1, 2]) await add(value);
    expect(await end("release", await claim())).toEqual({ state: "ready" });
    const again = await claim();
    expect(again).toMatchObject({ value: 1, attempt: 1 });
    expect(await end("release", again, { delay: "1m" })).toEqual({
      state: "delayed",
      delay_ms: 60_000,
    });
    expect((await claim()).value).toBe(2);
  });

  test("refuses a damaged or foreign claim, and bad fields, and changes nothing", async () => {
    const { add, claim, end, node } = queueApi();
    await add(1);
    const job = await claim();
    const held = parseClaim(job.claim);
    const { revision } = node.projection;
    for (const damaged of [
      "",
      "x",
      job.claim.slice(0, -2),
      `${job.claim.slice(0, 20)}A${job.claim.slice(20)}`,
    ]) {
      expect((await end("complete", { claim: damaged })).detail).toContain("claim is damaged");
    }
    expect(
      await end("complete", { claim: formatClaim({ ...held, queue: "other" }) }),
    ).toMatchObject(LOST);
    for (const [how, fields, detail] of [
      ["complete", { result: 1 }, "needs keep"],
      ["complete", { keep: "soon" }, "keep must be a duration"],
      ["complete", { then: [{ set: "q/ready/x", value: 1 }] }, "writes its queue's keys"],
      ["complete", { then: [{ cancel_job: { queue: "q", id: job.id } }] }, "names a job twice"],
      ["fail", {}, "error"],
      ["release", { delay: "101 years" }, "delay must be"],
    ]) {
      expect(await end(how, job, fields)).toMatchObject({
        status: 400,
        detail: expect.stringContaining(detail),
      });
    }
    expect(node.projection.revision).toBe(revision);
  });
});

describe("at a full quota", () => {
  async function full() {
    const made = queueApi({ limits: { quotaBytes: 200_000 } });
    for (const id of ["a", "b", "c", "d"]) await made.add(1, { id });
    for (let size = 64_000, at = 0; size >= 1; at++) {
      const { code } = await made.txn({ set: `fill/${at}`, value: "x".repeat(size) });
      if (code === "out_of_space") size >>= 1;
    }
    expect(await made.add(1)).toMatchObject({ status: 507 });
    return made;
  }

  test("workers drain the queue, without results, notes and long errors", async () => {
    const { claim, end, find, keys, txn } = await full();
    const failure = { error: "x".repeat(900) };
    expect(await end("fail", await claim(), failure, "k1")).toMatchObject({ state: "delayed" });
    expect(await end("fail", await claim(), { ...failure, dead: true }, "k2")).toEqual({
      state: "dead",
    });
    const kept = await end(
      "complete",
      await claim(),
      { result: "x".repeat(5_000), keep: "1h" },
      "k3",
    );
    expect(kept).toEqual({ state: "completed", result_error: "out_of_space" });
    const then = [{ set: "more", value: "x".repeat(5_000) }];
    expect(await end("complete", await claim(), { then })).toMatchObject({ status: 507 });
    expect((await find("b")).error).toHaveLength(20);
    const changes = [{ reschedule_job: { queue: "q", id: "a", delay: "0s" } }];
    expect((await txn(...changes)).results).toEqual([{ changed: true }]);
    expect((await txn({ cancel_job: { queue: "q", id: "b" } })).results).toEqual([
      { changed: true },
    ]);
    expect(keys().filter((key) => key.includes("~"))).toEqual([]);
  });
});
