/** The `transfer`, `snapshot` and `backup` commands. */
import { randomUUID } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { type FileHandle, open as openFile, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { escapeControls } from "../../base/control-characters";
import type { Backup } from "../../client/index";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { UsageError } from "../exit-codes";
import { formatSize } from "../format";

export function addClusterCommands(program: CommandUnknownOpts, run: Run): void {
  const transfer = program
    .command("transfer")
    .description("transfer leadership to another voter")
    .argument("[node]", "id of the new leader (default: the most up-to-date voter)", readPositive)
    .action((node) =>
      run(async (context) => {
        const { client, signal } = context;
        const result = await client.transferLeadership(node ?? null, { signal });
        return printResult(context, result, () => `node ${result.leader_id} leads\n`);
      }),
    );
  withExamples(transfer, ["balsa transfer", "balsa transfer 3"]);

  const snapshot = program
    .command("snapshot")
    .description("take a snapshot on the first node that responds")
    .action(() =>
      run(async (context) => {
        const { client, signal } = context;
        const result = await client.snapshot({ signal });
        const { bytes, index, node, term } = result;
        return printResult(
          context,
          result,
          () =>
            `node ${node} has a snapshot of ${formatSize(bytes)} ` +
            `at entry ${index} of term ${term}\n`,
        );
      }),
    );
  withExamples(snapshot, ["balsa snapshot", "balsa snapshot --endpoints 127.0.0.1:8082"]);
}

export function addBackup(program: CommandUnknownOpts, run: Run): void {
  const backup = program
    .command("backup")
    .description("write a consistent backup of all keys to a file")
    .argument("<file>", "the new file, or - for standard output")
    .option("--force", "overwrite an existing file")
    .action((file, { force }) =>
      run(async (context) => {
        if (file === "-") return stream(context);
        assertReplaceable(file, force === true);
        return save(context, file);
      }),
    );
  withExamples(backup, ["balsa backup balsa.backup", "balsa backup - | gzip > balsa.backup.gz"]);
}

/** `--timeout` limits the whole download. Without it, a backup may take as long as it needs. */
const open = ({ client, signal, timeoutMs }: Context): Promise<Backup> =>
  client.backup({ signal, ...(timeoutMs !== undefined && { timeoutMs }) });

async function stream(context: Context): Promise<undefined> {
  const { terminal } = context;
  if (terminal.isInteractive) {
    throw new UsageError("a backup is binary: specify a file, or redirect standard output");
  }
  const { stream } = await open(context);
  for await (const chunk of stream) await terminal.write(chunk);
}

/** Never replaces a device or pipe, which would turn `/dev/null` into a regular file. */
function assertReplaceable(file: string, isForced: boolean): void {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found === undefined) {
    const folder = dirname(file);
    if (!existsSync(folder))
      throw new UsageError(`the folder ${folder} does not exist: create it first`);
    return;
  }
  if (!found.isFile()) {
    throw new UsageError(
      `${file} is not a regular file: specify one, or write to standard output with -`,
    );
  }
  if (isForced) return;
  throw new UsageError(`${file} exists: choose another file, or replace it with --force`);
}

/**
 * Writes to a temporary file and renames it after fsync, so that an incomplete backup never
 * replaces a good one. A backup contains all keys and values, so only its owner may read it,
 * regardless of the permissions of the file that it replaces.
 */
async function save(context: Context, file: string): Promise<undefined> {
  context.trapStopSignals();
  const backup = await open(context);
  // The name is unique, because another backup to the same file may be running.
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
  const result = { file, bytes, revision };
  return printResult(
    context,
    result,
    () => `${escapeControls(file)}: ${formatSize(bytes)} at revision ${revision}\n`,
  );
}

async function copy({ stream }: Backup, handle: FileHandle): Promise<number> {
  let bytes = 0;
  for await (const chunk of stream) {
    await handle.writeFile(chunk);
    bytes += chunk.byteLength;
  }
  return bytes;
}
