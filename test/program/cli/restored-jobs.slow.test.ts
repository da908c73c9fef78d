/** What `import` and `rollback` keep of priorities, results, errors and a pause. */
import { afterEach, describe, expect, test } from "bun:test";
import { UnrecoverableError } from "../../../src/client";
import { balsa, begin, command, HOUR_MS, mistake, untilAborted } from "./job-commands";

afterEach(() => balsa.close());

const KEEPS = { keepMs: HOUR_MS, backoffMs: HOUR_MS, onEvent: () => {} };

async function runOnce(queue, handler) {
  const worker = await queue.work(handler, KEEPS);
  await balsa.advance(1_000);
  await worker.close();
}

describe.each(["import", "rollback"])("%s", (name) => {
  test("keeps the priority of a job in every state, and results", async () => {
    const queue = await begin();
    await queue.addMany([
      { id: "done", value: 0 },
      { id: "dead", value: 0, priority: 1 },
      { id: "retrying", value: 0, priority: 2 },
      { id: "active", value: 0, priority: 3 },
      { id: "delayed", value: 0, priority: 4, delayMs: HOUR_MS },
      { id: "ready", value: 0, priority: 5 },
    ]);
    await queue.work(({ id }, signal) => {
      if (id === "dead") throw new UnrecoverableError("no address");
      if (id === "retrying") throw new Error("busy");
      return id === "done" ? new Uint8Array([0, 255]) : untilAborted(signal);
    }, KEEPS);
    await balsa.advance(6_000);
    const undo = await mistake();
    await queue.pause();
    await balsa.advance(1_000);
    expect((await undo[name]()).code).toBe(0);

    const ids = ["dead", "retrying", "active", "delayed", "ready"];
    const jobs = await Promise.all(ids.map((id) => queue.get(id)));
    expect(jobs.map(({ priority, state }) => `${state} ${priority}`)).toEqual([
      "dead 1",
      "delayed 2",
      "ready 3",
      "delayed 4",
      "ready 5",
    ]);
    expect(jobs.map(({ attempts }) => attempts)).toEqual([1, 1, 0, 0, 0]);
    expect(await balsa.client.count("mail/delayed/~note/")).toBe(0);
    expect((await queue.result("done")).result).toEqual(new Uint8Array([0, 255]));
    expect((await queue.add(1, { id: "done", once: true })).added).toBe(false);
    expect((await queue.status()).isPaused).toBe(true);
  });

  test("writes due jobs in the order of their priorities, beside a worker", async () => {
    const queue = await begin();
    const group = (priority, delayMs) =>
      Array.from({ length: 40 }, () => ({ value: priority, priority, delayMs }));
    await queue.addMany([...group(9, 1), ...group(2, 0), ...group(0, 0)]);
    const undo = await mistake();
    const ran = [];
    await queue.work(({ value }) => void ran.push(value));
    const wrapTxn = (send, txn) => balsa.advance(2_000).then(() => send(txn));
    await undo[name]({ wrapTxn });
    await balsa.advance(10_000);
    expect(ran).toEqual([0, 2, 9].flatMap((priority) => Array(40).fill(priority)));
  });

  test("never replaces the result of a later job", async () => {
    const queue = await begin();
    await queue.add(1, { id: "a" });
    await runOnce(queue, () => "first");
    const undo = await mistake();
    await queue.add(2, { id: "a" });
    await runOnce(queue, () => "second");
    await undo[name]();
    expect((await queue.result("a")).result).toBe("second");
  });

  test("restores an active job whose start is compacted, with its priority", async () => {
    const queue = await begin();
    await queue.add(1, { id: "a", priority: 3 });
    await queue.work((_, signal) => untilAborted(signal));
    await balsa.advance(1_000);
    await queue.pause();
    await balsa.client.compact((await balsa.client.set("other", 1)).revision);
    const undo = await mistake();
    await queue.pause();
    await undo[name]();
    const { priority = 0, state } = await queue.get("a");
    expect([state, priority]).toEqual(["ready", 3]);
  });
});

test("import pauses a queue before its first job can run, and rollback does not", async () => {
  const queue = await begin();
  await queue.pause();
  await queue.add(1);
  const undo = await mistake();
  let runs = 0;
  await queue.work(() => void runs++);
  expect(JSON.parse((await undo.import()).out).paused_queues).toEqual(["mail"]);
  await balsa.advance(5_000);
  expect(runs).toBe(0);
  const { rollback } = await mistake();
  await rollback();
  await balsa.advance(5_000);
  expect(runs).toBe(1);
});

test("a rollback of a completion removes its result, and the job runs again", async () => {
  const queue = await begin();
  await queue.add(1, { id: "a", priority: 2 });
  const revisionNow = async () => `${(await balsa.client.page({ limit: 1 })).revision}`;
  const span = ["--to-revision", await revisionNow()];
  await runOnce(queue, () => "wrong");
  span.push("--from-revision", await revisionNow());
  expect((await command(["rollback", "--prefix", "mail/", ...span, "--yes"])).code).toBe(0);
  expect(await balsa.client.count("mail/delayed/~done/")).toBe(0);
  expect(await queue.get("a")).toMatchObject({ state: "ready", priority: 2 });
});
