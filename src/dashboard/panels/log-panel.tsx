/** The progress of each node's log, and the entries of the chosen node. */
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { mayOperate, mayRead } from "../../client/admin/own-rights";
import type { LogItem } from "../../client/index";
import { attempt } from "../live/clients";
import { nowMs } from "../live/clock";
import { escapeInvisible, formatCount, truncate } from "../view/formats";
import {
  effectNote,
  entriesBehind,
  type LogBar,
  type LogRange,
  logBar,
  logScale,
} from "../view/log";
import type { NodeView } from "../view/node-view";
import { formatPreview } from "../view/values";
import { Choice } from "./choice";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { useIsVisible } from "./use-is-visible";

const RANGES = [
  { value: "all", title: "Whole log" },
  { value: 1_000, title: "Last 1,000" },
  { value: 100, title: "Last 100" },
] as const;

export function LogPanel() {
  const { cluster, leader, shownNode } = usePage();
  const range = useSignal<LogRange>("all");
  const nodes = cluster.nodes.value;
  const scale = logScale(
    nodes.flatMap(({ log }) => log ?? []),
    range.value,
  );
  const shown = shownNode.value;
  const lead = leader.value;
  const leaderFrame = lead === null ? null : (cluster.feedOf(lead.id)?.live.value ?? null);
  return (
    <Panel
      id="log"
      title="Log"
      note={`entries ${formatCount(scale.firstIndex + 1)} to ${formatCount(scale.lastIndex)}`}
      tools={
        <Choice
          label="Part of the log"
          options={RANGES}
          chosen={range.value}
          onChoose={(chosen) => {
            range.value = chosen;
          }}
        />
      }
    >
      <div class="log-columns">
        <div>
          <div class="log-bars">
            {nodes.map((node) => (
              <Bar
                key={node.id}
                node={node}
                bar={node.log && logBar(node.log, scale)}
                behind={entriesBehind(leaderFrame, node.id)}
              />
            ))}
          </div>
          <Legend />
        </div>
        {shown !== null && <NodeEntries node={shown} />}
      </div>
    </Panel>
  );
}

interface BarProps {
  readonly node: NodeView;
  readonly bar: LogBar | null;
  readonly behind: number | null;
}

function Bar({ bar, behind, node }: BarProps) {
  const { id, log, connectivity } = node;
  return (
    <div class="log-row" data-presence={connectivity}>
      <span class="log-name">Node {id}</span>
      {bar === null || log === null ? (
        <span class="log-numbers">no data</span>
      ) : (
        <>
          <span class="log-bar" aria-hidden="true">
            <Part kind="last" to={bar.last} />
            <Part kind="committed" to={bar.committed} />
            <Part kind="applied" to={bar.applied} />
            <Part kind="snapshot" to={bar.snapshot} />
          </span>
          <dl class="log-numbers">
            <Fact title="snapshot" value={log.snapshotIndex} />
            <Fact title="applied" value={log.appliedIndex} />
            <Fact title="committed" value={log.commitIndex} />
            <Fact title="last" value={log.lastIndex} />
            {behind !== null && behind > 0 && <Fact title="behind" value={behind} />}
          </dl>
        </>
      )}
    </div>
  );
}

const Part = ({ kind, to }: { kind: string; to: number }) =>
  to > 0 && <span class="log-part" data-kind={kind} style={{ width: `${to * 100}%` }} />;

const Fact = ({ title, value }: { title: string; value: number }) => (
  <div data-kind={title}>
    <dt>{title}</dt>
    <dd>{formatCount(value)}</dd>
  </div>
);

const Legend = () => (
  <ul class="legend log-legend" aria-hidden="true">
    {["snapshot", "applied", "committed", "last"].map((kind) => (
      <li key={kind}>
        <span class="log-key">
          <span class="log-part" data-kind={kind} />
        </span>
        {kind === "last" ? "not committed yet" : kind}
      </li>
    ))}
  </ul>
);

/** The entries of a node, or the reason why they cannot be shown. */
function NodeEntries({ node: { id, connectivity } }: { node: NodeView }) {
  const rights = usePage().cluster.rights.value;
  if (rights === null) return null;
  if (!mayOperate(rights) || !mayRead(rights, "")) {
    return <p class="empty">This account is not allowed to read log entries.</p>;
  }
  if (connectivity !== "live") return <p class="empty">The page is not connected to node {id}.</p>;
  return <LogEntries key={id} id={id} />;
}

