/** get, set, delete: one key. */
import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { isClientError, JsonText, type KeyValue, type NewValue } from "../../client/index";
import { readExitCode, readPositive, readRevision } from "../arguments";
import { type Context, type Run, say } from "../context";
import { withExamples } from "../examples";
import { EXIT, type ExitCode, UsageError } from "../exit-codes";
import { tellFailure } from "../failure";
import { keyOrPrefix, prefixOption } from "../prefix-option";
import {
  printableValue,
  rawValue,
  readValue,
  toJson,
  VALUE_KINDS,
  type ValueKind,
} from "../values";
import { listKeys } from "./list";

/** Adds them to `program`. */
export function addKeyCommands(program: CommandUnknownOpts, run: Run): void {
  addGet(program, run);
  addSet(program, run);
  addDelete(program, run);
}

function addGet(program: CommandUnknownOpts, run: Run): void {
  const get = program
    .command("get")
    .description("print a key's value; into a pipe or file, exactly as it was stored")
    .argument("[key]")
    .addOption(prefixOption("list the keys with this prefix, as list does"))
    .option("--keys-only", "with --prefix: print keys without values")
    .option("--limit <count>", "with --prefix: at most this many keys", readPositive)
    .option("--stale", "read one node's copy without asking the leader; its age goes to stderr")
    .option("--revision <revision>", "the value at this revision", readPositive)
    .action((arg, { prefix, ...options }) =>
      run(async (context) => {
        const { isPrefix, text: key } = keyOrPrefix(arg, prefix);
        if (isPrefix) return listKeys(context, key, options);
        const { keysOnly, limit, revision, stale } = options;
        if (keysOnly || limit) throw new UsageError("--keys-only and --limit need --prefix");
        const { client, signal, terminal } = context;
        const asked = { signal, ...(revision !== undefined && { revision }) };
        if (stale !== true) return tellFound(context, key, await client.get(key, asked));
        const { item, staleness_ms } = await client.getStale(key, asked);
        terminal.tell(
          staleness_ms === "unknown" ? "of unknown age" : `at most ${staleness_ms} ms old`,
        );
        return tellFound(context, key, item);
      }),
    );
  withExamples(get, ["balsa get name", "balsa get img/logo > logo.png", "balsa get name --json"]);
}

async function tellFound(context: Context, key: string, found: KeyValue | null) {
  const { isJson, terminal } = context;
  if (found === null) return tellAbsent(context, key);
  if (isJson) await terminal.write(`${toJson(found)}\n`);
  // A prompt belongs on a line of its own; a file gets the value and nothing else.
  else if (terminal.isInteractive) await terminal.write(`${printableValue(found.value)}\n`);
  else await terminal.write(rawValue(found.value));
  return EXIT.ok;
}

function tellAbsent({ isJson, terminal }: Context, key: string): ExitCode {
  const detail = `there is no key ${JSON.stringify(key)}`;
  const code = "key_not_found";
  terminal.tell(isJson ? JSON.stringify({ code, detail }) : `balsa: ${detail}`);
  return EXIT.notFound;
}

const ifRevision = () =>
  new Option(
    "--if-revision <revision>",
    "only if it still has this revision; 0: only if absent",
  ).argParser(readRevision);
export const idempotencyKey = () =>
  new Option(
    "--idempotency-key <key>",
    "the key of an earlier attempt: repeats that write, at most once",
  );

const conflictCode = () =>
  new Option(
    "--conflict-code <code>",
    "the exit code if the revision is another one (default: 1)",
  ).argParser(readExitCode);

/** Sends a write; where its condition does not hold, the command ends with the code `conflict`. */
async function written<Answer>(
  { isJson, terminal }: Context,
  write: Promise<Answer>,
  conflict: number | undefined,
): Promise<Answer | number> {
  try {
    return await write;
  } catch (error) {
    if (conflict === undefined || !isClientError(error, "precondition_failed")) throw error;
    tellFailure(error, isJson, terminal);
    return conflict;
  }
}

