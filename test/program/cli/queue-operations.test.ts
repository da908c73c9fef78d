/** The subcommands of `balsa queue` that operate a queue beside its workers. */
import { expect, test } from "bun:test";
import { createClient, UnrecoverableError } from "../../../src/client";
import { EXIT } from "../../../src/program/cli/exit-codes";
import { TestCli } from "./command-line";

const HOUR_MS = 3_600_000;
const PRINTABLE = /^[ -~\n]+$/;

function setUp(name = "mail") {
  const cli = new TestCli();
  const { network } = cli;
  let keys = 0;
  const surroundings = {
    ...network.surroundings,
    drawIdempotencyKey: () => `${++keys}`.padStart(32, "0"),
    describeProcess: () => ({ host: "web", pid: 7 }),
  };
  const client = createClient({ endpoints: ["127.0.0.1:8081"], surroundings });
  const queue = client.queue(name);
  const run = (command: string, ...args: string[]) =>
    cli.run(["queue", command, name, ...args], { wallMs: cli.nodeWallMs });
  const json = (command: string, ...args: string[]) => cli.json(["queue", command, name, ...args]);
  /** Starts a worker, and returns when it has started `count` jobs and their writes are done. */
  async function work(count: number, handler) {
    const { promise, resolve } = Promise.withResolvers();
    const options = { keepMs: HOUR_MS, backoffMs: HOUR_MS, concurrency: 4, onEvent: () => {} };
    let started = 0;
    const counting = (job) => {
      if (++started === count) resolve();
      return handler(job);
    };
    await network.settle(queue.work(counting, options));
    await network.settle(promise);
    await network.settle(network.passes(1_000));
  }
  return { cli, client, json, network, queue, run, work };
}

