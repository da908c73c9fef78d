/** Results as Markdown tables, for the terminal and for the README. */
import { METRICS, type Measurement, PEER_NAMES, type PeerName } from "./measurement";
import { formatMetric, formatRatio } from "./numbers";
import type { Column, Scenario } from "./scenario";
import { advantage, listVariants, summarizeColumn } from "./summary";

/** Display names of the peers. */
export const PEER_TITLES: Readonly<Record<PeerName, string>> = {
  balsa: "Balsa",
  etcd: "etcd",
  redis: "Redis",
  floor: "baseline",
};

/** Formats an aligned Markdown table. Columns after the text columns are numeric. */
export function markdownTable(
  heads: readonly string[],
  rows: readonly (readonly string[])[],
  { textColumns = 2 }: { readonly textColumns?: number } = {},
): string {
  const lines = [heads, ...rows];
  const widths = heads.map((_, at) => Math.max(3, ...lines.map((line) => (line[at] ?? "").length)));
  const isText = (at: number) => at < textColumns;
  const pad = (cell: string, at: number) =>
    isText(at) ? cell.padEnd(widths[at] ?? 0) : cell.padStart(widths[at] ?? 0);
  const formatRow = (cells: readonly string[]) => `| ${cells.map(pad).join(" | ")} |`;
  const rule = widths.map((width, at) =>
    isText(at) ? "-".repeat(width) : `${"-".repeat(width - 1)}:`,
  );
  return [formatRow(heads), `| ${rule.join(" | ")} |`, ...rows.map(formatRow)].join("\n");
}

function columnTitle({ metric, quantile }: Column): string {
  const { title, unit } = METRICS[metric];
  if (quantile === 0.5) return title;
  if (quantile < 1) return `${title}, p${quantile * 100}`;
  return `${title}, ${unit === "count" ? "most" : "longest"}`;
}

/** Formats one row per variant and peer. The last column compares Balsa with that peer. */
export function scenarioTable(
  { axis, columns }: Pick<Scenario, "axis" | "columns">,
  measurements: readonly Measurement[],
): string {
  const peers = PEER_NAMES.filter((name) => measurements.some(({ peer }) => peer === name));
  const rows = listVariants(measurements).flatMap((variant) =>
    peers.flatMap((peer) => {
      const cells = columns.map((column) =>
        summarizeColumn(measurements, { variant, peer }, column),
      );
      if (cells.every((cell) => cell === null)) return [];
      const [main] = columns;
      const ours = main && summarizeColumn(measurements, { variant, peer: "balsa" }, main);
      const ratio =
        main && peer !== "balsa" && advantage(main.metric, ours ?? null, cells[0] ?? null);
      return [
        [
          variant,
          PEER_TITLES[peer],
          ...cells.map((cell, at) => formatMetric(columns[at]?.metric ?? "errors", cell)),
          ...(peers.length > 1 ? [formatRatio(ratio || null)] : []),
        ],
      ];
    }),
  );
  const heads = [axis, "", ...columns.map(columnTitle), ...(peers.length > 1 ? ["Balsa is"] : [])];
  return markdownTable(heads, rows);
}
