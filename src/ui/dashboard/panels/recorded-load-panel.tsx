/** The load of the cluster in a past period, with the values at one moment. */
import { useMemo } from "preact/hooks";
import { formatDuration, formatRate, formatSecond } from "../view/formats";
import {
  describeMissingLoad,
  loadAt,
  type NodeLoad,
  type RecordedLoad,
  toStaircase,
} from "../view/load-history";
import type { Interval } from "../view/transitions";
import { LATENCY, Plot, type Series, THROUGHPUT } from "./load-plot";
import { Panel } from "./panel";

const SYNCS: readonly Series<RecordedLoad>[] = [
  { title: "sync p50", colour: "--accent", pick: (load) => load.syncP50Ms },
  { title: "slowest sync", colour: "--accent", isDashed: true, pick: (load) => load.syncMaxMs },
];

interface RecordedLoadProps {
  /** One for each node. Their times must be on the clock of `shown`. */
  readonly nodes: readonly NodeLoad[];
  readonly shown: Interval;
  /** The moment that is marked, and whose values the legends show. */
  readonly atMs: number;
  readonly timeZone: string;
}

export function RecordedLoadPanel({ nodes, atMs, shown, timeZone }: RecordedLoadProps) {
  const columns = useMemo(() => toStaircase(nodes.map((one) => one.intervals)), [nodes]);
  const missing = describeMissingLoad(nodes, shown, (ms) => formatSecond(ms, timeZone));
  const plot = { columns, shown, timeZone, markedMs: atMs, current: loadAt(columns, atMs) };
  const slowest = { ...plot, unit: "of the slowest node", toText: formatDuration };
  return (
    <Panel
      id="load"
      title="Load"
      note="of all nodes, averaged over 5 s or a longer pause: a change can show that early or late"
    >
      {columns.times.length === 0 ? (
        <p>No node has supplied its load for this period.</p>
      ) : (
        <>
          {missing !== null && <p class="aside missing-load">{missing}</p>}
          <Plot
            {...plot}
            title="Throughput"
            unit="per second"
            series={THROUGHPUT}
            toText={formatRate}
          />
          <Plot {...slowest} title="Latency" series={LATENCY} />
          <Plot {...slowest} title="Disk" series={SYNCS} />
        </>
      )}
    </Panel>
  );
}