test("jobs shows each state with its details, and escapes their text", async () => {
  const { json, run, work } = setUp("mail\x1b[2J");
  await run("add", "1", "--id", "fails\x07", "--priority", "3");
  await run("add", "2", "--id", "hangs");
  await run("add", "3", "--id", "later", "--delay", "2h");
  await work(2, (job) => {
    if (job.id !== "hangs") throw new Error("HTTP 500\x1b[2J\nmore");
    job.progress({ rows: "7\x9b" });
    return new Promise(() => {});
  });
  expect((await run("pause")).code).toBe(0);
  for (const id of ["a", "b"]) await run("add", "x".repeat(100), "--id", id);

  const table = async (state: string, ...args: string[]) => {
    const { out } = await run("jobs", "--state", state, ...args);
    expect(out.replaceAll("…", "")).toMatch(PRINTABLE);
    return out;
  };
  expect(await table("retrying")).toMatch(
    /^fails\\u0007 +3 +1 +in (\d+min|1h) +\S+ ago +HTTP 500\\u001b/m,
  );
  expect(await table("active")).toMatch(/^hangs +1 +\d\S* +web:7 +\{"rows":"7\\u009b"\} +- +"2"$/m);
  expect(await table("delayed")).toMatch(/^later +0 +0 +in 2h/m);
  expect(await table("ready")).toMatch(/^ID +ATTEMPTS +AGE .*\na +0 +\d\S*s +- +"x+…/);
  expect(await table("dead")).toBe("there are no dead letters\n");
  expect(await table("ready", "--long")).toContain("x".repeat(100));
  expect((await json("jobs", "--limit", "1")).out).toMatchObject({
    items: [{ id: "a" }],
    more: true,
  });
  expect((await json("jobs", "--state", "active")).out.items).toMatchObject([
    { id: "hangs", host: "web", started_at_ms: expect.any(Number), progress: { rows: "7\x9b" } },
  ]);
  expect((await run("jobs", "--state", "failed")).code).toBe(2);
});

test("get shows a job in any state without waiting, and a kept one", async () => {
  const { json, run, work } = setUp();
  for (const id of ["fails", "hangs", "done"]) await run("add", "1", "--id", id);
  await work(3, ({ id }) => {
    if (id === "fails") throw new Error("HTTP 500\x1b");
    return id === "done" ? { sent: "\x9b" } : new Promise(() => {});
  });
  const get = async (id: string) => {
    const { code, out } = await run("get", id);
    expect([code, PRINTABLE.test(out)]).toEqual([0, true]);
    return out;
  };
  expect(await get("fails")).toMatch(
    /^fails\n +state: delayed\n +attempts: 1\n +due: in .*HTTP 500/s,
  );
  expect(await get("hangs")).toMatch(/state: active\n.*host: web:7\n.*value: "1"\n$/s);
  expect(await get("done")).toMatch(/state: completed\n.*result: \{"sent":"\\u009b"\}\n$/s);
  expect((await json("get", "done")).out).toMatchObject({ id: "done", result: { sent: "\x9b" } });
  expect(await run("get", "unknown")).toMatchObject({
    code: EXIT.notFound,
    out: "",
    err: expect.stringContaining("mail has no job with the ID unknown"),
  });
});

test("cancel and promote change only the jobs that they apply to", async () => {
  const { json, run } = setUp();
  for (const id of ["a", "b"]) await run("add", "x", "--id", id);
  for (const id of ["c", "d"]) await run("add", "x", "--id", id, "--delay", "1h");
  expect(await json("promote", "a", "c")).toMatchObject({
    code: 3,
    out: { promoted: 1, not_found: ["a"] },
  });
  expect((await json("jobs")).out.items.map(({ id }) => id)).toEqual(["a", "b", "c"]);
  expect((await run("cancel", "a", "")).code).toBe(2);
  expect(await run("cancel", "a", "d")).toMatchObject({ code: 0, out: "canceled 2 jobs\n" });
  expect(await run("cancel", "a")).toMatchObject({
    code: 3,
    err: "balsa: mail has no job with the ID a",
  });
  expect((await run("cancel")).code).toBe(2);
  expect((await json("show")).out).toMatchObject({ ready: 2, delayed: 0 });
});

test("result prints how a job has ended, and --once respects a kept job", async () => {
  const { json, run, work } = setUp();
  const results = {
    text: "ok\n",
    bytes: new Uint8Array([0, 255]),
    map: new Map(),
    none: undefined,
  };
  for (const id of [...Object.keys(results), "fails"]) await run("add", "x", "--id", id);
  expect(await run("result", "text", "--wait", "1s")).toMatchObject({
    code: 1,
    err: expect.stringContaining("has not ended"),
  });
  await work(5, ({ id }) =>
    id in results ? results[id] : Promise.reject(new UnrecoverableError("no\x07")),
  );
  expect(await run("result", "text")).toMatchObject({ code: 0, out: "ok\n" });
  expect([...(await run("result", "bytes")).bytes]).toEqual([0, 255]);
  expect((await json("result", "bytes")).out).toMatchObject({
    state: "completed",
    result: "AP8=",
    result_encoding: "base64",
  });
  expect(await run("result", "none")).toMatchObject({ code: 0, out: "" });
  for (const [id, code, cause] of [
    ["map", 1, "result was not stored"],
    ["fails", 1, "dead after attempt 1: no\\u0007"],
    ["unknown", 3, "has no job"],
  ]) {
    expect(await run("result", id)).toMatchObject({
      code,
      out: "",
      err: expect.stringContaining(cause),
    });
  }
  expect((await json("add", "x", "--id", "text", "--once")).out.added).toBe(false);
});

test("pauses and resumes a queue", async () => {
  const { run } = setUp();
  expect(await run("pause")).toMatchObject({ code: 0, err: expect.stringContaining("is empty") });
  expect((await run("show")).out).toMatch(/PAUSED\nmail .* yes\n/);
  expect((await run("resume")).out).toBe("resumed mail\n");
  expect((await run("resume")).out).toBe("mail was not paused\n");
});

test("refuses to pause a prefix of queues", async () => {
  const { cli } = setUp();
  await cli.run(["queue", "add", "shop/mail", "x"]);
  for (const name of ["shop", "shop/"]) {
    const { code, err } = await cli.run(["queue", "pause", name]);
    expect([code, err]).toEqual([2, expect.stringContaining("its name is a prefix")]);
  }
});

test("--once-for refuses an ID for that time, whatever the workers keep", async () => {
  const { cli, json, work } = setUp();
  const add = async () => (await json("add", "x", "--id", "a", "--once-for", "2h")).out.added;
  expect(await add()).toBe(true);
  await work(1, () => {});
  expect(await add()).toBe(false);
  const { out } = await cli.json(["list", "mail/delayed/~once/"]);
  expect(Math.round(out.items[0].expires_in_ms / HOUR_MS)).toBe(2);
});

test("the log names the operations on jobs", async () => {
  const { cli, run, work } = setUp();
  await run("add", "x", "--id", "a", "--delay", "1h");
  await run("promote", "a");
  await work(1, () => {});
  await run("add", "x", "--id", "b", "--delay", "1h");
  await run("cancel", "b");
  const { out } = await cli.run(["log", "--prefix", "mail/"]);
  expect(out.match(/\w+_jobs? .*/g)).toEqual([
    "add_job mail/jobs/a",
    "reschedule_job mail/jobs/a",
    expect.stringMatching(/^claim_jobs prefix mail\/active\/\w+\/; .*wrote mail\/active\/\w+\/a$/),
    expect.stringMatching(/^end_job mail\/jobs\/a/),
    "add_job mail/jobs/b",
    "cancel_job mail/jobs/b",
  ]);
});

test("--prometheus gives each queue its own printable label", async () => {
  const { cli } = setUp();
  for (const name of ['a"\\\nb', "c\x1b", '"c\\u001b"']) await cli.run(["queue", "add", name, "x"]);
  const { code, out } = await cli.run(["queue", "list", "--prometheus"]);
  expect([code, PRINTABLE.test(out)]).toEqual([0, true]);
  expect(out).toContain(String.raw`balsa_queue_jobs{queue="a\"\\\nb",state="ready"} 1`);
  expect(out).toContain(String.raw`balsa_queue_workers{queue="\"c\\u001b\""} 0`);
  expect(new Set(out.match(/^balsa_queue_paused.*/gm)).size).toBe(3);
  expect((await cli.run(["queue", "list", "--prometheus", "--json"])).code).toBe(2);
});

test("usage names the results that workers keep", async () => {
  const { cli, run, work } = setUp();
  await run("add", "x");
  expect((await cli.run(["usage"])).out).not.toContain("Kept");
  await work(1, () => "x".repeat(20_000));
  expect((await cli.run(["usage"])).out).toMatch(/Kept results of .* use 19\.\d KiB in 1 key/);
});

test("usage counts the markers of once", async () => {
  const { cli, run } = setUp();
  await run("add", "x", "--id", "a", "--once");
  expect((await cli.run(["usage"])).out).toMatch(/markers of once use \d+ \w+ in 1 key/);
});
