/** Prints the preview or the result of a rollback. */
import { escapeControls } from "../../../base/control-characters";
import { type Context, printResult } from "../context";
import { formatKey } from "../format";
import { type Column, renderTable } from "../table";
import { formatValueCell } from "../values";
import { type Difference, KeptValue, type SkipReason } from "./differences";
import type { Span } from "./versions";

/** The text output lists this many keys. `--json` lists all. */
const ROWS_MAX = 50;

type Action = "create" | "update" | "delete" | SkipReason;

const ACTION_NAMES: Readonly<Record<Action, string>> = {
  create: "create",
  update: "update",
  delete: "delete",
  leased: "skip (leased)",
  expired: "skip (expired)",
  extended: "skip (TTL extended)",
  conflict: "skip (written meanwhile)",
};

const actionOf = ({ modRevision, skipped, wanted }: Difference): Action =>
  skipped ?? (wanted === null ? "delete" : modRevision === 0 ? "create" : "update");

function formatOldValue({ wanted }: Difference): string {
  if (wanted === null) return "-";
  return wanted.value instanceof KeptValue ? "(unchanged)" : formatValueCell(wanted.value);
}

const COLUMNS: readonly Column<Difference>[] = [
  { heading: "ACTION", cell: (row) => ACTION_NAMES[actionOf(row)] },
  { heading: "KEY", cell: formatKey },
  { heading: "OLD VALUE", cell: formatOldValue },
];

export interface Rollback extends Span {
  readonly isApplied: boolean;
  readonly differences: readonly Difference[];
  /** The revision of the last write, or null if nothing was written. */
  readonly revision: number | null;
}

export function report(context: Context, rollback: Rollback): Promise<undefined> {
  const { differences, isApplied } = rollback;
  const result = {
    prefix: rollback.prefix,
    to_revision: rollback.toRevision,
    from_revision: rollback.fromRevision,
    applied: isApplied,
    revision: rollback.revision,
    keys: differences.map((difference) => {
      const { key, key_encoding } = difference;
      return { key, key_encoding, action: actionOf(difference) };
    }),
  };
  return printResult(context, result, () => {
    if (differences.length === 0) return `${describeNoChange(rollback)}\n`;
    const rows = differences.filter(({ skipped }) => !isApplied || skipped === "conflict");
    const totals = Object.entries(Object.groupBy(result.keys, ({ action }) => ACTION_NAMES[action]))
      .map(([name, keys = []]) => `${name}: ${keys.length}`)
      .join(", ");
    return `${formatRows(context, rows)}${totals}\n${conclusion(rollback).join("\n")}\n`;
  });
}

function formatRows(context: Context, rows: readonly Difference[]): string {
  if (rows.length === 0) return "";
  const hidden = rows.length - ROWS_MAX;
  const rest = hidden > 0 ? `and ${hidden} more; --json lists all\n` : "";
  return `${renderTable(rows.slice(0, ROWS_MAX), COLUMNS, context)}${rest}\n`;
}

const describeScope = ({ prefix }: Span): string =>
  prefix === "" ? "the whole store" : `the prefix ${escapeControls(JSON.stringify(prefix))}`;

const describeSpan = (span: Span): string =>
  `${describeScope(span)} after revision ${span.toRevision}, up to ${span.fromRevision}`;

const describeNoChange = (span: Span): string =>
  span.fromRevision === span.currentRevision
    ? `no key differs from revision ${span.toRevision} in ${describeScope(span)}`
    : `there is nothing to undo in ${describeSpan(span)}`;

function conclusion(rollback: Rollback): string[] {
  const { currentRevision, differences, fromRevision, isApplied, revision } = rollback;
  if (revision !== null) return [`Rolled back at revision ${revision}.`];
  if (isApplied) return ["Nothing was written."];
  const options = `--from-revision ${fromRevision} --yes`;
  const hasWrites = differences.some(({ skipped }) => skipped === null);
  const now = fromRevision === currentRevision ? " (now)" : "";
  return [
    `This undoes every write to ${describeSpan(rollback)}${now}.`,
    "To undo less, narrow --prefix, or set --from-revision to the mistake's last revision.",
    `Nothing was written.${hasWrites ? ` To apply this preview, add ${options}` : ""}`,
  ];
}
