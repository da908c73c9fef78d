/** The slow requests in a report's window, and where they waited. */
import { nodeName } from "../../dashboard/live/node-names";
import { Panel } from "../../dashboard/panels/panel";
import { Table } from "../../dashboard/panels/table";
import { formatClockTime, formatCount, formatDuration } from "../../dashboard/view/formats";
import { TIME_ZONE } from "./intervals";
import type { ReportModel } from "./report-model";

const PHASES = [
  ["total_ms", "Total"],
  ["queue_ms", "Queue"],
  ["sync_ms", "Disk"],
  ["replication_ms", "Quorum"],
  ["apply_ms", "Apply"],
  ["leader_ms", "Leader"],
] as const;
const HEADINGS = ["Ended", "Node", "Requests", ...PHASES.map(([, title]) => title), "Result"];

export function SlowRequestsPanel({ model }: { model: ReportModel }) {
  const { from_ms, nodes, to_ms } = model.content.data;
  if (nodes.every(({ load }) => load === null)) return null;
  const requests = nodes
    .flatMap(({ id, load }) => load?.slow_requests.map((one) => ({ ...one, node: id })) ?? [])
    .filter(({ wall_ms }) => wall_ms >= from_ms && wall_ms <= to_ms)
    .sort((a, b) => b.wall_ms - a.wall_ms);
  return (
    <Panel id="slow" title="Slow requests" note="the slowest of each group, and what it waited for">
      {requests.length === 0 ? (
        <p class="empty">The nodes that responded have no record of a slow request.</p>
      ) : (
        <Table label="Slow requests, newest first" headings={HEADINGS} numbers={PHASES.length + 2}>
          {requests.map((request) => (
            <tr key={`${request.node}-${request.kind}-${request.wall_ms}`}>
              <td class="mono">{formatClockTime(request.wall_ms, TIME_ZONE)}</td>
              <td class="number">{nodeName(request.node)}</td>
              <td class="number">
                {formatCount(request.count)} {request.kind}
                {request.count > 1 && "s"}
              </td>
              {PHASES.map(([field]) => (
                <td key={field} class="number">
                  {formatDuration(request[field] ?? null)}
                </td>
              ))}
              <td>{request.result}</td>
            </tr>
          ))}
        </Table>
      )}
    </Panel>
  );
}
