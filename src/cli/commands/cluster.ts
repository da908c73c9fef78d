/** transfer, snapshot, backup: what an operator has the cluster do. */
import { randomUUID } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { type FileHandle, open as openFile, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { escapeControls } from "../../base/control-characters";
import type { Backup } from "../../client/index";
import { readPositive } from "../arguments";
import { type Context, type Run, say } from "../context";
import { withExamples } from "../examples";
import { UsageError } from "../exit-codes";
import { sized } from "../wording";

/** Adds them to `program`. */
export function addClusterCommands(program: CommandUnknownOpts, run: Run): void {
  const transfer = program
    .command("transfer")
    .description("transfer leadership to another voter")
    .argument("[node]", "its id (default: the voter that is furthest ahead)", readPositive)
    .action((node) =>
      run(async (context) => {
        const { client, signal } = context;
        const answer = await client.transferLeadership(node ?? null, { signal });
        return say(context, answer, () => `node ${answer.leader_id} leads\n`);
      }),
    );
  withExamples(transfer, ["balsa transfer", "balsa transfer 3"]);

  const snapshot = program
    .command("snapshot")
    .description("take a snapshot now, on the first node that answers")
    .action(() =>
      run(async (context) => {
        const { client, signal } = context;
        const answer = await client.snapshot({ signal });
        const { bytes, index, node, term } = answer;
        return say(
          context,
          answer,
          () =>
            `node ${node} has a snapshot of ${sized(bytes)} at entry ${index} of term ${term}\n`,
        );
      }),
    );
  withExamples(snapshot, ["balsa snapshot", "balsa snapshot --endpoints 127.0.0.1:8082"]);
}

/** Adds it to `program`. */
export function addBackup(program: CommandUnknownOpts, run: Run): void {
  const backup = program
    .command("backup")
    .description("write a consistent backup of all keys to a file")
    .argument("<file>", "the new file, or - for standard output")
    .option("--force", "replace a file that exists")
    .action((file, { force }) =>
      run(async (context) => {
        if (file === "-") return stream(context);
        assertReplaceable(file, force === true);
        return save(context, file);
      }),
    );
  withExamples(backup, ["balsa backup balsa.backup", "balsa backup - | gzip > balsa.backup.gz"]);
}

/** With `--timeout` all of it has so long; without, a large backup takes as long as it needs. */
const open = ({ client, signal, timeoutMs }: Context): Promise<Backup> =>
  client.backup({ signal, ...(timeoutMs !== undefined && { timeoutMs }) });

async function stream(context: Context): Promise<undefined> {
  const { terminal } = context;
  if (terminal.isInteractive) {
    throw new UsageError("a backup is binary: name a file, or redirect standard output");
  }
  const { stream } = await open(context);
  for await (const piece of stream) await terminal.write(piece);
}

/** Never replaces a device or pipe: `/dev/null` would become a plain file for everybody. */
function assertReplaceable(file: string, isForced: boolean): void {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found === undefined) {
    const folder = dirname(file);
    if (!existsSync(folder)) throw new UsageError(`there is no folder ${folder}: make it first`);
    return;
  }
  if (!found.isFile()) {
    throw new UsageError(
      `${file} is no regular file: name one, or write to standard output with -`,
    );
  }
  if (isForced) return;
  throw new UsageError(`${file} exists: name another file, or replace it with --force`);
}

/**
 * Under another name until it is whole and on disk, so that only a whole backup replaces another:
 * the client's stream ends with an error where anything is missing. A backup holds all keys and
 * values, so only its owner may read it, even if others could read the file that it replaces.
 */
async function save(context: Context, file: string): Promise<undefined> {
  context.holdUntilStopped();
  const backup = await open(context);
  // Under a name of its own, because another backup to the same file may be under way.
  const partial = `${file}.${randomUUID()}.partial`;
  const handle = await openFile(partial, "wx", 0o600);
  let bytes: number;
  try {
    bytes = await copy(backup, handle);
    await handle.sync();
    await handle.close();
    await rename(partial, file);
  } catch (error) {
    await handle.close();
    await rm(partial, { force: true });
    throw error;
  }
  const { revision } = backup;
  const answer = { file, bytes, revision };
  return say(
    context,
    answer,
    () => `${escapeControls(file)}: ${sized(bytes)} at revision ${revision}\n`,
  );
}

async function copy({ stream }: Backup, handle: FileHandle): Promise<number> {
  let bytes = 0;
  for await (const piece of stream) {
    await handle.writeFile(piece);
    bytes += piece.byteLength;
  }
  return bytes;
}
