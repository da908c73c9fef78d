/** `queue list` and `queue show`, which print the counts and the workers of queues. */
import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { renderMetrics } from "../../../../base/metric-text";
import type { QueueStatus, WorkerStatus } from "../../../../client/index";
import { findQueues } from "../../../../client/overview/find-queues";
import { type QueueSummary, queueMetrics } from "../../../../model/queue/gauges";
import { type Context, printResult, type Run } from "../../context";
import { UsageError } from "../../exit-codes";
import { formatAge, formatProcess } from "../../format";
import { type Column, renderTable } from "../../table";

interface ListOptions {
  readonly prometheus?: true;
}

export function addQueueStatus(queue: CommandUnknownOpts, run: Run): void {
  queue
    .command("list")
    .description("list the queues that have jobs, kept results, workers or a pause")
    .argument("[prefix]", "list only the queues whose names have this prefix")
    // Scripts pass this to get a complete list, which they now get without it.
    .addOption(new Option("--scan").hideHelp())
    .option("--prometheus", "print gauges for Prometheus")
    .action((prefix = "", options) => run((context) => listQueues(context, prefix, options)));
  queue
    .command("show")
    .description("show a queue's counts, its workers and the age of its oldest job")
    .argument("<name>")
    .action((name) => run((context) => show(context, name)));
}

function statusToJson(status: QueueStatus, nowMs: number) {
  const { counts, isPaused, name, waitingSinceMs, workers } = status;
  return {
    name,
    ...counts,
    paused: isPaused,
    oldest_job_age_ms: waitingSinceMs === null ? null : Math.max(0, nowMs - waitingSinceMs),
    workers: workers.map(({ active, host, id, isAlive, pid }) => ({
      id,
      active,
      alive: isAlive,
      host,
      pid,
    })),
  };
}
type QueueRow = ReturnType<typeof statusToJson>;

const QUEUE_COLUMNS: readonly Column<QueueRow>[] = [
  { heading: "QUEUE", cell: ({ name }) => name },
  ...(["ready", "delayed", "active", "dead"] as const).map((state) => ({
    heading: state.toUpperCase(),
    cell: (row: QueueRow) => `${row[state]}`,
    isNumber: true,
  })),
  {
    heading: "WORKERS",
    cell: ({ workers }) => `${workers.filter(({ alive }) => alive).length}`,
    isNumber: true,
  },
  {
    heading: "OLDEST",
    cell: ({ oldest_job_age_ms: ageMs }) => (ageMs === null ? "-" : formatAge(ageMs)),
    isNumber: true,
  },
];
const PAUSED_COLUMN: Column<QueueRow> = {
  heading: "PAUSED",
  cell: ({ paused }) => (paused ? "yes" : "no"),
};

const WORKER_COLUMNS: readonly Column<WorkerStatus>[] = [
  { heading: "WORKER", cell: ({ id }) => id },
  { heading: "ACTIVE", cell: ({ active }) => `${active}`, isNumber: true },
  { heading: "STATE", cell: ({ isAlive }) => (isAlive ? "running" : "lost") },
  { heading: "HOST", cell: formatProcess },
];

function renderQueues(rows: readonly QueueRow[], context: Context): string {
  if (rows.length === 0) return "no queue with jobs, kept results or workers was found\n";
  const hasPause = rows.some(({ paused }) => paused);
  return renderTable(rows, [...QUEUE_COLUMNS, ...(hasPause ? [PAUSED_COLUMN] : [])], context);
}

const summarize = (status: QueueStatus): QueueSummary => ({
  ...status,
  liveWorkers: status.workers.filter(({ isAlive }) => isAlive).length,
  orphaned: status.workers.reduce((sum, { active, isAlive }) => sum + (isAlive ? 0 : active), 0),
});

export async function listQueues(
  context: Context,
  prefix: string,
  { prometheus }: ListOptions,
): Promise<undefined> {
  const { client, isJson, signal, wallMs } = context;
  if (prometheus && isJson) throw new UsageError("pass either --prometheus or --json, not both");
  const { items: statuses } = await findQueues(client, { prefix, signal });
  const items = statuses.map((status) => statusToJson(status, wallMs()));
  return printResult(context, { items, complete: true }, () =>
    prometheus
      ? renderMetrics(queueMetrics({ queues: statuses.map(summarize), wallMs: wallMs() }))
      : renderQueues(items, context),
  );
}

async function show(context: Context, name: string): Promise<undefined> {
  const status = await context.client.queue(name).status({ signal: context.signal });
  const row = statusToJson(status, context.wallMs());
  const workers =
    status.workers.length === 0
      ? "no worker is running\n"
      : renderTable(status.workers, WORKER_COLUMNS, context);
  return printResult(context, row, () => `${renderQueues([row], context)}\n${workers}`);
}