const COMMAND_LENGTH = 120;
const ENTRIES_PER_PAGE = 50;
const VALUE_LENGTH = 60;
/** How often the entries are read again. */
const REFRESH_MS = 1_000;
const REFRESH_UNSEEN_MS = 5_000;

/** The committed log entries of one node, page by page. */
function LogEntries({ id }: { id: number }) {
  const element = useRef<HTMLElement>(null);
  const isVisible = useIsVisible(element);
  /** The first index of the page, or null to follow the end of the log. */
  const from = useSignal<number | null>(null);
  const firstIndex = useFirstIndex(id);
  const items = useEntries({ id, from: from.value, firstIndex, isVisible }).toReversed();
  const first = items.at(-1)?.index ?? 1;
  return (
    <section class="entries" ref={element} aria-label={`Entries of node ${id}`}>
      <header class="entries-head">
        <h3>Entries of node {id}</h3>
        <span class="panel-tools">
          <button
            type="button"
            disabled={first <= firstIndex}
            onClick={() => {
              from.value = Math.max(firstIndex, first - ENTRIES_PER_PAGE);
            }}
          >
            Older
          </button>
          <button
            type="button"
            disabled={from.value === null}
            onClick={() => {
              from.value = null;
            }}
          >
            Newest
          </button>
        </span>
      </header>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: Justification: it scrolls. */}
      <section class="scroll entries-scroll" tabIndex={0} aria-label="Entries, newest first">
        <table>
          <thead>
            <tr>
              <th scope="col" class="number">
                Index
              </th>
              <th scope="col" class="number">
                Term
              </th>
              <th scope="col">Command</th>
              <th scope="col">Value</th>
            </tr>
          </thead>
          <tbody>
            {items.map((item) => (
              <Entry key={item.index} item={item} />
            ))}
          </tbody>
        </table>
      </section>
      {firstIndex > 1 && first === firstIndex && (
        <p class="aside">The snapshot contains the entries before {formatCount(firstIndex)}.</p>
      )}
    </section>
  );
}

function Entry({ item }: { item: LogItem }) {
  const { command, index, key, term, took_effect } = item;
  const note = effectNote(item);
  const isInternal = key === null;
  return (
    <tr class={isInternal || took_effect === false ? "entry-own" : undefined}>
      <td class="number">{formatCount(index)}</td>
      <td class="number">{term}</td>
      <td class="mono">
        {truncate(escapeInvisible(command), COMMAND_LENGTH)}
        {note !== null && <span class="entry-note">{note}</span>}
      </td>
      <td class="mono entry-value">{isInternal ? "" : formatPreview(item, VALUE_LENGTH)}</td>
    </tr>
  );
}

/** The first entry that the node still has. */
function useFirstIndex(id: number): number {
  const { cluster } = usePage();
  return (cluster.feedOf(id)?.live.value?.log.base_index ?? 0) + 1;
}

interface EntriesQuery {
  readonly id: number;
  /** The first index of the page; null for the last page. */
  readonly from: number | null;
  readonly firstIndex: number;
  readonly isVisible: boolean;
}

/** A page of the log; the last page is read again when the log has grown. */
function useEntries({ firstIndex, from, id, isVisible }: EntriesQuery): readonly LogItem[] {
  const { cluster } = usePage();
  const items = useSignal<readonly LogItem[]>([]);
  const node = cluster.nodes.value.find((one) => one.id === id);
  const commitIndex = node?.log?.commitIndex ?? 0;
  const feed = cluster.feedOf(id);
  const origin = feed?.origin ?? null;
  const startIndex = Math.max(firstIndex, from ?? commitIndex - ENTRIES_PER_PAGE + 1);
  const everyMs = isVisible ? REFRESH_MS : REFRESH_UNSEEN_MS;
  const tick = from === null ? Math.floor(nowMs.value / everyMs) : 0;
  const lastQuery = useRef("");
  useEffect(() => {
    const query = `${origin} ${startIndex} ${commitIndex}`;
    if (node?.connectivity !== "live" || feed === null || lastQuery.current === query) return;
    lastQuery.current = query;
    void attempt(feed.client().log({ from: startIndex, limit: ENTRIES_PER_PAGE })).then((page) => {
      // The read fails if the log was compacted meanwhile. The next refresh uses the new start.
      if (!(page instanceof Error) && lastQuery.current === query) items.value = page.items;
    });
  }, [origin, from, tick, node?.connectivity]);
  return items.value;
}
