/** `import` and `rollback` leave a job alone that has changed since. */
import { afterEach, expect, test } from "bun:test";
import { addDeadLetter, balsa, begin, HOUR_MS, jobs, mistake, untilAborted } from "./job-commands";

afterEach(() => balsa.close());

test.each(["import", "rollback"])("%s leaves a job alone that was added again", async (name) => {
  const queue = await begin();
  await addDeadLetter(queue, "report");
  await queue.add("old", { id: "reminder", delayMs: 1_000 });
  const undo = await mistake();
  await queue.add("new", { id: "report", delayMs: HOUR_MS });
  const addDuringCommand = async (send, txn) => {
    await queue.add("new", { id: "reminder", delayMs: HOUR_MS });
    return send(txn);
  };
  const { code, out } = await undo[name]({ wrapTxn: addDuringCommand });
  expect({ code, ...JSON.parse(out) }).toMatchObject(
    name === "import" ? { code: 0, imported: 0, skipped_jobs: 2 } : { code: 1, revision: null },
  );
  expect(await queue.counts()).toEqual({ ready: 0, delayed: 2, active: 0, dead: 0 });
  expect(await queue.deadLetters.remove("report")).toBe(false);
  expect(await queue.get("report")).toMatchObject({ value: "new" });
  expect(await queue.get("reminder")).toMatchObject({ value: "new" });
});

test("a rollback deletes the jobs that a mistake added, but not one that has started", async () => {
  const queue = await begin();
  await balsa.client.set("other", 1);
  const undo = await mistake(async () => {
    await queue.addMany(jobs("wrong", 3));
    return balsa.client.page({ limit: 1 });
  });
  await queue.work((_, signal) => untilAborted(signal));
  await balsa.advance(1_000);
  expect((await undo.rollback()).code).toBe(1);
  expect(await queue.counts()).toEqual({ ready: 0, delayed: 0, active: 1, dead: 0 });
  expect(await queue.get("wrong/3")).toMatchObject({ state: "active", value: 0 });
  expect(await balsa.client.count("mail/jobs/")).toBe(1);
});
