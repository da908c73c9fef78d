/** The `rollback` command, which restores keys from history as new writes. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { readPositive, readRevision } from "../arguments";
import type { Context, Run } from "../context";
import { withExamples } from "../examples";
import { EXIT, UsageError } from "../exit-codes";
import { formatKeyCount } from "../format";
import { createProgress } from "../progress";
import type { Difference } from "../rollback/differences";
import { type Plan, planRollback } from "../rollback/plan";
import { report } from "../rollback/report";
import type { Span } from "../rollback/versions";
import { inBatches, writeBatch } from "../rollback/writes";

interface Options {
  readonly prefix?: string;
  readonly all?: true;
  readonly toRevision: number;
  readonly fromRevision?: number;
  readonly yes?: true;
}

interface Outcome {
  readonly differences: readonly Difference[];
  /** The revision of the last write, or null if nothing was written. */
  readonly revision: number | null;
}

export function addRollback(program: CommandUnknownOpts, run: Run): void {
  const rollback = program
    .command("rollback")
    .description("return keys to their values at an earlier revision; without --yes, a preview")
    .option("--prefix <prefix>", "roll back the keys with this prefix, which must not be empty")
    .option("--all", "roll back all keys")
    .requiredOption("--to-revision <revision>", "the revision to return to", readPositive)
    .option(
      "--from-revision <revision>",
      "undo only the writes up to this revision (required with --yes)",
      readRevision,
    )
    .option("--yes", "write the changes")
    .action((options) =>
      run((context) => rollBack(context, options), { writesStoredValues: true }),
    );
  withExamples(rollback, [
    "balsa rollback --prefix config/ --to-revision 41 --from-revision 42",
    "balsa rollback --prefix config/ --to-revision 41 --from-revision 42 --yes",
  ]);
}

async function rollBack(context: Context, options: Options): Promise<number> {
  assertExplicit(options);
  const span = await readSpan(context, options);
  const plan = await planRollback(context, span);
  const isApplied = options.yes === true;
  const outcome = isApplied ? await apply(context, plan) : preview(plan);
  await report(context, { ...span, ...outcome, isApplied });
  const hasConflicts = outcome.differences.some(({ skipped }) => skipped === "conflict");
  return isApplied && hasConflicts ? EXIT.failed : EXIT.ok;
}

/** An unset variable or a forgotten option must not widen a rollback. */
function assertExplicit({ all, fromRevision, prefix, yes }: Options): void {
  if (all && prefix !== undefined) throw new UsageError("pass either --prefix or --all, not both");
  if (!all && !prefix) {
    throw new UsageError("pass a --prefix that is not empty, or --all to roll back all keys");
  }
  if (yes && fromRevision === undefined) {
    throw new UsageError(
      "--yes needs --from-revision, the last revision to undo; run without --yes for a preview",
    );
  }
}

async function readSpan({ client, signal }: Context, options: Options): Promise<Span> {
  const { fromRevision, prefix = "", toRevision } = options;
  if (fromRevision !== undefined && fromRevision < toRevision) {
    throw new UsageError("--from-revision must not be before --to-revision");
  }
  const { revision } = await client.page({ prefix, limit: 1, keysOnly: true, signal });
  return { prefix, toRevision, fromRevision: fromRevision ?? revision, currentRevision: revision };
}

const preview = ({ jobs, keys }: Plan): Outcome => ({
  differences: [...keys, ...jobs.flat()],
  revision: null,
});

async function apply(context: Context, plan: Plan): Promise<Outcome> {
  const { isJson, terminal } = context;
  const { differences } = preview(plan);
  const total = formatKeyCount(differences.filter(({ skipped }) => skipped === null).length);
  const progress = createProgress(context);
  const conflicts = new Set<Difference>();
  let revision: number | null = null;
  let done = 0;
  try {
    for (const batch of inBatches(plan)) {
      const revisions = await writeBatch(context, batch);
      for (const [at, group] of batch.entries()) {
        if (revisions[at] === null) for (const difference of group) conflicts.add(difference);
        revision = revisions[at] ?? revision;
        done += group.length;
      }
      progress(() => `rolled back ${done} of ${total}`);
    }
  } catch (error) {
    const stopped = `the rollback stopped after ${done} of ${total}`;
    if (!isJson) terminal.printError(`balsa: ${stopped}; run it again to finish`);
    throw error;
  }
  const withConflict = (difference: Difference): Difference =>
    conflicts.has(difference) ? { ...difference, skipped: "conflict" } : difference;
  return { differences: differences.map(withConflict), revision };
}
