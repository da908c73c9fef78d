/** What each node reported about itself when the report was written. */
import type { SettingsAnswer } from "../../../client/index";
import { Findings } from "../../dashboard/panels/findings";
import { Panel } from "../../dashboard/panels/panel";
import { Table } from "../../dashboard/panels/table";
import { escapeInvisible, formatDuration } from "../../dashboard/view/formats";
import { sentence } from "../../dashboard/view/sentences";
import type { NodeRecords, ReportData } from "../data";
import { formatDateTime, TIME_ZONE } from "./intervals";

const nodeTitle = ({ id, name }: NodeRecords): string =>
  name === null ? `Node ${id}` : `Node ${name} · ID ${id}`;

const NODE_HEADINGS = ["Node", "Member", "Address", "Version", "Clock", "Records"];

export function NodesPanel({ data }: { data: ReportData }) {
  // Nothing can respond under the ID of a former member.
  const expected = data.nodes.filter(({ id }) => !data.members?.removed.includes(id));
  const responded = expected.filter((node) => node.responded).length;
  const created = `${formatDateTime(data.created_ms)} ${TIME_ZONE}`;
  const count = `${responded} of ${expected.length} responded at ${created}`;
  const note = responded > 0 ? count : "no data from a running node";
  return (
    <Panel id="nodes" title="Nodes" note={note}>
      {data.nodes.length > 0 && (
        <Table label="Nodes and their records" headings={NODE_HEADINGS} numbers={0}>
          {data.nodes.map((node) => (
            <tr key={node.id} data-silent={String(!node.responded && expected.includes(node))}>
              <td>{nodeTitle(node)}</td>
              <td>{describeMember(data, node.id)}</td>
              <td>{node.address ?? "unknown"}</td>
              <td>{node.version ?? "unknown"}</td>
              <td>{describeClock(node)}</td>
              <td class="prose">
                {describeRecords(node).map((line) => (
                  <p key={line}>{line}</p>
                ))}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {data.failed_sources.map(({ reason, source }) => (
        <p key={source} class="notice">
          <b>{source}</b> was not read: {reason}
        </p>
      ))}
    </Panel>
  );
}

function describeMember({ members }: ReportData, id: number): string {
  if (members === null) return "unknown";
  const member = members.members.find((one) => one.id === id);
  if (member !== undefined) return `${member.state} at ${member.peer_address}`;
  return members.removed.includes(id) ? "removed" : "not a member";
}

function describeClock({ clock, corrections }: NodeRecords): string {
  if (clock === null) return corrections.length > 0 ? "aligned with its peers" : "offset unknown";
  const uncertainty = formatDuration(clock.uncertainty_ms);
  if (clock.offset_ms === 0) return `within ${uncertainty}`;
  const direction = clock.offset_ms > 0 ? "ahead" : "behind";
  return `${formatDuration(Math.abs(clock.offset_ms))} ${direction} (±${uncertainty}), corrected`;
}

function describeRecords(node: NodeRecords): readonly string[] {
  const { directories, failure, omissions, transitions } = node;
  const [first, last] = [transitions[0], transitions.at(-1)].map(
    (one) => one && formatDateTime(one.wall_ms),
  );
  return [
    ...(failure === null ? [] : [`No response: ${failure}`]),
    first && last ? `${transitions.length} transitions from ${first} to ${last}` : "No transitions",
    ...directories.map((path) => `Read from ${path}`),
    ...omissions.map(({ part, reason }) => `Missing ${part}: ${reason}`),
  ];
}

export function DiagnosisPanel({ data }: { data: ReportData }) {
  if (data.nodes.every(({ why }) => why === null)) return null;
  return (
    <Panel id="diagnosis" title="Diagnosis" note="of each node, when the report was written">
      <div class="diagnoses">
        {data.nodes.map(
          (node) =>
            node.why && (
              <article key={node.id}>
                <h3>
                  {nodeTitle(node)} reports: {sentence(node.why.summary, node.name ?? node.id)}
                </h3>
                <Findings why={node.why} />
              </article>
            ),
        )}
      </div>
    </Panel>
  );
}

type Setting = SettingsAnswer["settings"][number];

export function SettingsPanel({ data }: { data: ReportData }) {
  const nodes = data.nodes.filter(({ settings }) => settings !== null);
  if (nodes.length === 0) return null;
  const all = nodes.flatMap(({ settings }) => settings?.settings ?? []);
  const names = [...new Set(all.map(({ name }) => name))];
  const isSet = (name: string) => all.some((one) => one.name === name && !one.is_default);
  const table = (label: string, shown: readonly string[]) => (
    <Table label={label} headings={["Flag", ...nodes.map(nodeTitle)]} numbers={0}>
      {shown.map((name) => (
        <tr key={name}>
          <td class="mono">--{name}</td>
          {nodes.map(({ id, settings }) => (
            <td key={id} class="setting">
              {describeSetting(settings?.settings.find((one) => one.name === name))}
            </td>
          ))}
        </tr>
      ))}
    </Table>
  );
  const defaults = names.filter((name) => !isSet(name));
  return (
    <Panel id="settings" title="Settings">
      {table("Flags that are set", names.filter(isSet))}
      <details class="chart-table">
        <summary>{defaults.length} flags have their default on every node</summary>
        {table("Flags that are not set", defaults)}
      </details>
    </Panel>
  );
}

function describeSetting(setting: Setting | undefined): string {
  if (setting === undefined) return "–";
  const { is_default, value } = setting;
  if (is_default) return value ? `${value} (default)` : "(default)";
  return value === null ? "(secret)" : escapeInvisible(value);
}
