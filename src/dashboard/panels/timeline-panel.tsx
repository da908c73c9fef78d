/** The transitions of all nodes by wall-clock time. */
import { useSignal } from "@preact/signals";
import { useCallback, useMemo, useRef } from "preact/hooks";
import type { Transition } from "../../client/index";
import { wallMs } from "../live/clock";
import { formatClockTime } from "../view/formats";
import {
  axisTicks,
  filterByMachine,
  formatStep,
  type Interval,
  kindOf,
  positionInInterval,
  type RoleSpan,
  roleSpans,
  within,
} from "../view/transitions";
import { Choice } from "./choice";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { useSize } from "./use-size";

const RANGES = [
  { value: 30_000, title: "30 s" },
  { value: 120_000, title: "2 min" },
  { value: 600_000, title: "10 min" },
] as const;

export function TimelinePanel() {
  const { cluster } = usePage();
  const rangeMs = useSignal<number>(120_000);
  const kind = useSignal<string | null>(null);
  const pointedAt = useSignal<Transition | null>(null);
  const all = cluster.transitions.value;
  const kinds = [...new Set(all.map(({ machine }) => kindOf(machine)))].sort();
  const filtered = useMemo(() => filterByMachine(all, kind.value), [all, kind.value]);
  const shown = { fromMs: wallMs.value - rangeMs.value, toMs: wallMs.value };
  const lanes = useLanes(filtered, shown);
  const onPoint = useCallback((transition: Transition | null) => {
    pointedAt.value = transition;
  }, []);
  // The lanes are redrawn on every tick, but the list only when it changes.
  const list = useMemo(
    () => <TransitionList transitions={filtered} pointedAt={pointedAt.value} onPoint={onPoint} />,
    [filtered, pointedAt.value],
  );
  return (
    <Panel
      id="timeline"
      title="Timeline"
      note={`${filtered.length} transitions`}
      tools={
        <>
          <MachineKinds kinds={kinds} chosen={kind.value} onChoose={(one) => (kind.value = one)} />
          <Choice
            label="Time range"
            options={RANGES}
            chosen={rangeMs.value}
            onChoose={(range) => (rangeMs.value = range)}
          />
        </>
      }
    >
      <TimelineFigure lanes={lanes} shown={shown} pointedAt={pointedAt.value} onPoint={onPoint} />
      <TimelineLegend />
      {list}
    </Panel>
  );
}

function useLanes(filtered: readonly Transition[], shown: Interval): readonly Lane[] {
  const { cluster } = usePage();
  return cluster.nodes.value.map(({ id }) => {
    const feed = cluster.feedOf(id);
    return {
      id,
      spans: roleSpans(feed?.transitions.value ?? [], feed?.outages.value ?? [], shown, {
        others: cluster.transitions.value.filter(({ node }) => node !== id),
        state: feed?.live.value?.state ?? null,
      }),
      transitions: within(
        filtered.filter(({ node }) => node === id),
        shown,
      ),
    };
  });
}

interface MachineKindsProps {
  readonly kinds: readonly string[];
  readonly chosen: string | null;
  readonly onChoose: (kind: string | null) => void;
}

function MachineKinds({ chosen, kinds, onChoose }: MachineKindsProps) {
  return (
    <label>
      <span class="unseen">Machines</span>
      <select
        value={chosen ?? ""}
        onChange={({ currentTarget }) => onChoose(currentTarget.value || null)}
      >
        <option value="">all machines</option>
        {kinds.map((kind) => (
          <option key={kind} value={kind}>
            {kind}
          </option>
        ))}
      </select>
    </label>
  );
}

interface Lane {
  readonly id: number;
  readonly spans: readonly RoleSpan[];
  readonly transitions: readonly Transition[];
}

interface TimelineFigureProps {
  readonly lanes: readonly Lane[];
  readonly shown: Interval;
  readonly pointedAt: Transition | null;
  readonly onPoint: (transition: Transition | null) => void;
}

const LANE_HEIGHT = 48;
const LABEL_WIDTH = 66;
const AXIS_HEIGHT = 22;
const BAND = { top: 6, height: 18 };
const MARKS_TOP = 34;
/** The space that the label of a band needs. **Units**: CSS pixels. */
const labelWidth = (label: string): number => 16 + 6.5 * label.length;

/** A lane for each node: its role as a band, every transition as a mark. */
function TimelineFigure({ lanes, onPoint, pointedAt, shown }: TimelineFigureProps) {
  const box = useRef<HTMLDivElement>(null);
  const width = useSize(box).width || 800;
  const height = lanes.length * LANE_HEIGHT + AXIS_HEIGHT;
  const timeToX = (atMs: number) =>
    LABEL_WIDTH + positionInInterval(atMs, shown) * (width - LABEL_WIDTH);
  return (
    <div ref={box} class="timeline-box">
      <svg class="timeline" viewBox={`0 0 ${width} ${height}`} style={{ height }} role="img">
        <title>{describeLanes(lanes)}</title>
        {axisTicks(shown).map((age) => (
          <Tick key={age} x={timeToX(shown.toMs - age)} height={height} age={age} />
        ))}
        {lanes.map((lane, at) => (
          <g key={lane.id} transform={`translate(0 ${at * LANE_HEIGHT})`}>
            <text class="lane-name" x="0" y={BAND.top + 13}>
              Node {lane.id}
            </text>
            {lane.spans.map((span) => (
              <Band
                key={span.fromMs}
                span={span}
                left={timeToX(span.fromMs)}
                right={timeToX(span.toMs)}
              />
            ))}
            {lane.transitions.map((one) => (
              <Mark
                key={one.seq}
                x={timeToX(one.wall_ms)}
                transition={one}
                isPointedAt={one.seq === pointedAt?.seq && one.node === pointedAt.node}
                onPoint={onPoint}
              />
            ))}
          </g>
        ))}
      </svg>
    </div>
  );
}

