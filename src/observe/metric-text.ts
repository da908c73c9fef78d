/** Renders metrics in the Prometheus text format (prometheus.io, "Exposition formats"). */
import type { Metric } from "../model/metric";

/** Returns the HELP and TYPE lines of a metric. */
export const renderMetricHeader = (metric: {
  name: string;
  help: string;
  type: string;
}): readonly string[] => [
  `# HELP ${metric.name} ${metric.help.replace(/\\/g, "\\\\").replace(/\n/g, "\\n")}`,
  `# TYPE ${metric.name} ${metric.type}`,
];

export function renderMetric(metric: Metric): readonly string[] {
  const samples = metric.samples.map(({ labels, value }) => {
    const pairs = Object.entries(labels).map(([name, text]) => `${name}="${escapeLabel(text)}"`);
    return `${metric.name}${pairs.length > 0 ? `{${pairs.join(",")}}` : ""} ${value}`;
  });
  return [...renderMetricHeader(metric), ...samples];
}

const escapeLabel = (text: string): string =>
  text.replace(/\\/g, "\\\\").replace(/"/g, '\\"').replace(/\n/g, "\\n");
