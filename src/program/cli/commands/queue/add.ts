/** `queue add`. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import {
  type AddOptions,
  BalsaError,
  isClientError,
  JsonText,
  type NewValue,
} from "../../../../client/index";
import { RequestError } from "../../../../model/errors";
import { PRIORITY_MAX } from "../../../../model/queue/positions";
import { parseStrictJson } from "../../../../model/strict-json";
import { integerFrom, readDuration, readWait } from "../../arguments";
import { type Context, printNote, printResult, type Run } from "../../context";
import { withExamples } from "../../examples";
import { UsageError } from "../../exit-codes";
import { asPossibleRepeat } from "../../failure";
import { escapeControls } from "../../format";
import { idempotencyKey, readValueArgument, valueKind } from "../keys";

export function addAdd(queue: CommandUnknownOpts, run: Run): void {
  const command = queue
    .command("add")
    .description("add a job and print its ID")
    .argument("<name>")
    .argument("<value>", "the value, or - to read it from standard input")
    .addOption(valueKind())
    .option("--id <id>", "add nothing if the queue has a job with this ID (default: random)")
    .option("--once", "with --id: also refuse the ID for 24 hours, or while its result is kept")
    .option("--once-for <duration>", "with --id: also refuse the ID for this time", readDuration)
    .option("--delay <duration>", "do not start the job before this time has passed", readWait)
    .option(
      "--priority <number>",
      `0 runs first, and ${PRIORITY_MAX} last (default: 0)`,
      integerFrom(0, PRIORITY_MAX),
    )
    .addOption(idempotencyKey())
    .action((name, text, { as, delay: delayMs, onceFor: onceMs, ...options }) => {
      if ((options.once || onceMs !== undefined) && options.id === undefined) {
        throw new UsageError(`${options.once ? "--once" : "--once-for"} needs --id`);
      }
      return run(async (context) => {
        const value = await readValueArgument(text, as, context.terminal.readInput);
        return add(context, name, value, { ...options, delayMs, onceMs });
      });
    });
  withExamples(command, [
    'balsa queue add mail \'{"to":"ann"}\' --as json',
    "balsa queue add reminders ann --id remind-ann --delay 1h",
    "balsa queue add thumbnails - --as bytes --priority 5 < logo.png",
  ]);
}

async function add(context: Context, name: string, value: NewValue, options: AddOptions) {
  if (value instanceof JsonText) assertStorable(value);
  const { client, signal } = context;
  const queue = client.queue<NewValue>(name);
  const result = await queue.add(value, { ...options, signal }).catch((thrown: unknown) => {
    const error = options.id === undefined ? thrown : asPossibleRepeat(thrown);
    if (error === thrown || options.idempotencyKey || !isClientError(error)) throw error;
    // Only an earlier command may have added the job, and this command's key does not cover that.
    const { idempotencyKey: _, ...facts } = error.facts;
    const detail = `${facts.detail}; to retry, repeat the command with --id ${options.id}`;
    throw new BalsaError(error.code, { ...facts, detail });
  });
  const { id } = result;
  const earlier = options.once || options.onceMs ? ", or has had it" : "";
  if (!result.added)
    printNote(context, `nothing was added: ${name} already has the job ${id}${earlier}`);
  return printResult(context, result, () => `${escapeControls(id)}\n`);
}

/** The node would report a position in the job's transaction instead of one in the value. */
function assertStorable({ text }: JsonText): void {
  try {
    parseStrictJson(text, 0, 0, "whole");
  } catch (error) {
    throw error instanceof RequestError ? new UsageError(error.message) : error;
  }
}
