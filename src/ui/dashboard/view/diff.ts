/** Compares two values line by line. */
import { escapeInvisible } from "./formats";
import { formatPreview, toEditableValue } from "./values";

export interface DiffLine {
  /** `skipped` stands for a run of unchanged lines. */
  readonly kind: "same" | "removed" | "added" | "skipped";
  readonly text: string;
}

/** Above this many pairs of lines, the changed region is shown as removed and added whole. */
const PAIRS_MAX = 1_000_000;
const CONTEXT_LINES = 3;

/** The lines of a value as the editor shows them. A deletion has none. */
export function valueLines(change: { readonly value: unknown } | null): readonly string[] {
  if (change === null) return [];
  const text = toEditableValue(change)?.text ?? formatPreview(change, 0);
  return text.split("\n").map(escapeInvisible);
}

const tagged = (kind: DiffLine["kind"], lines: readonly string[]): readonly DiffLine[] =>
  lines.map((text) => ({ kind, text }));

/** Returns all lines of both texts, with as few removed and added ones as possible. */
export function diffLines(from: readonly string[], to: readonly string[]): readonly DiffLine[] {
  const shorter = Math.min(from.length, to.length);
  let [head, tail] = [0, 0];
  while (head < shorter && from[head] === to[head]) head++;
  while (head + tail < shorter && from.at(-1 - tail) === to.at(-1 - tail)) tail++;
  return [
    ...tagged("same", from.slice(0, head)),
    ...align(from.slice(head, from.length - tail), to.slice(head, to.length - tail)),
    ...tagged("same", from.slice(from.length - tail)),
  ];
}

/** Aligns the lines on their longest common subsequence. */
function align(from: readonly string[], to: readonly string[]): readonly DiffLine[] {
  const lines: DiffLine[] = [];
  let [row, column] = [0, 0];
  if (from.length * to.length <= PAIRS_MAX) {
    const common = commonLengths(from, to);
    while (row < from.length && column < to.length) {
      if (from[row] === to[column]) {
        lines.push({ kind: "same", text: from[row++] ?? "" });
        column++;
      } else if (common(row + 1, column) >= common(row, column + 1)) {
        lines.push({ kind: "removed", text: from[row++] ?? "" });
      } else lines.push({ kind: "added", text: to[column++] ?? "" });
    }
  }
  return [...lines, ...tagged("removed", from.slice(row)), ...tagged("added", to.slice(column))];
}

/** Returns a lookup of how many lines the rests of both texts have in common. */
function commonLengths(from: readonly string[], to: readonly string[]) {
  const width = to.length + 1;
  const table = new Uint32Array((from.length + 1) * width);
  const common = (row: number, column: number): number => table[row * width + column] ?? 0;
  for (let row = from.length - 1; row >= 0; row--) {
    for (let column = to.length - 1; column >= 0; column--) {
      table[row * width + column] =
        from[row] === to[column]
          ? common(row + 1, column + 1) + 1
          : Math.max(common(row + 1, column), common(row, column + 1));
    }
  }
  return common;
}

/** Replaces each run of lines that are far from any change with one `skipped` line. */
export function collapseUnchanged(lines: readonly DiffLine[]): readonly DiffLine[] {
  const shown: DiffLine[] = [];
  for (const [at, line] of lines.entries()) {
    const nearby = lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1);
    if (nearby.some(({ kind }) => kind !== "same")) shown.push(line);
    else if (shown.at(-1)?.kind !== "skipped") shown.push({ kind: "skipped", text: "…" });
  }
  return shown;
}
