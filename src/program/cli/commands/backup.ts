/** The `backup`, `backup list` and `backup verify` commands. */

import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { escapeControls } from "../../../base/control-characters";
import { formatBytes } from "../../../base/wording";
import { type Backup, isClientError } from "../../../client/index";
import { createLoadingCheck } from "../../../platform/memory";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { UsageError } from "../exit-codes";
import { assertReplaceable, writeAtomically } from "../output-file";
import { createProgress } from "../progress";
import { type Column, renderTable } from "../table";

/** Reports how many bytes are done, and the total if it is known. It may throw to abort. */
export type OnProgress = (
  step: "downloaded" | "unpacked" | "verified",
  bytes: number,
  total: number | null,
) => void;

/** Limits the wait for an S3 service. */
interface Waiting {
  readonly signal: AbortSignal;
  /** The longest time without progress. */
  readonly stallMs: number | undefined;
}

/** What a restorable backup contains. */
export interface VerifiedBackup {
  /** Differs from the requested path if that is a location with several backups. */
  readonly file: string;
  readonly bytes: number;
  /** Null for a snapshot in etcd's format. */
  readonly clusterId: string | null;
  readonly revision: number;
  readonly keys: number;
  readonly hasAuthentication: boolean;
  /** What a move from or to etcd would change or leave out. */
  readonly warnings: readonly string[];
}

/** Restores a file or an `s3://` URL in memory. Throws if that fails. */
export type VerifyBackup = (
  path: string,
  onProgress: OnProgress,
  waiting: Waiting,
) => Promise<VerifiedBackup>;

/** Lists the scheduled backups in a directory or under an `s3://` URL, newest first. */
export type ListBackups = (location: string, waiting: Waiting) => Promise<readonly BackupEntry[]>;

interface BackupEntry {
  readonly path: string;
  readonly cluster: string;
  readonly revision: number;
  readonly wallMs: number;
}

interface Wanted {
  readonly revision: number | undefined;
  readonly consistency: "stale" | undefined;
}

const LOCATION = "<directory or s3:// URL>";

/** File names that were probably meant as commands, each with the right command. */
const VERB_HINTS: readonly (readonly [verbs: RegExp, hint: string])[] = [
  [/^(list|ls|show)$/i, `to list backups, run balsa backup list ${LOCATION}`],
  [
    /^(verify|check|validate|test|status|info|inspect)$/i,
    `to verify backups, run balsa backup verify ${LOCATION}`,
  ],
  [/^(restore|recover|load|import)$/i, "to restore a backup, run balsa restore <backup>"],
  [
    /^(create|save|take|make|new|now|run|start|export|dump)$/i,
    "to write a backup, run balsa backup <file>",
  ],
  [/^(delete|del|remove|rm|prune)$/i, "to delete a backup, remove its file"],
  [/^schedule$/i, `to schedule backups, run balsa serve --backup-to ${LOCATION}`],
  [/^help$/i, "for help, run balsa backup --help"],
];

/** `list` and `verify` are not subcommands, because alone they name a file to write. */
export function addBackup(
  program: CommandUnknownOpts,
  run: Run,
  stored: { readonly listBackups: ListBackups; readonly verifyBackup: VerifyBackup },
): void {
  const backup = program
    .command("backup")
    .description("write a consistent backup of all keys to a file, or list or verify backups")
    .usage("[options] <file> | list <location> | verify <backup>")
    .argument("<file>", "the new file, or - for standard output")
    .argument(
      "[backup]",
      "a file, a directory or an s3:// URL; 'list' shows its scheduled backups, newest first, " +
        "and 'verify' restores it in memory and exits with 1 if that fails",
    )
    .option("--force", "overwrite an existing file")
    .option("--revision <revision>", "back up the keys as they were at this revision", readPositive)
    .option("--stale", "save one node's state without a quorum; it may lack the latest writes")
    .action((file, path, { force, revision, stale }) =>
      run(async (context) => {
        const isAction = file === "list" || file === "verify";
        const hint = VERB_HINTS.find(([verbs]) => verbs.test(file))?.[1];
        if (path !== undefined) {
          if (!isAction) throw new UsageError(`specify only one file${hint ? `; ${hint}` : ""}`);
          if (force || revision) throw new UsageError(`${file} takes no --force and no --revision`);
          if (stale) throw new UsageError(`${file} takes no --stale`);
          if (file === "list") return list(context, path, stored.listBackups);
          return verify(context, path, stored.verifyBackup);
        }
        if (hint !== undefined) {
          context.terminal.printError(`warning: "${file}" is taken as the file to write; ${hint}`);
        }
        const wanted = { revision, consistency: stale && ("stale" as const) };
        if (file === "-") return stream(context, wanted);
        if (file.startsWith("s3://")) {
          throw new UsageError("this command writes a local file; serve --backup-to uploads to S3");
        }
        assertReplaceable(file, force === true);
        return save(context, file, wanted);
      }),
    );
  withExamples(backup, [
    "balsa backup balsa.backup",
    "balsa backup - | gzip > balsa.backup.gz",
    "balsa backup before.backup --revision 41",
    "balsa backup list s3://my-bucket/balsa",
    "balsa backup verify balsa.backup",
  ]);
}

