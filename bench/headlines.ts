/** The comparison with etcd that the main README shows. */
import type { Results } from "./measurement";
import { formatMetric, formatRatio } from "./numbers";
import { markdownTable } from "./tables";
import {
  type Comparison,
  clientGets1,
  clientGets64,
  clientSets1,
  clientSets64,
} from "./verdict/against-peers";
import { type FigureKey, Figures } from "./verdict/figures";

const HEADLINES: readonly (readonly [title: string, comparison: Comparison])[] = [
  ["sets per second, 64 callers", clientSets64],
  ["linearizable gets per second, 64 callers", clientGets64],
  ["sets per second, 1 caller", clientSets1],
  ["linearizable gets per second, 1 caller", clientGets1],
  [
    "CPU per 1,000 sets of 10 KiB (HTTP)",
    { scenario: "value-size", variant: "10 KiB", metric: "cpuMsPerThousand" },
  ],
  [
    "failover after `kill -9`, median",
    { scenario: "failover", variant: "kill -9", metric: "failoverMs" },
  ],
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
