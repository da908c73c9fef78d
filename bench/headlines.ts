/** The comparison with etcd that the main README shows. */
import type { Results } from "./measurement";
import { formatMetric, formatRatio } from "./numbers";
import { markdownTable } from "./tables";
import {
  type Comparison,
  get64,
  set64,
  set256,
  singleClient,
  tail256,
} from "./verdict/against-peers";
import { type FigureKey, Figures } from "./verdict/figures";

const HEADLINES: readonly (readonly [title: string, comparison: Comparison])[] = [
  ["sets per second, 64 connections", set64],
  ["sets per second, 256 connections", set256],
  ["linearizable gets per second, 64 connections", get64],
  ["median latency of a set, 1 connection", singleClient],
  ["p99 latency of a set, 256 connections", tail256],
];

/** Formats one row per headline. The ratio is Balsa's value divided by etcd's. */
export function headlineTable(results: Results): string {
  const figures = new Figures(results);
  const rows = HEADLINES.map(([title, ours]) => {
    const theirs: FigureKey = { ...ours, peer: "etcd" };
    return [
      title,
      ...[ours, theirs].map((each) => formatMetric(each.metric, figures.median(each))),
      formatRatio(figures.ratio(ours, theirs)),
    ];
  });
  return markdownTable(["", "Balsa", "etcd", "ratio"], rows, { textColumns: 1 });
}