const describeLanes = (lanes: readonly Lane[]): string =>
  lanes
    .map(({ id, spans, transitions }) => {
      const now = spans.at(-1)?.role ?? "unknown";
      return `Node ${id}: ${now} now, ${transitions.length} transitions in view`;
    })
    .join("; ");

const seconds = (age: number): string =>
  age === 0 ? "now" : age < 60_000 ? `${age / 1_000} s` : `${age / 60_000} min`;

function Tick({ age, height, x }: { x: number; height: number; age: number }) {
  return (
    <g class="tick">
      <line x1={x} x2={x} y1={0} y2={height - AXIS_HEIGHT} />
      <text x={x} y={height - 6} text-anchor={age === 0 ? "end" : "middle"}>
        {seconds(age)}
      </text>
    </g>
  );
}

function Band({ left, right, span }: { span: RoleSpan; left: number; right: number }) {
  const { role, term } = span;
  const width = Math.max(right - left, 1.5);
  const label = role === "lost" ? "no response" : role === "leader" ? `leader, term ${term}` : role;
  return (
    <g class="band" data-role={role}>
      <rect x={left} y={BAND.top} width={width} height={BAND.height} rx={Math.min(4, width / 2)} />
      {width >= labelWidth(label) && (
        <text x={left + 8} y={BAND.top + 13}>
          {label}
        </text>
      )}
    </g>
  );
}

interface MarkProps {
  readonly x: number;
  readonly transition: Transition;
  readonly isPointedAt: boolean;
  readonly onPoint: (transition: Transition | null) => void;
}

/** Each kind of machine has a shape, because colour alone is not accessible. */
const SHAPES: Readonly<Record<string, string>> = {
  raft: "M0-5A5 5 0 1 1 0 5A5 5 0 1 1 0-5Z",
  replicator: "M0-5.5 5.5 0 0 5.5-5.5 0Z",
  link: "M-4-4H4V4H-4Z",
  acceptance: "M-4-4H4V4H-4ZM-2-2V2H2V-2Z",
  compaction: "M0-5 5 4H-5Z",
  membership: "M-1.5-5H1.5V-1.5H5V1.5H1.5V5H-1.5V1.5H-5V-1.5H-1.5Z",
  recovery: "M-5-4H5L0 5Z",
  enrollment: "M-4-5 5 0-4 5Z",
};

function Mark({ isPointedAt, onPoint, transition, x }: MarkProps) {
  const kind = kindOf(transition.machine);
  return (
    <path
      class="mark-at"
      data-kind={kind}
      data-pointed={String(isPointedAt)}
      d={SHAPES[kind] ?? SHAPES.link}
      transform={`translate(${x.toFixed(1)} ${MARKS_TOP})${isPointedAt ? " scale(1.5)" : ""}`}
      onPointerEnter={() => onPoint(transition)}
      onPointerLeave={() => onPoint(null)}
    />
  );
}

/** The legend of the shapes. */
function TimelineLegend() {
  return (
    <ul class="legend" aria-hidden="true">
      {Object.entries(SHAPES).map(([kind, shape]) => (
        <li key={kind}>
          <svg viewBox="-7 -7 14 14" aria-hidden="true">
            <path class="mark-at" data-kind={kind} d={shape} />
          </svg>
          {kind}
        </li>
      ))}
    </ul>
  );
}

/** Older transitions are available from `/v1/inspect/transitions`. */
const ROWS_MAX = 120;

interface TransitionListProps {
  readonly transitions: readonly Transition[];
  readonly pointedAt: Transition | null;
  readonly onPoint: (transition: Transition | null) => void;
}

/** A list of transitions, the newest first. */
function TransitionList({ onPoint, pointedAt, transitions }: TransitionListProps) {
  const newest = transitions.slice(-ROWS_MAX).reverse();
  const rows = pointedAt === null || newest.includes(pointedAt) ? newest : [pointedAt, ...newest];
  if (rows.length === 0) return <p class="empty">There are no transitions yet.</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: Justification: it scrolls.
    <section class="scroll transition-list" tabIndex={0} aria-label="Transitions, newest first">
      <ol>
        {rows.map((one) => (
          <li
            key={`${one.node}-${one.seq}-${one.wall_ms}`}
            data-pointed={String(one === pointedAt)}
            data-machine={one.machine}
            onPointerEnter={() => onPoint(one)}
            onPointerLeave={() => onPoint(null)}
          >
            <time class="mono">{formatClockTime(one.wall_ms)}</time>
            <span class="transition-node">node {one.node}</span>
            <span class="transition-machine">{one.machine}</span>
            <span class="transition-step">{formatStep(one)}</span>
            <span class="transition-event mono">{one.event}</span>
            <span class="transition-reason">{one.reason}</span>
          </li>
        ))}
      </ol>
    </section>
  );
}
