/** The `rollback` command, which restores keys from history as new writes. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { readPositive, readRevision } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { EXIT, UsageError } from "../exit-codes";
import { formatKey } from "../format";
import { createProgress } from "../progress";
import { type Difference, findDifferences } from "../rollback/plan";
import { conditionalWrite, inBatches } from "../rollback/writes";
import { type Column, renderTable } from "../table";
import { formatValueCell } from "../values";

/** The text output lists this many keys. `--json` lists all. */
const ROWS_MAX = 50;

/** What happens to a key. `conflict` means that it was written after it was compared. */
type Action = "create" | "update" | "delete" | "leased" | "expired" | "conflict";

const ACTION_NAMES: Readonly<Record<Action, string>> = {
  create: "create",
  update: "update",
  delete: "delete",
  leased: "skip (leased)",
  expired: "skip (expired)",
  conflict: "skip (written meanwhile)",
};

interface Rollback {
  readonly prefix: string;
  readonly toRevision: number;
  readonly fromRevision: number;
  readonly differences: readonly Difference[];
}

interface Outcome {
  readonly conflicts: ReadonlySet<Difference>;
  /** The revision of the last write, or null if nothing was written. */
  readonly revision: number | null;
}

export function addRollback(program: CommandUnknownOpts, run: Run): void {
  const rollback = program
    .command("rollback")
    .description("return keys to their values at an earlier revision; without --yes, a preview")
    .requiredOption("--prefix <prefix>", 'the keys to roll back; "" for all')
    .requiredOption("--to-revision <revision>", "the revision to return to", readPositive)
    .option(
      "--from-revision <revision>",
      "undo only the writes up to this revision (default: the current one)",
      readRevision,
    )
    .option("--yes", "write the changes")
    .action((options) =>
      run(async (context) => {
        const planned = await plan(context, options);
        const outcome = options.yes ? await apply(context, planned) : null;
        await report(context, planned, outcome);
        return outcome !== null && outcome.conflicts.size > 0 ? EXIT.failed : EXIT.ok;
      }),
    );
  withExamples(rollback, [
    "balsa rollback --prefix config/ --to-revision 41",
    "balsa rollback --prefix config/ --to-revision 41 --from-revision 57 --yes",
  ]);
}

async function plan(
  context: Context,
  given: { readonly prefix: string; readonly toRevision: number; readonly fromRevision?: number },
): Promise<Rollback> {
  const { client, signal, wallMs } = context;
  const { prefix, toRevision } = given;
  if (given.fromRevision !== undefined && given.fromRevision < toRevision) {
    throw new UsageError("--from-revision must not be before --to-revision");
  }
  const fromRevision =
    given.fromRevision ??
    (await client.page({ prefix, limit: 1, keysOnly: true, signal })).revision;
  const progress = createProgress(context);
  const onProgress = (keys: number) => progress(() => `compared ${countKeys(keys)}`);
  const span = { prefix, toRevision, fromRevision };
  const differences = await findDifferences({ ...span, client, signal, wallMs, onProgress });
  return { ...span, differences };
}

async function apply(context: Context, { differences }: Rollback): Promise<Outcome> {
  const { client, isJson, signal, terminal, wallMs } = context;
  const writes = differences.filter(({ skipped }) => skipped === null);
  const progress = createProgress(context);
  const conflicts = new Set<Difference>();
  let revision: number | null = null;
  let done = 0;
  try {
    for (const batch of inBatches(writes)) {
      const then = batch.map((difference) => conditionalWrite(difference, wallMs()));
      const result = await client.txn({ then }, { signal });
      if (!result.results) throw new Error("the node did not report which keys it wrote");
      for (const [at, difference] of batch.entries()) {
        if (result.results[at]?.succeeded) revision = result.revision;
        else conflicts.add(difference);
      }
      done += batch.length;
      progress(() => `rolled back ${done} of ${countKeys(writes.length)}`);
    }
  } catch (error) {
    const stopped = `the rollback stopped after ${done} of ${countKeys(writes.length)}`;
    if (!isJson) terminal.printError(`balsa: ${stopped}; a new preview shows what is left`);
    throw error;
  }
  return { conflicts, revision };
}

function report(context: Context, rollback: Rollback, outcome: Outcome | null) {
  const { differences, fromRevision, prefix, toRevision } = rollback;
  const actionOf = (difference: Difference): Action => {
    if (outcome?.conflicts.has(difference)) return "conflict";
    const { modRevision, skipped, wanted } = difference;
    return skipped ?? (wanted === null ? "delete" : modRevision === 0 ? "create" : "update");
  };
  const result = {
    prefix,
    to_revision: toRevision,
    from_revision: fromRevision,
    applied: outcome !== null,
    revision: outcome?.revision ?? null,
    keys: differences.map((difference) => {
      const { key, key_encoding } = difference;
      return { key, key_encoding, action: actionOf(difference) };
    }),
  };
  return printResult(context, result, () => {
    if (differences.length === 0) return `no key differs from revision ${toRevision}\n`;
    const rows = outcome === null ? differences : [...outcome.conflicts];
    const totals = Object.entries(Object.groupBy(result.keys, ({ action }) => ACTION_NAMES[action]))
      .map(([name, keys = []]) => `${name}: ${keys.length}`)
      .join(", ");
    return `${formatRows(context, rows, actionOf)}${totals}\n${conclusion(rollback, outcome)}\n`;
  });
}

function formatRows(
  context: Context,
  rows: readonly Difference[],
  actionOf: (difference: Difference) => Action,
): string {
  if (rows.length === 0) return "";
  const columns: readonly Column<Difference>[] = [
    { heading: "ACTION", cell: (row) => ACTION_NAMES[actionOf(row)] },
    { heading: "KEY", cell: formatKey },
    { heading: "OLD VALUE", cell: ({ wanted }) => (wanted ? formatValueCell(wanted.value) : "-") },
  ];
  const hidden = rows.length - ROWS_MAX;
  const rest = hidden > 0 ? `and ${hidden} more; --json lists all\n` : "";
  return `${renderTable(rows.slice(0, ROWS_MAX), columns, context)}${rest}\n`;
}

function conclusion({ differences, fromRevision }: Rollback, outcome: Outcome | null): string {
  if (outcome === null && differences.some(({ skipped }) => skipped === null)) {
    return `Nothing was written. To apply this preview, add --from-revision ${fromRevision} --yes`;
  }
  const revision = outcome?.revision ?? null;
  return revision === null ? "Nothing was written." : `Rolled back at revision ${revision}.`;
}

const countKeys = (count: number): string => `${count} ${count === 1 ? "key" : "keys"}`;
