/** The dashboard's panels, showing the moment that the user has chosen. */

import { useMemo } from "preact/hooks";
import { nodeName } from "../../dashboard/live/node-names";
import { Choice } from "../../dashboard/panels/choice";
import { ClusterFigure, type LinkState } from "../../dashboard/panels/cluster-figure";
import { Panel } from "../../dashboard/panels/panel";
import { RecordedLoadPanel } from "../../dashboard/panels/recorded-load-panel";
import { Statecharts } from "../../dashboard/panels/statecharts";
import { formatClockTime } from "../../dashboard/view/formats";
import { isOpen } from "../../dashboard/view/transitions";
import { isMember, isRecorded, machinesAt, nodeAt, transitionsUntil } from "./history";
import { TIME_ZONE } from "./intervals";
import type { ReportModel } from "./report-model";

export function PastCluster({ model }: { model: ReportModel }) {
  const { chosenNode, histories } = model;
  const atMs = model.atMs.value;
  const machinesById = new Map(
    histories
      .filter((history) => isRecorded(history, atMs))
      .map((history) => [history.records.id, machinesAt(history, atMs)]),
  );
  const linkState = (from: number, to: number): LinkState | null => {
    const link = machinesById.get(from)?.find(({ machine }) => machine === `link/${to}`);
    if (link === undefined) return null;
    if (!isOpen(link.state)) return { flow: null, fault: link.state };
    // A link stays open until its silence times out.
    const isSilent = model.lostLinks.some(
      ({ fromMs, node, peer, toMs }) =>
        node === from && peer === to && fromMs <= atMs && atMs < toMs,
    );
    return { flow: null, fault: isSilent ? "silent" : null };
  };
  return (
    <Panel id="cluster" title="Cluster" note={`at ${formatClockTime(atMs, TIME_ZONE)}`}>
      <ClusterFigure
        nodes={histories
          .filter((history) => isMember(history, atMs))
          .map((history) => nodeAt(history, atMs))}
        linkState={linkState}
        shownId={chosenNode.value}
        onChoose={(id) => (chosenNode.value = id)}
      />
    </Panel>
  );
}

export function PastLoad({ model }: { model: ReportModel }) {
  const nodes = useMemo(
    () =>
      model.histories.map(({ records: { id, load, name } }) => ({
        name: name ?? `${id}`,
        intervals: load?.intervals ?? [],
      })),
    [],
  );
  return (
    <RecordedLoadPanel
      nodes={nodes}
      shown={model.shown.value}
      atMs={model.atMs.value}
      timeZone={TIME_ZONE}
    />
  );
}

export function PastStatecharts({ model }: { model: ReportModel }) {
  const history = model.shownHistory.value;
  const atMs = model.atMs.value;
  if (history === undefined) return null;
  const { id } = history.records;
  const machines = machinesAt(history, atMs);
  const options = model.histories.map(({ records }) => ({
    value: records.id,
    title: `Node ${nodeName(records.id)}`,
  }));
  return (
    <Statecharts
      nodeId={id}
      nodeChoice={
        <Choice
          label="Node"
          options={options}
          chosen={id}
          onChoose={(chosen) => (model.chosenNode.value = chosen)}
        />
      }
      machines={machines}
      transitions={transitionsUntil(history, atMs)}
      chosen={model.machine}
      draw={(name) => model.draw(name)}
    >
      {!isRecorded(history, atMs) && (
        <p class="aside">
          The report has no records of node {nodeName(id)} at this moment.
          {machines.length > 0 && " These are its last known states."}
        </p>
      )}
    </Statecharts>
  );
}
