/** The procedures of undo.md, in a prefix in which the application keeps writing. */
import { expect } from "bun:test";
import { until } from "../../../support/until";
import { Application, CONCURRENCY, HOUR_MS } from "./application";
import { apiOf, ENDPOINTS, found, procedure, read } from "./named-cluster";
import { type Operator, section } from "./operator";

/** Replaces the page's revisions, in which the mistake is 42. */
const forMistake = (command: string, revision: number) =>
  command.replace(/\b4[12]\b/g, (shown) => `${shown === "42" ? revision : revision - 1}`);

async function startApplication(operator: Operator): Promise<Application> {
  await found(operator);
  return Application.start(operator.client(...ENDPOINTS), "config/");
}

async function rollBack(operator: Operator, revision: number): Promise<void> {
  const steps = section("undo.md#Roll back keys");
  const preview = forMistake(steps.command("balsa rollback --prefix"), revision);
  await operator.run(preview);
  await operator.run(`${preview} --yes`);
  // A repeat, as after an interruption, skips the jobs that have run since, and then exits with 1.
  await operator.run(`${preview} --yes || test $? = 1`);
}

/** Copies the keys with the prefix `changed` from a backup of the revision before the mistake. */
async function copyFromBackup(operator: Operator, revision: number, changed: string) {
  const backUp = section("undo.md#Roll back keys").command("balsa backup");
  await operator.run(forMistake(backUp, revision));
  const steps = section("undo.md#If the history is gone");
  operator.start("scratch", steps.command("balsa restore"));
  await operator.logs("scratch", "restored a backup");
  await operator.run(steps.command("balsa export"));
  await operator.run(`grep '"key":"${changed}' config.jsonl > edited; mv edited config.jsonl`);
  await operator.run(steps.command("balsa import"));
}

for (const [method, undo] of Object.entries({ rollback: rollBack, import: copyFromBackup })) {
  procedure(`${method} of a deleted key keeps the later writes`, async (operator) => {
    await using application = await startApplication(operator);
    const client = operator.client(...ENDPOINTS);
    await client.set("config/theme", "dark");
    const { revision } = await client.delete("config/theme");
    await application.progress();

    await undo(operator, revision, "config/theme");
    expect(await read(operator, apiOf("a"), "config/theme")).toBe("dark");
    await application.verify();
  });

  procedure(`${method} of a deleted queue beside its worker loses no job`, async (operator) => {
    await using application = await startApplication(operator);
    const client = operator.client(...ENDPOINTS);
    const { jobs } = application;
    jobs.areStalled = true;
    // The restored jobs need many transactions, between which the worker claims those that are due.
    await application.addJobs([...Array(300).fill(1), ...Array(1_000).fill(HOUR_MS)]);
    const counts = () => client.queue(jobs.name).counts();
    await until(async () => (await counts()).active >= CONCURRENCY, { intervalMs: 50 });
    const { revision } = await client.deletePrefix(`${jobs.name}/`);
    jobs.areStalled = false;
    await application.progress();

    await undo(operator, revision, `${jobs.name}/`);
    await application.verify();
  });
}