/** With S3, `--timeout` limits the time without progress, because a backup can have any size. */
const waitingOf = ({ signal, timeoutMs }: Context): Waiting => ({ signal, stallMs: timeoutMs });

async function list(context: Context, location: string, listBackups: ListBackups) {
  const listed = await listBackups(location, waitingOf(context));
  const backups = listed.map(({ cluster, path, revision, wallMs }) => ({
    file: path,
    cluster,
    time: new Date(wallMs).toISOString().replace(".000", ""),
    revision,
  }));
  if (backups.length === 0) throw new Error(`${location} has no scheduled backups`);
  const columns: readonly Column<(typeof backups)[number]>[] = [
    { heading: "TIME", cell: ({ time }) => time },
    { heading: "CLUSTER", cell: ({ cluster }) => cluster },
    { heading: "REVISION", cell: ({ revision }) => String(revision) },
    { heading: "FILE", cell: ({ file }) => file },
  ];
  // A path that is cut at the terminal's edge could not be restored.
  const terminal = { ...context.terminal, isInteractive: false };
  return printResult(context, { backups }, () =>
    renderTable(backups, columns, { paint: context.paint, terminal }),
  );
}

async function verify(context: Context, path: string, verifyBackup: VerifyBackup) {
  const progress = createProgress(context);
  const checkMemory = createLoadingCheck((message) =>
    context.terminal.printError(`warning: ${message}`),
  );
  const onProgress: OnProgress = (step, bytes, total) => {
    context.signal.throwIfAborted();
    checkMemory();
    progress(
      () => `${step} ${formatBytes(bytes)}${total === null ? "" : ` of ${formatBytes(total)}`}`,
    );
  };
  const found = await verifyBackup(path, onProgress, waitingOf(context)).finally(() =>
    context.signal.throwIfAborted(),
  );
  const { bytes, clusterId, file, hasAuthentication, keys, revision, warnings } = found;
  const contents = `${keys} ${keys === 1 ? "key" : "keys"} at revision ${revision}`;
  const inEtcd = clusterId === null ? ` (${revision + 1} in etcd's API)` : "";
  const listed = warnings.map((warning) => `warning: ${escapeControls(warning)}\n`).join("");
  const accounts = hasAuthentication ? ", with authentication on" : "";
  const result = { file, bytes, revision, keys, cluster_id: clusterId };
  const listsWarnings = clusterId === null || warnings.length > 0;
  return printResult(
    context,
    { ...result, authentication: hasAuthentication, ...(listsWarnings && { warnings }) },
    () => `${escapeControls(file)} restores ${contents}${inEtcd}${accounts}\n${listed}`,
  );
}

/** `--timeout` limits the whole download. Without it, a backup may take as long as it needs. */
async function open(context: Context, wanted: Wanted): Promise<Backup> {
  const { client, signal, terminal, timeoutMs } = context;
  const backup = await client.backup({ ...wanted, signal, timeoutMs }).catch((error: unknown) => {
    if (!wanted.consistency && isClientError(error) && error.code === "no_leader") {
      terminal.printError("without a quorum, --stale saves the state of one node");
    }
    throw error;
  });
  const ageMs = backup.staleness_ms;
  if (ageMs !== undefined) {
    const age = ageMs === "unknown" ? "of unknown age" : `at most ${ageMs} ms out of date`;
    terminal.printError(`warning: this backup may be stale; the node's data is ${age}`);
  }
  return backup;
}

async function stream(context: Context, wanted: Wanted): Promise<undefined> {
  const { terminal } = context;
  if (terminal.isInteractive) {
    throw new UsageError("a backup is binary: specify a file, or redirect standard output");
  }
  await copy(context, await open(context, wanted), (chunk) => terminal.write(chunk));
}

async function save(context: Context, file: string, wanted: Wanted): Promise<undefined> {
  context.trapStopSignals();
  const backup = await open(context, wanted);
  const bytes = await writeAtomically(file, (write) => copy(context, backup, write));
  const { revision, staleness_ms } = backup;
  const result = { file, bytes, revision, staleness_ms };
  return printResult(
    context,
    result,
    () => `${escapeControls(file)}: ${formatBytes(bytes)} at revision ${revision}\n`,
  );
}

/** Returns the number of bytes. The total is unknown, because the node compresses as it sends. */
async function copy(
  context: Context,
  { stream }: Backup,
  write: (chunk: Uint8Array) => Promise<void>,
): Promise<number> {
  const progress = createProgress(context);
  let bytes = 0;
  for await (const chunk of stream) {
    await write(chunk);
    bytes += chunk.byteLength;
    progress(() => `downloaded ${formatBytes(bytes)}`);
  }
  return bytes;
}
