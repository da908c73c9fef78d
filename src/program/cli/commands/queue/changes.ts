/** `queue cancel`, `promote`, `retry` and `remove`, which change jobs by their IDs. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import type { Queue } from "../../../../client/index";
import { pages } from "../../../../client/keys/pages";
import { readRowPage } from "../../../../client/overview/job-rows";
import { checkedId } from "../../../../client/queue/options";
import { readJob } from "../../../../client/queue/reads";
import { type Context, printNote, printResult, type Run } from "../../context";
import { EXIT, UsageError } from "../../exit-codes";

/** How many jobs are changed at a time. */
const CHANGED_AT_ONCE = 64;

interface Target {
  readonly id: string;
  /** Spares a later job with this ID. */
  readonly revision?: number;
}

interface Change {
  readonly name: string;
  readonly description: string;
  readonly done: string;
  /** The jobs that it applies to. */
  readonly subject: "job" | "delayed job" | "dead letter";
  /** Returns false if there is no such job. */
  apply(queue: Queue, target: Target, signal: AbortSignal): Promise<boolean>;
}

const CHANGES: readonly Change[] = [
  {
    name: "cancel",
    description: "delete jobs in any state, and abort the handlers of active ones",
    done: "canceled",
    subject: "job",
    apply: (queue, { id }, signal) => queue.cancel(id, { signal }),
  },
  {
    name: "promote",
    description: "make delayed or retrying jobs ready now",
    done: "promoted",
    subject: "delayed job",
    async apply(queue, { id }, signal) {
      const job = await readJob(queue.ref, { id, keys_only: true }, { signal });
      if (job?.state !== "delayed") return false;
      return queue.reschedule(id, { delayMs: 0, ifRevision: job.revision, signal });
    },
  },
  {
    name: "retry",
    description: "put dead letters back into the queue",
    done: "retried",
    subject: "dead letter",
    apply: ({ deadLetters }, { id, revision }, signal) =>
      deadLetters.retry(id, { ifRevision: revision, signal }),
  },
  {
    name: "remove",
    description: "delete dead letters",
    done: "removed",
    subject: "dead letter",
    apply: ({ deadLetters }, { id, revision }, signal) =>
      deadLetters.remove(id, { ifRevision: revision, signal }),
  },
];

export function addJobChanges(queue: CommandUnknownOpts, run: Run): void {
  for (const change of CHANGES) {
    const command = queue.command(change.name).description(change.description).argument("<name>");
    if (change.subject !== "dead letter") {
      command
        .argument("<ids...>", "the IDs of the jobs")
        .action((name, ids) => run((context) => changeJobs(context, change, name, ids)));
      continue;
    }
    command
      .argument("[ids...]", "the IDs of the jobs")
      .option("--all", `${change.name} all dead letters of the queue`)
      .action((name, ids, { all = false }) => {
        const hasIds = ids.length > 0;
        if (all === hasIds) throw new UsageError("pass either the IDs of jobs or --all");
        return run((context) => changeJobs(context, change, name, all ? null : ids));
      });
  }
}

/** Reads no values. A job that dies again after its retry is not listed twice. */
async function* listDeadLetters({ client, signal }: Context, name: string): AsyncGenerator<Target> {
  const read = (cursor?: string) => readRowPage(client, name, { state: "dead", cursor, signal });
  for await (const letters of pages(read)) yield* letters;
}

/** Changes the jobs with these IDs, or all dead letters if `ids` is null. */
async function changeJobs(
  context: Context,
  { apply, done, subject }: Change,
  name: string,
  ids: readonly string[] | null,
): Promise<number> {
  const { client, signal } = context;
  const queue = client.queue(name);
  const targets =
    ids === null
      ? listDeadLetters(context, name)
      : Array.from(new Set(ids), (id): Target => ({ id: checkedId(id) }));
  const missing: string[] = [];
  let count = 0;
  let batch: Target[] = [];
  const flush = async (): Promise<void> => {
    const results = await Promise.all(batch.map((target) => apply(queue, target, signal)));
    count += results.filter(Boolean).length;
    // With `--all`, it is no error that another client has resolved a dead letter first.
    if (ids !== null) missing.push(...batch.filter((_, at) => !results[at]).map(({ id }) => id));
    batch = [];
  };
  for await (const target of targets) {
    if (batch.push(target) === CHANGED_AT_ONCE) await flush();
  }
  await flush();
  await printResult(
    context,
    { [done]: count, not_found: missing },
    () => `${done} ${count} ${subject}${count === 1 ? "" : "s"}\n`,
  );
  for (const id of missing) printNote(context, `${name} has no ${subject} with the ID ${id}`);
  return missing.length === 0 ? EXIT.ok : EXIT.notFound;
}
