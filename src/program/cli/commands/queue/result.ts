/** `queue result`, which waits for the end of a job. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import type { StoredValue } from "../../../../client/index";
import { readDuration } from "../../arguments";
import { type Context, printNote, printResult, type Run } from "../../context";
import { withExamples } from "../../examples";
import { EXIT } from "../../exit-codes";
import { printableValue, rawValue } from "../../values";
import { jobToJson } from "./json";

export function addResult(queue: CommandUnknownOpts, run: Run): void {
  const command = queue
    .command("result")
    .description(
      "wait for a job, and print the result that its worker keeps; exit with 1 if it is dead",
    )
    .argument("<name>")
    .argument("<id>")
    .option("--wait <duration>", "give up after this time (default: no limit)", readDuration)
    .action((name, id, { wait }) => run((context) => printJobResult(context, name, id, wait)));
  withExamples(command, ['balsa queue result reports "$(balsa queue add reports may)" --wait 5m']);
}

async function printJobResult(
  context: Context,
  name: string,
  id: string,
  timeoutMs: number | undefined,
): Promise<number> {
  const { client, isJson, signal, terminal } = context;
  const end = await client.queue(name).result(id, { signal, timeoutMs });
  if (isJson) await printResult(context, end && jobToJson(end), () => "");
  if (end === null) return reportMissingJob(context, name, id);
  if (end.state === "dead") {
    printNote(context, `the job ${id} is dead after attempt ${end.attempts}: ${end.error}`);
    return EXIT.failed;
  }
  if (end.resultError !== undefined) {
    printNote(
      context,
      `the job ${id} is completed, but its result was not stored: ${end.resultError}`,
    );
    return EXIT.failed;
  }
  if (!isJson && end.result !== undefined) {
    await terminal.write(formatResult(context, end.result), "last");
  }
  return EXIT.ok;
}

/** Returns the exit code. */
export function reportMissingJob(context: Context, name: string, id: string): number {
  const causes = "it never existed, was canceled, or was completed and is not kept (see keepMs)";
  printNote(context, `${name} has no job with the ID ${id}: ${causes}`);
  return EXIT.notFound;
}

/** Redirected output is exactly the result, as for `get`. */
const formatResult = ({ terminal }: Context, result: StoredValue): string | Uint8Array =>
  terminal.isInteractive ? `${printableValue(result)}\n` : rawValue(result);
