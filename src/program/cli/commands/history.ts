/** The `txn`, `history` and `compact` commands. */
import { readFile } from "node:fs/promises";
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { escapeControls } from "../../../base/control-characters";
import type { HistoryPage, KeyChange, TxnAnswer } from "../../../client/index";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { UsageError } from "../exit-codes";
import { type Column, renderTable } from "../table";
import { formatValueCell, readJson, toJson } from "../values";
import { idempotencyKey } from "./keys";

export function addHistoryCommands(program: CommandUnknownOpts, run: Run): void {
  addTxn(program, run);
  addHistory(program, run);
  addCompact(program, run);
}

function addTxn(program: CommandUnknownOpts, run: Run): void {
  const txn = program
    .command("txn")
    .description("run an atomic transaction on several keys")
    .argument("[file]", "JSON file with if, then and else, or - for standard input", "-")
    .addOption(idempotencyKey())
    .action((file, options) =>
      run(async (context) => {
        const { client, signal, terminal } = context;
        const bytes = file === "-" ? await terminal.readInput() : await readInputFile(file);
        const result = await client.txn(readJson(bytes, "the transaction"), { ...options, signal });
        return printResult(context, result, () => formatTxnResult(result));
      }),
    );
  withExamples(txn, [
    "balsa txn transfer.json",
    `echo '{"if":[{"key":"a","exists":false}],"then":[{"set":"a","value":1}]}' | balsa txn`,
  ]);
}

async function readInputFile(file: string): Promise<Uint8Array> {
  try {
    return await readFile(file);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new UsageError(`${file} cannot be read: ${reason}`);
  }
}

function formatTxnResult({ results, revision, succeeded }: TxnAnswer): string {
  const decided = succeeded
    ? 'ran the "then" branch'
    : 'ran the "else" branch, because a condition failed';
  const lines = results?.map(toJson).map(escapeControls) ?? [
    "the results are too large, or no longer kept",
  ];
  return [`${decided}; revision ${revision}`, ...lines, ""].join("\n");
}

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

function addHistory(program: CommandUnknownOpts, run: Run): void {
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

function addCompact(program: CommandUnknownOpts, run: Run): void {
  const compact = program
    .command("compact")
    .description("delete history older than a revision")
    .argument("<revision>", "the oldest revision to keep", readPositive)
    .action((revision) =>
      run(async (context) => {
        const { client, signal } = context;
        const result = await client.compact(revision, { signal });
        return printResult(
          context,
          result,
          () => `compacted history before revision ${revision}\n`,
        );
      }),
    );
  withExamples(compact, ["balsa compact 900"]);
}
