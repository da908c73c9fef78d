/** Draws the statecharts of the chosen node with the dashboard's figure. */
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { ChartFigure, ChartTable } from "../../dashboard/panels/chart-figure";
import { Choice } from "../../dashboard/panels/choice";
import { Panel } from "../../dashboard/panels/panel";
import { useIsVisible } from "../../dashboard/panels/use-is-visible";
import { type DrawnChart, drawChart } from "../live/charts";
import { NodeChoice } from "./actions-panel";
import { chosenNode, type PanelProps } from "./panel-props";

interface Machine {
  readonly value: string;
  readonly title: string;
  readonly chart: string;
  /** Null while the node is down. */
  readonly state: string | null;
}

function machinesOf({ run: { world } }: PanelProps, id: number): readonly Machine[] {
  const { compaction, nodes } = world.narrator;
  const record = world.sim.node(id).running === null ? undefined : nodes.get(id);
  const replicators = [...(record?.context.leadership?.progress ?? [])].map(
    ([peer, { state }]) => ({
      value: `replicator/${peer}`,
      title: `Replication to ${peer}`,
      chart: "replicator",
      state,
    }),
  );
  const snapshots = (record && compaction.get(id)) ?? null;
  return [
    { value: "raft", title: "Role", chart: "raft", state: record?.state ?? null },
    { value: "compaction", title: "Snapshots", chart: "compaction", state: snapshots },
    ...replicators,
  ];
}

export function ChartPanel(props: PanelProps & { layoutWorker: string }) {
  const wanted = useSignal("raft");
  const node = chosenNode(props);
  const machines = machinesOf(props, node?.id ?? 1);
  const machine = machines.find(({ value }) => value === wanted.value) ?? machines[0];
  const element = useRef<HTMLDivElement>(null);
  const drawn = useChart(useIsVisible(element) ? machine?.chart : undefined, props.layoutWorker);
  if (node === undefined || machine === undefined) return null;
  const last = machine.chart === "raft" ? node.transition : null;
  const summary = `node ${node.id}: ${machine.state ?? "not running"}`;
  return (
    <Panel
      id="chart"
      title="Statecharts"
      note={summary}
      tools={
        <>
          <NodeChoice {...props} label="Node to inspect" />
          <Choice
            label="Machine"
            options={machines}
            chosen={machine.value}
            onChoose={(value) => {
              wanted.value = value;
            }}
          />
        </>
      }
    >
      <div ref={element}>
        {drawn === null || drawn instanceof Error ? (
          <p class="empty chart-empty">
            {drawn ? "The chart failed to load." : "Drawing the chart…"}
          </p>
        ) : (
          <>
            <ChartFigure
              drawn={drawn}
              state={machine.state}
              last={last}
              label={`The ${machine.chart} chart of ${summary}`}
            />
            <ChartTable transitions={drawn.chart.transitions} />
          </>
        )}
      </div>
    </Panel>
  );
}

/** Returns the named chart, or the previous one until its layout is ready. */
function useChart(name: string | undefined, workerUrl: string): DrawnChart | Error | null {
  const drawn = useSignal<DrawnChart | Error | null>(null);
  useEffect(() => {
    let isCurrent = true;
    const show = (result: DrawnChart | Error) => {
      if (isCurrent) drawn.value = result;
    };
    if (name !== undefined) drawChart(name, workerUrl).then(show, (cause) => show(Error(cause)));
    return () => {
      isCurrent = false;
    };
  }, [name]);
  return drawn.value;
}
