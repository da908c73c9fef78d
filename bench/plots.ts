/** Renders results as SVG plots, without a browser. */

import * as echarts from "echarts";
import {
  METRICS,
  type Measurement,
  type MetricName,
  PEER_NAMES,
  type PeerName,
} from "./measurement";
import type { Plot, Scenario } from "./scenario";
import { listVariants, type Selection, summarizeColumn } from "./summary";
import { PEER_TITLES } from "./tables";

const WIDTH = 760;
const HEIGHT = 340;
/** A colorblind-safe palette. */
const COLORS: Readonly<Record<PeerName, string>> = {
  balsa: "#0072b2",
  etcd: "#e69f00",
  redis: "#999999",
  floor: "#cccccc",
};

const listPeers = (measurements: readonly Measurement[]) =>
  PEER_NAMES.filter((name) => measurements.some(({ peer }) => peer === name));

const MIB = 1024 ** 2;

/** Returns a metric's axis title and the divisor for its unit. */
function axisScale(metric: MetricName): { readonly title: string; readonly divisor: number } {
  const { title, unit } = METRICS[metric];
  if (unit === "bytes") return { title: `${title}, MiB`, divisor: MIB };
  return { title: unit === "ms" || unit === "s" ? `${title}, ${unit}` : title, divisor: 1 };
}

const axisTitle = (metric: MetricName) => axisScale(metric).title;

/** Returns a median to plot, or "-", which marks a missing value in ECharts. */
function drawnMedian(
  measurements: readonly Measurement[],
  selection: Selection,
  metric: MetricName,
): number | "-" {
  const value = summarizeColumn(measurements, selection, { metric, quantile: 0.5 });
  return value === null ? "-" : value / axisScale(metric).divisor;
}

const withThousands = (value: number) =>
  value.toLocaleString("en-US", { maximumSignificantDigits: 3 });

type Drawing = Pick<echarts.EChartsOption, "series" | "xAxis" | "yAxis">;
type Drawn = Pick<Scenario, "axis" | "title">;

/** Returns the options for a labeled axis. */
const axis = (name: string) =>
  ({
    name,
    nameLocation: "middle",
    nameGap: 30,
    axisLabel: { formatter: (value: string | number) => formatLabel(value) },
  }) as const;

const formatLabel = (value: string | number) =>
  typeof value === "number" ? withThousands(value) : value;

/** With more labels than this, ECharts would omit some. */
const LABELS_PER_LINE_MAX = 6;

/** Shows every label on several lines, which take the place of the axis name. */
const wrappedLabels = (count: number) =>
  ({
    name: "",
    axisLabel: { interval: 0, fontSize: 10, overflow: "break", width: (0.8 * WIDTH) / count },
  }) as const;

function byVariant(
  { axis: variants }: Drawn,
  measurements: readonly Measurement[],
  { kind, metric }: Extract<Plot, { kind: "bars" | "points" }>,
): Drawing {
  const names = listVariants(measurements);
  const isBars = kind === "bars";
  return {
    xAxis: {
      ...axis(variants),
      ...(names.length > LABELS_PER_LINE_MAX && wrappedLabels(names.length)),
      type: "category",
      data: [...names],
    },
    yAxis: { ...axis(axisTitle(metric)), nameGap: 60, type: isBars ? "value" : "log" },
    series: listPeers(measurements).map((peer) => ({
      name: PEER_TITLES[peer],
      type: isBars ? "bar" : "scatter",
      itemStyle: { color: COLORS[peer] },
      label: {
        show: true,
        position: isBars ? "top" : "right",
        fontSize: 10,
        formatter: ({ value }: { value?: unknown }) =>
          typeof value === "number" ? withThousands(value) : "",
      },
      labelLayout: { hideOverlap: true },
      data: names.map((variant) => drawnMedian(measurements, { variant, peer }, metric)),
    })),
  };
}

const selectValues = (measurements: readonly Measurement[], peer: PeerName, metric: MetricName) =>
  measurements
    .filter((measurement) => measurement.peer === peer)
    .flatMap(({ metrics }) => metrics[metric] ?? [])
    .sort((left, right) => left - right);

function distribution(measurements: readonly Measurement[], metric: MetricName): Drawing {
  return {
    xAxis: { ...axis(axisTitle(metric)), type: "value" },
    yAxis: { ...axis("share of the measurements, %"), nameGap: 40, type: "value", max: 100 },
    series: listPeers(measurements).map((peer) => {
      const values = selectValues(measurements, peer, metric);
      const data = values.map((value, at) => [value, ((at + 1) / values.length) * 100]);
      const [least = 0] = values;
      return {
        name: PEER_TITLES[peer],
        type: "line",
        step: "end",
        symbol: "none",
        itemStyle: { color: COLORS[peer] },
        data: [[least, 0], ...data],
      };
    }),
  };
}

function line(
  measurements: readonly Measurement[],
  { metric, over }: Extract<Plot, { kind: "line" }>,
): Drawing {
  const variants = listVariants(measurements);
  return {
    xAxis: { ...axis(axisTitle(over)), type: "value" },
    yAxis: { ...axis(axisTitle(metric)), nameGap: 50, type: "value" },
    series: listPeers(measurements).map((peer) => ({
      name: PEER_TITLES[peer],
      type: "line",
      itemStyle: { color: COLORS[peer] },
      data: variants.map((variant) =>
        [over, metric].map((name) => drawnMedian(measurements, { variant, peer }, name)),
      ),
    })),
  };
}

function drawing(scenario: Drawn, measurements: readonly Measurement[], plot: Plot): Drawing {
  switch (plot.kind) {
    case "bars":
    case "points":
      return byVariant(scenario, measurements, plot);
    case "distribution":
      return distribution(measurements, plot.metric);
    case "line":
      return line(measurements, plot);
  }
}

/** Renders a plot as SVG text. */
export function renderPlot(
  scenario: Drawn,
  measurements: readonly Measurement[],
  plot: Plot,
): string {
  const options = { renderer: "svg", ssr: true, width: WIDTH, height: HEIGHT } as const;
  const chart = echarts.init(null, null, options);
  const isAlone = listPeers(measurements).length < 2;
  try {
    chart.setOption({
      animation: false,
      // The dark text needs a white background on dark pages.
      backgroundColor: "#ffffff",
      title: {
        text: `${scenario.title}: ${METRICS[plot.metric].title}`,
        textStyle: { fontSize: 14 },
      },
      ...(!isAlone && { legend: { right: 10, top: 4 } }),
      grid: { left: 80, right: 30, top: 50, bottom: 50 },
      ...drawing(scenario, measurements, plot),
    });
    return `${withoutCounters(chart.renderToSVGString())}\n`;
  } finally {
    chart.dispose();
  }
}

/**
 * Removes ECharts' per-process counters from classes and clip paths, so that a plot does not depend
 * on earlier ones. The classes are only used for mouse interaction.
 */
const withoutCounters = (svg: string): string =>
  svg
    .replace(/<style.*?<\/style>\n?/s, "")
    .replaceAll(/ class="zr[^"]*"/g, "")
    .replaceAll(/zr\d+-c/g, "clip");
