/** The logs of all nodes, with equal indexes above each other. */
import { useLayoutEffect, useRef } from "preact/hooks";
import { Panel } from "../../dashboard/panels/panel";
import type { Cell, SceneNode } from "../engine/scene";
import type { PanelProps } from "./panel-props";

const TERM_COLOURS = 5;
const STATUSES: Readonly<Record<Cell["status"], string>> = {
  unsynced: "only in memory",
  stored: "on disk",
  committed: "known to be committed",
};

export function LogsPanel({ scene }: PanelProps) {
  const { firstIndex, lastIndex, nodes } = scene;
  const scroll = useRef<HTMLElement>(null);
  useLayoutEffect(
    () => scroll.current?.scrollTo({ left: scroll.current.scrollWidth }),
    [lastIndex],
  );
  const length = Math.max(1, lastIndex - firstIndex + 1);
  const indexes = Array.from({ length }, (_, offset) => firstIndex + offset);
  return (
    <Panel id="logs" title="Logs" note="no-op, setup and config are the cluster's own entries">
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: Justification: it scrolls. */}
      <section ref={scroll} class="scroll logs-scroll" tabIndex={0} aria-label="Entries by node">
        <table class="logs">
          <thead>
            <tr>
              <th scope="col">Index</th>
              {indexes.map((index) => (
                <th key={index} scope="col">
                  {index}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {nodes.map((node) => (
              <Row key={node.id} node={node} indexes={indexes} />
            ))}
          </tbody>
        </table>
      </section>
      <ul class="logs-legend">
        {Object.entries(STATUSES).map(([status, title]) => (
          <li key={status}>
            <span class="cell" data-status={status} data-colour={1} />
            {title}
          </li>
        ))}
      </ul>
    </Panel>
  );
}

function Row({ indexes, node }: { node: SceneNode; indexes: readonly number[] }) {
  const { baseIndex, cells, id, process, role, snapshotIndex } = node;
  const compacted = indexes.filter((index) => index <= baseIndex).length;
  const note = process !== "running" ? process : role === "leader" ? role : null;
  return (
    <tr>
      <th scope="row">
        Node {id}
        {note !== null && <small data-note={note}>{note}</small>}
        {snapshotIndex > 0 && <small>snapshot to {snapshotIndex}</small>}
      </th>
      {compacted > 0 && (
        <td colSpan={compacted}>
          <span class="cell cell-snapshot">snapshot</span>
        </td>
      )}
      {indexes.slice(compacted).map((index) => {
        const cell = cells.find((one) => one.index === index);
        return <td key={index}>{cell ? <Entry cell={cell} /> : <span class="cell" />}</td>;
      })}
    </tr>
  );
}

const Entry = ({ cell: { isInternal, status, term, text } }: { cell: Cell }) => (
  <span class="cell" data-status={status} data-colour={term % TERM_COLOURS} data-own={isInternal}>
    <b>{text}</b> <small>term {term}</small>
    <span class="unseen">, {STATUSES[status]}</span>
  </span>
);
