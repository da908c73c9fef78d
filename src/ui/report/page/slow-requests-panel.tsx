/** The slow requests in a report's window, and where they waited. */

import { SLOW_REQUEST_MS } from "../../../model/limits";
import { nodeName } from "../../dashboard/live/node-names";
import { Panel } from "../../dashboard/panels/panel";
import { Table } from "../../dashboard/panels/table";
import { formatClockTime, formatCount, formatDuration } from "../../dashboard/view/formats";
import { slowRequestsOf, TIME_ZONE } from "./intervals";
import type { ReportModel } from "./report-model";

const PHASES = [
  ["total_ms", "Total"],
  ["queue_ms", "Queue"],
  ["sync_ms", "Own disk"],
  ["replication_ms", "Followers"],
  ["apply_ms", "Apply"],
  ["leader_ms", "Leader"],
] as const;
const HEADINGS = [
  "Ended",
  "Node",
  "Requests",
  ...PHASES.map(([, title]) => title),
  "Result of the slowest",
];

export function SlowRequestsPanel({ model }: { model: ReportModel }) {
  const { data } = model.content;
  if (data.nodes.every(({ load }) => load === null)) return null;
  const requests = slowRequestsOf(data);
  const threshold = formatDuration(SLOW_REQUEST_MS);
  const note = `${threshold} or longer: the slowest of each group, and what it waited for`;
  return (
    <Panel id="slow" title="Slow requests" note={note}>
      {requests.length === 0 ? (
        <p class="empty">
          The nodes that responded have no record of a request that took {threshold} or longer.
        </p>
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
      {requests.length > 0 && (
        <p class="aside">
          “Followers” is the wait for a quorum, which includes the network and the followers’ disks.
          The Disk plot shows the slowest disk. “Leader” is the wait for a write that was forwarded.
        </p>
      )}
    </Panel>
  );
}
