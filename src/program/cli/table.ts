/** Renders aligned tables. On a terminal, rows are truncated to its width. */

import { escapeControls } from "../../base/control-characters";
import type { Paint, Terminal } from "./terminal";

export interface Column<Row> {
  readonly heading: string;
  readonly cell: (row: Row) => string;
  /** Right-aligns the column. */
  readonly isNumber?: boolean;
  /** Colours a cell after alignment, so that escape codes do not affect its width. */
  readonly paint?: (text: string, row: Row) => string;
}

const GAP = "  ";

/** Renders a table with a newline after each row. */
export function renderTable<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  { paint, terminal }: { readonly paint: Paint; readonly terminal: Terminal },
): string {
  const cells = rows.map((row) => columns.map(({ cell }) => escapeControls(cell(row))));
  const widths = columns.map(({ heading }, at) =>
    Math.max(heading.length, ...cells.map((line) => Bun.stringWidth(line[at] ?? ""))),
  );
  const renderLine = (
    texts: readonly string[],
    paintCell: (text: string, at: number) => string,
  ) => {
    let remaining = terminal.isInteractive ? terminal.columns : Number.POSITIVE_INFINITY;
    const parts: string[] = [];
    for (const [at, text] of texts.entries()) {
      if (remaining <= 0) break;
      const isLast = at === texts.length - 1;
      const wanted = isLast ? Bun.stringWidth(text) : (widths[at] ?? 0);
      const width = Math.min(wanted, remaining);
      remaining -= width + GAP.length;
      parts.push(paintCell(fit(text, width, columns[at]?.isNumber === true), at));
    }
    return `${parts.join(GAP).trimEnd()}\n`;
  };
  const headings = columns.map(({ heading }) => heading);
  const body = rows.map((row, at) =>
    renderLine(cells[at] ?? [], (text, of) => columns[of]?.paint?.(text, row) ?? text),
  );
  return renderLine(headings, (text) => paint("dim", text)) + body.join("");
}

/** Pads or truncates `text` to exactly `width` columns. Truncated text ends with an ellipsis. */
function fit(text: string, width: number, isNumber: boolean): string {
  const shown = Bun.sliceAnsi(text, 0, width, "…");
  const space = " ".repeat(Math.max(0, width - Bun.stringWidth(shown)));
  return isNumber ? space + shown : shown + space;
}
