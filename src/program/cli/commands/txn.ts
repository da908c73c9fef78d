/** The `txn` command. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { escapeControls } from "../../../base/control-characters";
import type { TxnAnswer } from "../../../client/index";
import { printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { REQUEST_INPUT_LIMIT, readInput } from "../input";
import { readJson, toJson } from "../values";
import { idempotencyKey } from "./keys";

export function addTxn(program: CommandUnknownOpts, run: Run): void {
  const txn = program
    .command("txn")
    .description("run an atomic transaction on several keys")
    .argument("[file]", "JSON file with if, then and else, or - for standard input", "-")
    .addOption(idempotencyKey())
    .action((file, options) =>
      run(async (context) => {
        const { client, signal } = context;
        const bytes = await readInput(context, file, REQUEST_INPUT_LIMIT);
        const result = await client.txn(readJson(bytes, "the transaction"), { ...options, signal });
        return printResult(context, result, () => formatTxnResult(result));
      }),
    );
  withExamples(txn, [
    "balsa txn transfer.json",
    `echo '{"if":[{"key":"a","exists":false}],"then":[{"set":"a","value":1}]}' | balsa txn`,
  ]);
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
