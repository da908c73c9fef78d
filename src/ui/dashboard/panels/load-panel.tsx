/** Throughput and latency of the cluster, now and in the last hour. */

import { useSignal } from "@preact/signals";
import { useFreshness } from "../live/freshness";
import { nodeName } from "../live/node-names";
import { formatDuration, formatRate, formatSecond } from "../view/formats";
import { formatTotals } from "../view/load";
import { describeMissingLoad, HISTORY_MS } from "../view/load-history";
import { Choice } from "./choice";
import { LATENCY, Plot, THROUGHPUT } from "./load-plot";
import { usePage } from "./page-context";
import { Panel } from "./panel";

const RANGES = [
  { title: "5 min", value: 300_000 },
  { title: "1 h", value: HISTORY_MS },
];
/** The time axis grows from this length to the chosen range as samples accumulate. */
const SHOWN_MS_MIN = 60_000;

export function LoadPanel() {
  const { cluster, load, plottedLoad } = usePage();
  const rangeMs = useSignal(HISTORY_MS);
  const last = load.value.loads.at(-1);
  const now = cluster.feeds.value.some((feed) => cluster.isFresh(feed)) ? last : undefined;
  const lastFrameAtMs = Math.max(...cluster.feeds.value.map((feed) => feed.lastFrameAtMs.value));
  useFreshness("the load", last === undefined ? null : lastFrameAtMs);
  const columns = plottedLoad.value;
  const toMs = (columns.times.at(-1) ?? Date.now() / 1_000) * 1_000;
  const knownMs = toMs - (columns.times[0] ?? Number.POSITIVE_INFINITY) * 1_000;
  const fromMs = toMs - Math.min(rangeMs.value, Math.max(SHOWN_MS_MIN, knownMs));
  const plot = { columns, current: now, shown: { fromMs, toMs } };
  const nodes = cluster.nodes.value.map(({ id }) => ({
    name: nodeName(id),
    intervals: cluster.feedOf(id)?.loadHistory.value ?? [],
  }));
  // The page has its own samples from then on.
  const sampledFromMs = (load.value.times[0] ?? Number.POSITIVE_INFINITY) * 1_000;
  const past = { fromMs, toMs: Math.min(toMs, sampledFromMs) };
  const missing = describeMissingLoad(nodes, past, formatSecond);
  const tools = (
    <Choice
      label="Range of the plots"
      options={RANGES}
      chosen={rangeMs.value}
      onChoose={(range) => (rangeMs.value = range)}
    />
  );
  return (
    <Panel id="load" title="Load" note="client requests to the nodes that respond" tools={tools}>
      <p class="aside totals">{formatTotals(cluster.store.value, now?.watches ?? null)}</p>
      <dl class="tiles">
        <Tile title="writes/s" value={formatRate(now?.writesPerSecond ?? null)} />
        <Tile title="write p50" value={formatDuration(now?.writeP50Ms ?? null)} />
        <Tile title="write p99" value={formatDuration(now?.writeP99Ms ?? null)} />
        <Tile title="reads/s" value={formatRate(now?.readsPerSecond ?? null)} />
        <Tile title="disk syncs/s" value={formatRate(now?.syncsPerSecond ?? null)} />
        <Tile title="failed/s" value={formatRate(now?.failedPerSecond ?? null)} />
      </dl>
      {missing !== null && <p class="aside missing-load">{missing}</p>}
      <Plot
        {...plot}
        title="Throughput"
        unit="per second"
        series={THROUGHPUT}
        toText={formatRate}
      />
      <Plot
        {...plot}
        title="Latency"
        unit="of the slowest node"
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
