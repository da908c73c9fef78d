/** Summarizes samples, and formats them as Markdown tables. */
import { type Columns, headlineRows, type Row, TABLES } from "./figures";
import { type Sample, UNITS } from "./results";
import { median } from "./statistics";

type Column = keyof Columns;
const PEERS: readonly Column[] = ["etcd", "Redis", "base"];

/** Balsa's figure divided by a peer's: the median round, the lowest and the highest. */
export interface Ratio {
  readonly median: number;
  readonly low: number;
  readonly high: number;
}

/** Returns the values of one cell, by pass and round. */
function valuesOf(samples: readonly Sample[], row: Row, column: Column): Map<string, number> {
  const values = new Map<string, number>();
  for (const { load, metrics, pass, round, system } of samples) {
    const value = metrics[row.metric];
    const isInCell = load === row.load && system === row.columns[column];
    if (isInCell && value !== undefined) values.set(`${pass}/${round}`, value);
  }
  return values;
}

/** Divides within each round, which cancels out changes in the machine's speed. */
export function pairedRatio(
  samples: readonly Sample[],
  row: Row,
  kind: Column,
  peer: Column,
): Ratio | null {
  const theirs = valuesOf(samples, row, peer);
  const ratios = [...valuesOf(samples, row, kind)].flatMap(([round, ours]) => {
    const value = theirs.get(round);
    return value === undefined ? [] : ours / value;
  });
  if (ratios.length === 0) return null;
  return { median: median(ratios), low: Math.min(...ratios), high: Math.max(...ratios) };
}

const formatValue = (value: number): string =>
  value.toLocaleString("en-US", { minimumSignificantDigits: 3, maximumSignificantDigits: 3 });
const roundFactor = (factor: number): string =>
  factor.toFixed(factor < 0.1 ? 3 : factor < 10 ? 2 : 1);
const formatRatio = ({ high, low, median }: Ratio): string =>
  `${roundFactor(median)}×${low === high ? "" : ` (${roundFactor(low)}–${roundFactor(high)})`}`;

/** Formats an aligned table whose first column is text. Columns without content are left out. */
function markdownTable(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return "";
  const columns = heads
    .map((head, at) => [head, ...rows.map((row) => row[at] ?? "")])
    .filter((cells, at) => at === 0 || cells.slice(1).some((cell) => cell !== ""))
    .map((cells, at) => {
      const width = Math.max(3, ...cells.map(({ length }) => length));
      const padded = cells.map((cell) => (at === 0 ? cell.padEnd(width) : cell.padStart(width)));
      return padded.toSpliced(1, 0, (at === 0 ? "" : ":").padStart(width, "-"));
    });
  const formatLine = (line: number): string =>
    `| ${columns.map((cells) => cells[line]).join(" | ")} |`;
  return Array.from({ length: rows.length + 2 }, (_, line) => formatLine(line)).join("\n");
}

function formatMedian(samples: readonly Sample[], row: Row, column: Column): string {
  const values = [...valuesOf(samples, row, column).values()];
  return values.length === 0 ? "" : formatValue(median(values)) + UNITS[row.metric];
}

function formatRange(samples: readonly Sample[], row: Row, column: Column): string {
  const values = [...valuesOf(samples, row, column).values()];
  if (values.length === 0) return "";
  const ends = new Set([Math.min(...values), Math.max(...values)].map(formatValue));
  return [...ends].join("–") + UNITS[row.metric];
}

function formatTotal(samples: readonly Sample[], row: Row, column: Column): string {
  const values = [...valuesOf(samples, row, column).values()];
  return values.length === 0 ? "" : `${values.reduce((sum, value) => sum + value)}`;
}

/** Counts are summed, because a median would hide rare events, and zero has no ratio. */
const isCount = ({ metric }: Row): boolean => metric === "elections" || metric === "leasesLost";

function formatFigure(samples: readonly Sample[], row: Row, column: Column): string {
  if (isCount(row)) return formatTotal(samples, row, column);
  // A maximum depends on single events, such as a late garbage collection.
  const isMaximum = row.metric === "peakMiB" || row.metric === "readMsMax";
  return (isMaximum ? formatRange : formatMedian)(samples, row, column);
}

function formatPairedRatio(
  samples: readonly Sample[],
  row: Row,
  kind: Column,
  peer: Column,
): string {
  const ratio = pairedRatio(samples, row, kind, peer);
  return ratio === null || isCount(row) ? "" : formatRatio(ratio);
}

const HEADS = ["", "Balsa", ...PEERS.flatMap((peer) => [peer, `Balsa ÷ ${peer}`])];

