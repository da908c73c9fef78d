/** Throughput and latency of the cluster. */
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { formatClockTime, formatCount, formatDuration, formatRate } from "../view/formats";
import type { Load, LoadColumns } from "../view/load";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { useSize } from "./use-size";

const THROUGHPUT: readonly Series<Load>[] = [
  {
    title: "writes/s",
    colour: "--accent",
    isFilled: true,
    pick: (load) => load.writesPerSecond,
  },
  { title: "reads/s", colour: "--muted", pick: (load) => load.readsPerSecond },
];
const LATENCY: readonly Series<Load>[] = [
  { title: "write p50", colour: "--accent", pick: (load) => load.writeP50Ms },
  { title: "write p99", colour: "--accent", isDashed: true, pick: (load) => load.writeP99Ms },
  { title: "read p50", colour: "--muted", pick: (load) => load.readP50Ms },
  { title: "read p99", colour: "--muted", isDashed: true, pick: (load) => load.readP99Ms },
];

export function LoadPanel() {
  const { load } = usePage();
  const columns: LoadColumns = load.value;
  const now = columns.loads.at(-1);
  return (
    <Panel id="load" title="Load" note="client requests to all nodes">
      <dl class="tiles">
        <Tile title="writes/s" value={formatRate(now?.writesPerSecond ?? null)} />
        <Tile title="write p50" value={formatDuration(now?.writeP50Ms ?? null)} />
        <Tile title="write p99" value={formatDuration(now?.writeP99Ms ?? null)} />
        <Tile title="reads/s" value={formatRate(now?.readsPerSecond ?? null)} />
        <Tile title="disk syncs/s" value={formatRate(now?.syncsPerSecond ?? null)} />
        <Tile title="failed" value={formatCount(now?.failed ?? null)} />
      </dl>
      <Plot
        title="Throughput"
        unit="per second"
        times={columns.times}
        rows={columns.loads}
        series={THROUGHPUT}
        toText={formatRate}
      />
      <Plot
        title="Latency"
        unit="of the slowest node"
        times={columns.times}
        rows={columns.loads}
        series={LATENCY}
        toText={formatDuration}
      />
    </Panel>
  );
}

const Tile = ({ title, value }: { title: string; value: string }) => (
  <div class="tile">
    <dt>{title}</dt>
    <dd>{value}</dd>
  </div>
);

interface Series<Row> {
  readonly title: string;
  /** The name of a CSS custom property. */
  readonly colour: string;
  readonly isFilled?: boolean;
  readonly isDashed?: boolean;
  readonly pick: (row: Row) => number | null;
}

interface PlotProps<Row> {
  readonly title: string;
  readonly unit: string;
  /** **Units**: s since the epoch. */
  readonly times: readonly number[];
  readonly rows: readonly Row[];
  readonly series: readonly Series<Row>[];
  readonly toText: (value: number | null) => string;
}

const HEIGHT = 168;
/** The time axis grows from `min` to `max` as samples accumulate. */
const SHOWN_SECONDS = { min: 60, max: 300 };
const AXIS_WIDTH = 62;
const AXIS_HEIGHT = 28;
/** The top of the scale while the cluster is idle. */
const TOP_MIN = 1;
const FILL_OPACITY = 0.12;

/** A plot of the last minutes, drawn by uPlot in the colours of the theme. */
function Plot<Row>(props: PlotProps<Row>) {
  const { rows, series, times, title, unit, toText } = props;
  const box = useRef<HTMLDivElement>(null);
  const probe = useRef<HTMLSpanElement>(null);
  const plot = useRef<uPlot | null>(null);
  const { width } = useSize(box);
  useEffect(() => {
    if (box.current === null || probe.current === null || width === 0) return;
    const drawn = new uPlot(plotOptions(props, width, probe.current), [[]], box.current);
    plot.current = drawn;
    const redraw = () => drawn.redraw(false);
    const themeObserver = new MutationObserver(redraw);
    themeObserver.observe(document.documentElement, { attributeFilter: ["data-theme"] });
    const dark = matchMedia("(prefers-color-scheme: dark)");
    dark.addEventListener("change", redraw);
    return () => {
      themeObserver.disconnect();
      dark.removeEventListener("change", redraw);
      drawn.destroy();
      plot.current = null;
    };
  }, [width]);
  useEffect(() => {
    const columns = series.map(({ pick }) => rows.map(pick));
    plot.current?.setData([[...times], ...columns]);
  }, [rows, width]);
  const now = rows.at(-1);
  return (
    <figure class="plot">
      <figcaption>
        <h3>{title}</h3>
        <span class="plot-unit">{unit}</span>
        <ul class="plot-legend">
          {series.map(({ colour, isDashed, title: name, pick }) => (
            <li key={name}>
              <span
                class="plot-key"
                data-dashed={String(isDashed ?? false)}
                style={{ color: `var(${colour})` }}
              />
              {name} <b>{now === undefined ? "–" : toText(pick(now))}</b>
            </li>
          ))}
        </ul>
      </figcaption>
      <span ref={probe} hidden />
      <div ref={box} class="plot-box" style={{ height: HEIGHT }} aria-hidden="true" />
    </figure>
  );
}

/** The colour of a custom property in the current theme. */
function resolveColour(probe: HTMLElement, name: string): string {
  probe.style.color = `var(${name})`;
  return getComputedStyle(probe).color;
}

function plotOptions<Row>(
  { series, toText }: PlotProps<Row>,
  width: number,
  probe: HTMLElement,
): uPlot.Options {
  const font = `11px ${getComputedStyle(document.body).fontFamily}`;
  const axis = {
    font,
    stroke: () => resolveColour(probe, "--muted"),
    grid: { stroke: () => resolveColour(probe, "--line"), width: 1 },
    ticks: { show: false },
  };
  return {
    width,
    height: HEIGHT,
    legend: { show: false },
    cursor: { show: false },
    padding: [8, 26, 0, 0],
    scales: {
      x: { range: (_plot, min, max) => [max - secondsShown(min, max), max] },
      y: { range: (_plot, _min, max) => [0, Math.max(TOP_MIN, (max ?? 0) * 1.15)] },
    },
    axes: [
      { ...axis, size: AXIS_HEIGHT, space: 80, values: (_plot, splits) => splits.map(timeOfDay) },
      { ...axis, size: AXIS_WIDTH, space: 34, values: (_plot, splits) => splits.map(toText) },
    ],
    series: [
      {},
      ...series.map(({ colour, isDashed, isFilled, title }) => ({
        label: title,
        stroke: () => resolveColour(probe, colour),
        width: 1.5,
        points: { show: true, size: 4, filter: lonePoints },
        ...(isDashed && { dash: [3, 4] }),
        ...(isFilled && { fill: () => withOpacity(resolveColour(probe, colour)) }),
      })),
    ],
  };
}

/** Selects isolated samples, which a line would not show. */
const lonePoints: uPlot.Series.Points.Filter = (plot, series) => {
  const values = plot.data[series] ?? [];
  return [...values.keys()].filter(
    (at) => values[at] != null && values[at - 1] == null && values[at + 1] == null,
  );
};

const secondsShown = (first: number, last: number): number =>
  Math.min(SHOWN_SECONDS.max, Math.max(SHOWN_SECONDS.min, last - first));

const timeOfDay = (seconds: number): string => formatClockTime(seconds * 1_000).slice(0, 8);

/** Adds transparency to a computed colour, which has the form `rgb(…)`. */
const withOpacity = (colour: string): string =>
  colour.replace(/^rgb\((.*)\)$/, `rgba($1, ${FILL_OPACITY})`);