/** What a write is told besides its key. */
const conditions = (options: { ifRevision?: number; idempotencyKey?: string; lease?: string }) => ({
  ...(options.lease !== undefined && { lease: options.lease }),
  ...(options.ifRevision !== undefined && { ifRevision: options.ifRevision }),
  ...(options.idempotencyKey !== undefined && { idempotencyKey: options.idempotencyKey }),
});

function addSet(program: CommandUnknownOpts, run: Run): void {
  const set = program
    .command("set")
    .description("set a key")
    .argument("<key>")
    .argument("<value>", "the value, or - to read it from standard input")
    .addOption(new Option("--as <kind>", "what the value is").choices(VALUE_KINDS).default("text"))
    .option("--lease <lease>", "the key ends with this lease")
    .addOption(ifRevision())
    .addOption(idempotencyKey())
    .addOption(conflictCode())
    .action((key, value, { as, conflictCode: conflict, ...options }) =>
      run(async (context) => {
        const { client, signal, terminal } = context;
        const stored = await valueGiven(value, as, terminal.readInput);
        const write = client.set(key, stored, { ...conditions(options), signal });
        const answer = await written(context, write, conflict);
        if (typeof answer === "number") return answer;
        return say(context, answer, () => `set at revision ${answer.revision}\n`);
      }),
    );
  withExamples(set, [
    "balsa set name balsa",
    "balsa set limits '{\"users\":20}' --as json",
    "balsa set img/logo - --as bytes < logo.png",
    "balsa set lock mine --if-revision 0 --conflict-code 5",
  ]);
}

async function valueGiven(
  value: string,
  kind: string,
  readInput: () => Promise<Uint8Array<ArrayBuffer>>,
): Promise<NewValue> {
  const bytes = value === "-" ? await readInput() : new TextEncoder().encode(value);
  return readValue(bytes, kind as ValueKind);
}

function addDelete(program: CommandUnknownOpts, run: Run): void {
  const command = program
    .command("delete")
    .description("delete a key, or all keys with a prefix")
    .argument("[key]")
    .addOption(prefixOption("delete all keys with this prefix").conflicts("ifRevision"))
    .addOption(ifRevision())
    .addOption(idempotencyKey())
    .addOption(conflictCode())
    .action((arg, { conflictCode: conflict, prefix, ...options }) =>
      run(async (context) => {
        const { isPrefix, text: key } = keyOrPrefix(arg, prefix);
        if (isPrefix) return deletePrefix(context, key, options.idempotencyKey);
        const { client, isJson, signal } = context;
        const write = client.delete(key, { ...conditions(options), signal });
        const answer = await written(context, write, conflict);
        if (typeof answer === "number") return answer;
        const { deleted, revision } = answer;
        if (!deleted && !isJson) return tellAbsent(context, key);
        await say(context, answer, () => `deleted at revision ${revision}\n`);
        return deleted ? EXIT.ok : EXIT.notFound;
      }),
    );
  withExamples(command, [
    "balsa delete name",
    "balsa delete name --if-revision 7",
    "balsa delete --prefix jobs/",
  ]);
}

async function deletePrefix(context: Context, prefix: string, idempotencyKey: string | undefined) {
  // An unset shell variable must not delete everything.
  if (prefix === "") throw new UsageError("the prefix is empty, which would delete every key");
  const { client, signal } = context;
  const txn = new JsonText(`{"then":[{"delete_prefix":${JSON.stringify(prefix)}}]}`);
  const answer = await client.txn(txn, { idempotencyKey, signal });
  const count = answer.results?.[0]?.deleted;
  const keys = count === 1 ? "1 key" : `${count ?? "the"} keys`;
  return say(context, answer, () => `deleted ${keys} at revision ${answer.revision}\n`);
}
