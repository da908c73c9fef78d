/** Renders metrics in the Prometheus text format (prometheus.io, "Exposition formats"). */
import type { Metric } from "./metric";

export const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export const renderMetrics = (metrics: readonly Metric[]): string =>
  `${metrics.flatMap(renderMetric).join("\n")}\n`;

const renderMetric = ({ help, name, samples, type }: Metric): readonly string[] => [
  `# HELP ${name} ${help.replace(/\\/g, "\\\\").replace(/\n/g, "\\n")}`,
  `# TYPE ${name} ${type}`,
  ...samples.map(({ labels, suffix = "", value }) => {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escapeLabel(text)}"`);
    return `${name}${suffix}${pairs.length > 0 ? `{${pairs.join(",")}}` : ""} ${value}`;
  }),
];

const escapeLabel = (text: string): string =>
  text.replace(/\\/g, "\\\\").replace(/"/g, '\\"').replace(/\n/g, "\\n");
