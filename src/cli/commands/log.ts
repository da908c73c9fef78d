/** The `log` command, which prints committed entries of the Raft log. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import type { LogItem, LogPage } from "../../client/index";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { type Column, renderTable } from "../table";
import { formatValueCell } from "../values";

const ENTRIES_DEFAULT = 20;

export function addLog(program: CommandUnknownOpts, run: Run): void {
  const log = program
    .command("log")
    .description("show a node's committed log entries (default: the most recent)")
    .option("--from <index>", "the index of the first entry", readPositive)
    .option(
      "--limit <count>",
      `at most this many, up to 1000 (default: ${ENTRIES_DEFAULT})`,
      readPositive,
    )
    .action(({ from, limit }) =>
      run(async (context) => {
        const page = await readLogPage(context, from ?? null, limit ?? ENTRIES_DEFAULT);
        return printResult(context, page, () => renderTable(page.items, COLUMNS, context));
      }),
    );
  withExamples(log, [
    "balsa log",
    "balsa log --from 1 --limit 100",
    "balsa log --json | jq .items",
  ]);
}

/** Without `from`, reads the first entry to find the log's bounds, and then the last page. */
async function readLogPage(
  { client, signal }: Context,
  from: number | null,
  limit: number,
): Promise<LogPage> {
  if (from !== null) return client.log({ from, limit, signal });
  const { commit_index, items } = await client.log({ limit: 1, signal });
  const first = items[0]?.index ?? commit_index + 1;
  return client.log({ from: Math.max(first, commit_index - limit + 1), limit, signal });
}

/** Labels for entries that had no effect. */
const NO_EFFECT: Readonly<Record<NonNullable<LogItem["reason"]>, string>> = {
  precondition_failed: "condition failed",
  key_not_found: "no such key",
  repeated: "repeated request",
  no_change: "changed nothing",
  refused: "refused",
  idempotency_mismatch: "idempotency key used before",
};

function formatCommand({ command, reason, took_effect }: LogItem): string {
  if (took_effect === null) return `${command} (effect unknown)`;
  return reason === null ? command : `${command} (${NO_EFFECT[reason]})`;
}

const COLUMNS: readonly Column<LogItem>[] = [
  { heading: "INDEX", cell: ({ index }) => `${index}`, isNumber: true },
  { heading: "TERM", cell: ({ term }) => `${term}`, isNumber: true },
  { heading: "COMMAND", cell: formatCommand },
  {
    heading: "VALUE",
    cell: ({ command, value }) => (command.startsWith("SET ") ? formatValueCell(value) : ""),
  },
];
