/** `queue jobs` and `queue dead`, which list the jobs in one state, and `queue get`. */
import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { escapeControls, escapeControlsInLines } from "../../../../base/control-characters";
import { truncate } from "../../../../base/wording";
import type { JobStatus } from "../../../../client/index";
import { takeItems } from "../../../../client/keys/pages";
import { describeFailure } from "../../../../client/overview/job-failures";
import { type CompletedJob, findJob } from "../../../../client/overview/job-rows";
import { JOB_STATES } from "../../../../model/queue/requests";
import { readPositive } from "../../arguments";
import { type Context, printNote, printResult, type Run } from "../../context";
import { formatAge, formatProcess } from "../../format";
import { type Column, renderTable } from "../../table";
import { formatValueCell } from "../../values";
import { jobToJson } from "./json";
import { reportMissingJob } from "./result";

const LISTED_JOBS_DEFAULT = 100;
const CELL_LENGTH_MAX = 60;

type State = (typeof JOB_STATES)[number];

interface Options {
  readonly state: State;
  readonly limit?: number;
  readonly long?: true;
}

export function addJobListings(queue: CommandUnknownOpts, run: Run): void {
  const addListing = (name: string, description: string) =>
    queue
      .command(name)
      .description(description)
      .argument("<name>")
      .option("--limit <count>", `how many to list (default: ${LISTED_JOBS_DEFAULT})`, readPositive)
      .option("--long", "print each in full, with its whole value and error");
  const state = new Option("--state <state>", "retrying is delayed after a failed attempt");
  addListing("jobs", "list a queue's jobs in one state, waiting ones in their order")
    .addOption(state.choices(JOB_STATES).default("ready" as const))
    .action((name, options) => run((context) => listJobs(context, name, options)));
  addListing("dead", "list a queue's dead letters").action((name, options) =>
    run((context) => listJobs(context, name, { ...options, state: "dead" })),
  );
  queue
    .command("get")
    .description("show a job in any state, or a completed one that is kept, without waiting")
    .argument("<name>")
    .argument("<id>")
    .action((name, id) => run((context) => getJob(context, name, id)));
}

async function getJob(context: Context, name: string, id: string): Promise<number | undefined> {
  const { client, isJson, signal, wallMs } = context;
  const job = await findJob(client, name, id, { signal });
  if (job === null) {
    if (isJson) await printResult(context, null, () => "");
    return reportMissingJob(context, name, id);
  }
  return printResult(context, jobToJson(job), () => {
    if (job.state === "completed") return formatKept(job, wallMs());
    const state = job.state === "delayed" && job.error !== undefined ? "retrying" : job.state;
    return formatInFull(job, [STATE_COLUMN, ...detailsOf(state, [job], wallMs())]);
  });
}

function formatKept(job: CompletedJob, nowMs: number): string {
  const { attempts, completedAtMs, id, result, resultError } = job;
  const lines = [
    id,
    "state: completed",
    `attempts: ${attempts}`,
    `completed: ${formatAge(Math.max(0, nowMs - completedAtMs))} ago`,
    ...(result === undefined ? [] : [`result: ${formatValueCell(result)}`]),
    ...(resultError === undefined ? [] : [`result error: ${resultError}`]),
  ];
  return `${lines.map(escapeControls).join("\n  ")}\n`;
}

async function listJobs(context: Context, name: string, options: Options): Promise<undefined> {
  const { client, signal, wallMs } = context;
  const { limit = LISTED_JOBS_DEFAULT, long, state } = options;
  const queue = client.queue(name);
  const { items: jobs, more } = await takeItems(limit, (position) =>
    queue.page({ ...position, state, signal }),
  );
  await printResult(context, { items: jobs.map(jobToJson), more }, () => {
    if (jobs.length === 0) {
      return `there are no ${state === "dead" ? "dead letters" : `${state} jobs`}\n`;
    }
    const details = detailsOf(state, jobs, wallMs());
    if (long) return jobs.map((job) => formatInFull(job, details)).join("\n");
    const columns = [ID_COLUMN, ...[...details, ERROR_COLUMN, VALUE_COLUMN].map(shortened)];
    return renderTable(jobs, columns, context);
  });
  if (more) printNote(context, `these are the first ${limit}; --limit lists more`);
}

type JobColumn = Column<JobStatus>;

const ID_COLUMN: JobColumn = { heading: "ID", cell: ({ id }) => id };
const STATE_COLUMN: JobColumn = { heading: "STATE", cell: ({ state }) => state };
const ERROR_COLUMN: JobColumn = { heading: "ERROR", cell: ({ error = "-" }) => error };
const VALUE_COLUMN: JobColumn = { heading: "VALUE", cell: ({ value }) => formatValueCell(value) };

const shortened = (column: JobColumn): JobColumn => ({
  ...column,
  cell: (job) => truncate(column.cell(job), CELL_LENGTH_MAX),
});

/** Returns the columns between the ID and the error. */
function detailsOf(state: State, jobs: readonly JobStatus[], nowMs: number): JobColumn[] {
  const age = (atMs: number | undefined, suffix = ""): string =>
    atMs === undefined ? "-" : formatAge(Math.max(0, nowMs - atMs)) + suffix;
  const due: JobColumn = {
    heading: "DUE",
    cell: ({ dueAtMs = nowMs }) =>
      dueAtMs > nowMs ? `in ${formatAge(dueAtMs - nowMs)}` : age(dueAtMs, " ago"),
  };
  const failed: JobColumn = { heading: "FAILED", cell: (job) => age(job.failedAtMs, " ago") };
  const byState: Record<State, JobColumn[]> = {
    ready: [{ heading: "AGE", cell: ({ readyAtMs }) => age(readyAtMs) }],
    delayed: [due],
    retrying: [due, failed],
    active: [
      { heading: "AGE", cell: ({ startedAtMs }) => age(startedAtMs) },
      { heading: "HOST", cell: formatProcess },
      {
        heading: "PROGRESS",
        cell: ({ progress }) => (progress === undefined ? "-" : formatValueCell(progress)),
      },
    ],
    dead: [failed],
  };
  const priority: JobColumn = {
    heading: "PRIORITY",
    cell: (job) => `${job.priority ?? 0}`,
    isNumber: true,
  };
  return [
    ...(jobs.some((job) => job.priority) ? [priority] : []),
    { heading: "ATTEMPTS", cell: ({ attempts }) => `${attempts}`, isNumber: true },
    ...byState[state],
  ];
}

/** Indents the error, so that its text cannot be mistaken for another job. */
function formatInFull(job: JobStatus, details: readonly JobColumn[]): string {
  const { error, failedAtMs = 0, id } = job;
  const fields = [...details, VALUE_COLUMN].map(
    ({ cell, heading }) => `${heading.toLowerCase()}: ${cell(job)}`,
  );
  const failure =
    error === undefined
      ? []
      : escapeControlsInLines(describeFailure({ ...job, error, failedAtMs })).split("\n");
  return `${[...[id, ...fields].map(escapeControls), ...failure].join("\n  ")}\n`;
}