/** Returns the cells of each row that has been measured on Balsa and on a peer. */
const formatRows = (samples: readonly Sample[], rows: readonly Row[]): readonly string[][] =>
  rows
    .filter((row) => PEERS.some((peer) => pairedRatio(samples, row, "Balsa", peer) !== null))
    .map((row) => [
      row.label,
      formatFigure(samples, row, "Balsa"),
      ...PEERS.flatMap((peer) => [
        formatFigure(samples, row, peer),
        formatPairedRatio(samples, row, "Balsa", peer),
      ]),
    ]);

/** Returns an empty string if none of the rows has been measured. */
export const formatTable = (samples: readonly Sample[], rows: readonly Row[]): string =>
  markdownTable(HEADS, formatRows(samples, rows));

/** Compares the native binary with the source. Returns an empty string if it was not measured. */
export const formatNativeTable = (samples: readonly Sample[], rows: readonly Row[]): string =>
  markdownTable(
    ["", "native", "source", "native ÷ source"],
    rows
      .filter((row) => pairedRatio(samples, row, "native", "Balsa") !== null)
      .map((row) => [
        row.label,
        formatFigure(samples, row, "native"),
        formatFigure(samples, row, "Balsa"),
        formatPairedRatio(samples, row, "native", "Balsa"),
      ]),
  );

/** Formats the headlines of all tables. */
export const formatHeadlines = (samples: readonly Sample[]): string =>
  markdownTable(
    HEADS,
    TABLES.flatMap((table) => {
      const rows = formatRows(samples, headlineRows(table));
      return rows.length === 0 ? [] : [[`**${table.title}**`], ...rows];
    }),
  );

const invert = ({ high, low, median }: Ratio): Ratio => ({
  median: 1 / median,
  low: 1 / high,
  high: 1 / low,
});

/** Names a winner without qualification only if it won every round. */
function formatSpeed(speed: Ratio): string {
  const direction = speed.median > 1 ? "faster" : "slower";
  const isUnanimous = speed.low > 1 || speed.high < 1;
  if (!isUnanimous && Math.abs(speed.median - 1) <= 0.1) {
    return `about equal, ${formatRatio(speed)}`;
  }
  return `${isUnanimous ? `**${direction}**` : `mostly ${direction}`}, ${formatRatio(speed)}`;
}

/** Includes the lost leases of a load that counts them, because a time alone would hide them. */
function formatSummaryFigure(samples: readonly Sample[], row: Row, column: Column): string {
  const figure = formatMedian(samples, row, column) + (row.metric === "perSecond" ? "/s" : "");
  const lost = formatTotal(samples, { ...row, metric: "leasesLost" }, column);
  return lost === "" ? figure : `${figure} (leases lost: ${lost})`;
}

/** Formats rates and times in one direction: above 1, Balsa is faster. */
export function formatSummary(samples: readonly Sample[], rows: readonly Row[]): string {
  const formatRow = (row: Row, peer: Column): readonly string[][] => {
    const ratio = pairedRatio(samples, row, "Balsa", peer);
    if (ratio === null) return [];
    const isRate = row.metric === "perSecond";
    const figure = (column: Column): string => formatSummaryFigure(samples, row, column);
    const speed = formatSpeed(isRate ? ratio : invert(ratio));
    return [[row.label, speed, `${figure("Balsa")}; ${peer} ${figure(peer)}`]];
  };
  const cells = rows.flatMap((row) => PEERS.flatMap((peer) => formatRow(row, peer)));
  return markdownTable(["", "Balsa's relative speed", "medians"], cells);
}

/** Checks whether each headline ratio, as printed, is within its spread in `second`. */
export function compareRuns(
  published: readonly Sample[],
  second: readonly Sample[],
): { readonly table: string; readonly agrees: boolean } {
  const printed = (factor: number): number => Number(roundFactor(factor));
  const compareRow = (row: Row, peer: Column): readonly string[][] => {
    const [first, next] = [published, second].map((samples) =>
      pairedRatio(samples, row, "Balsa", peer),
    );
    if (!first) return [];
    const factor = next ? printed(next.median) : Number.NaN;
    const isWithin = printed(first.low) <= factor && factor <= printed(first.high);
    const ratios = [formatRatio(first), next ? formatRatio(next) : "not measured"];
    return [[row.label, `Balsa ÷ ${peer}`, ...ratios, isWithin ? "yes" : "NO"]];
  };
  const cells = TABLES.filter(({ headlines }) => headlines.length > 0).flatMap((table) => [
    [`**${table.title}**`],
    ...headlineRows(table).flatMap((row) => PEERS.flatMap((peer) => compareRow(row, peer))),
  ]);
  return {
    table: markdownTable(["", "ratio", "published", "second run", "within the spread"], cells),
    agrees: cells.every((row) => row.at(-1) !== "NO"),
  };
}
