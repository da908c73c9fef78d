/** The `history` command. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import type { HistoryPage, KeyChange } from "../../../client/index";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { type Column, renderTable } from "../table";
import { formatValueCell } from "../values";

const COLUMNS: readonly Column<KeyChange>[] = [
  { heading: "REVISION", cell: ({ mod_revision }) => `${mod_revision}`, isNumber: true },
  { heading: "TIME", cell: ({ time }) => time ?? "-" },
  {
    heading: "VERSION",
    cell: (change) => (change.type === "set" ? `${change.version}` : "-"),
    isNumber: true,
  },
  {
    heading: "VALUE",
    cell: (change) => (change.type === "set" ? formatValueCell(change.value) : "(deleted)"),
  },
];

export function addHistory(program: CommandUnknownOpts, run: Run): void {
  const history = program
    .command("history")
    .description("show the retained history of a key, newest first")
    .argument("<key>")
    .option("--before <revision>", "only changes before this revision", readPositive)
    .option("--limit <count>", "at most this many, up to 1000 (default: 100)", readPositive)
    .action((key, { before, limit }) =>
      run(async (context) => {
        const { client, signal } = context;
        const options = {
          ...(before !== undefined && { before }),
          ...(limit !== undefined && { limit }),
          signal,
        };
        const page = await client.history(key, options);
        return printResult(context, page, () => formatHistory(context, page));
      }),
    );
  withExamples(history, ["balsa history name", "balsa get name --revision 7"]);
}

function formatHistory(context: Context, { items, next_before: before }: HistoryPage): string {
  if (items.length === 0) return "no history is retained\n";
  const rest = before === null ? "" : `--before ${before} shows older ones\n`;
  return renderTable(items, COLUMNS, context) + rest;
}
