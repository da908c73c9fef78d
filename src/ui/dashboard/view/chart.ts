/** Converts a statechart to a layout graph and to shapes, and finds its active parts. */
import type { ElkExtendedEdge, ElkNode, ElkPoint } from "elkjs/lib/elk-api";
import type { ChartAnswer, Transition } from "../../../client/index";

type ChartState = ChartAnswer["states"][number];
export type ChartTransition = ChartAnswer["transitions"][number];

/** All transitions from one state to another. */
export interface Arrow {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly transitions: readonly ChartTransition[];
  /** The lines of its label. */
  readonly lines: readonly ArrowLine[];
}

export interface ArrowLine {
  readonly text: string;
  /** Timers get a distinct style, which saves the space of the "after" prefix. */
  readonly isTimer: boolean;
}

/** Further events on an arrow are summarized as "and N more". */
const LINES_MAX = 3;
const CHARACTER_WIDTH = 7.2;
export const LINE_HEIGHT = 15;
const STATE_HEIGHT = 34;
const STATE_CHARACTER_WIDTH = 8.6;
const STATE_MARGIN = 34;
export const TITLE_HEIGHT = 30;

/** ELK does not pass these on to nested states, so each parent state repeats them. */
const PLACEMENT = {
  "elk.spacing.nodeNode": "20",
  "elk.spacing.edgeNode": "12",
  "elk.spacing.edgeEdge": "9",
  "elk.spacing.edgeLabel": "3",
  "elk.layered.spacing.nodeNodeBetweenLayers": "14",
  "elk.layered.spacing.edgeNodeBetweenLayers": "10",
  "elk.layered.spacing.edgeEdgeBetweenLayers": "7",
  "elk.layered.nodePlacement.strategy": "LINEAR_SEGMENTS",
} as const;

const LAYOUT = {
  "elk.algorithm": "layered",
  // From left to right, a chart with readable labels is wider than a desktop screen.
  "elk.direction": "DOWN",
  "elk.hierarchyHandling": "INCLUDE_CHILDREN",
  "elk.edgeRouting": "ORTHOGONAL",
  // States are declared in the order of the Raft paper, so only backward edges are reversed.
  "elk.layered.cycleBreaking.strategy": "MODEL_ORDER",
  "elk.layered.considerModelOrder.strategy": "NODES_AND_EDGES",
  "elk.json.shapeCoords": "ROOT",
  "elk.json.edgeCoords": "ROOT",
} as const;

/** Groups the transitions of a chart into arrows, in declaration order. */
export function buildArrows({ transitions }: ChartAnswer): readonly Arrow[] {
  const between = new Map<string, ChartTransition[]>();
  for (const transition of transitions) {
    if (transition.to === null) continue;
    const id = `${transition.from}>${transition.to}`;
    between.set(id, [...(between.get(id) ?? []), transition]);
  }
  return [...between].map(([id, taken]) => ({
    id,
    from: taken[0]?.from ?? "",
    to: taken[0]?.to ?? "",
    transitions: taken,
    lines: labelLines(taken),
  }));
}

function labelLines(transitions: readonly ChartTransition[]): readonly ArrowLine[] {
  const titles = [...new Set(transitions.map(eventTitle))];
  const lines = titles.map((title) => ({
    text: title.replace(TIMER, ""),
    isTimer: TIMER.test(title),
  }));
  if (lines.length <= LINES_MAX) return lines;
  const more = { text: `and ${lines.length - LINES_MAX + 1} more`, isTimer: false };
  return [...lines.slice(0, LINES_MAX - 1), more];
}

const TIMER = /^after /;

/** An eventless transition is labelled with its guard. */
export const eventTitle = ({ event, guard }: ChartTransition): string =>
  event === "" ? `[${guard ?? "at once"}]` : event;

/** Builds the ELK input graph, with nested nodes for nested states. */
export function layoutInput(chart: ChartAnswer, arrows: readonly Arrow[]): ElkNode {
  const root = chart.states.find(({ parent }) => parent === null);
  return {
    id: "chart",
    layoutOptions: { ...LAYOUT, ...PLACEMENT, "elk.padding": padding(4, 4) },
    children: chart.states
      .filter(({ parent }) => parent === root?.id)
      .map((top) => box(chart, top)),
    edges: arrows.filter(({ from, to }) => from !== root?.id && to !== root?.id).map(edge),
  };
}

const padding = (top: number, side: number): string =>
  `[top=${top},left=${side},bottom=${side},right=${side}]`;

/** The width of a box that holds only `title`. */
export const stateWidth = (title: string): number =>
  title.length * STATE_CHARACTER_WIDTH + STATE_MARGIN;

function box(chart: ChartAnswer, state: ChartState): ElkNode {
  const inner = chart.states.filter(({ parent }) => parent === state.id);
  const width = stateWidth(state.key);
  if (inner.length === 0) return { id: state.id, width, height: STATE_HEIGHT };
  return {
    id: state.id,
    layoutOptions: {
      ...PLACEMENT,
      // This puts the initial state on top. ELK fails with MODEL_ORDER inside a parent state.
      "elk.layered.cycleBreaking.strategy": "DEPTH_FIRST",
      "elk.padding": padding(TITLE_HEIGHT + 6, 12),
      "elk.nodeSize.constraints": "MINIMUM_SIZE",
      "elk.nodeSize.minimum": `(${width}, ${STATE_HEIGHT})`,
    },
    children: inner.map((child) => box(chart, child)),
  };
}

function edge({ from, id, lines, to }: Arrow): ElkExtendedEdge {
  const text = lines.map((line) => line.text);
  const width = Math.max(...text.map(({ length }) => length)) * CHARACTER_WIDTH + 6;
  const label = { text: text.join("\n"), width, height: lines.length * LINE_HEIGHT };
  return { id, sources: [from], targets: [to], labels: [label] };
}

export interface StateShape {
  readonly id: string;
  readonly title: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly isCompound: boolean;
  readonly isFinal: boolean;
  /** Whether it is the initial state of its parent. */
  readonly isInitial: boolean;
}

export interface ArrowShape {
  readonly arrow: Arrow;
  readonly path: string;
  readonly label: { readonly x: number; readonly y: number } | null;
}

export interface ChartShapes {
  readonly width: number;
  readonly height: number;
  /** Parents come before their children. */
  readonly states: readonly StateShape[];
  readonly arrows: readonly ArrowShape[];
}

const CORNER_RADIUS = 6;

/** Combines the positions from the layout with the chart's states and arrows. */
export function chartShapes(
  chart: ChartAnswer,
  arrows: readonly Arrow[],
  layout: ElkNode,
): ChartShapes {
  const initial = new Set(chart.states.map((state) => state.initial));
  const states = descendants(layout).flatMap((node) => {
    const state = chart.states.find(({ id }) => id === node.id);
    if (state === undefined) return [];
    const { height = 0, width = 0, x = 0, y = 0 } = node;
    return {
      id: state.id,
      title: state.key,
      x,
      y,
      width,
      height,
      isCompound: (node.children?.length ?? 0) > 0,
      isFinal: state.type === "final",
      isInitial: initial.has(state.id),
    };
  });
  const shapes = (layout.edges ?? []).flatMap((edge) => {
    const arrow = arrows.find(({ id }) => id === edge.id);
    const [section] = edge.sections ?? [];
    if (arrow === undefined || section === undefined) return [];
    const points = [section.startPoint, ...(section.bendPoints ?? []), section.endPoint];
    const [label] = edge.labels ?? [];
    const position = label && { x: label.x ?? 0, y: label.y ?? 0 };
    return { arrow, path: roundedPath(points), label: position ?? null };
  });
  return { width: layout.width ?? 0, height: layout.height ?? 0, states, arrows: shapes };
}

const descendants = (node: ElkNode): readonly ElkNode[] =>
  (node.children ?? []).flatMap((child) => [child, ...descendants(child)]);

/** Returns an SVG path through the points, with rounded corners. */
export function roundedPath(points: readonly ElkPoint[]): string {
  const text = ({ x, y }: ElkPoint) => `${Math.round(x * 10) / 10} ${Math.round(y * 10) / 10}`;
  return points
    .map((corner, at) => {
      const before = points[at - 1];
      const after = points[at + 1];
      if (before === undefined) return `M${text(corner)}`;
      if (after === undefined) return `L${text(corner)}`;
      return `L${text(towards(corner, before))}Q${text(corner)} ${text(towards(corner, after))}`;
    })
    .join("");
}

/** Returns the point between `corner` and `other` at which the rounding ends. */
function towards(corner: ElkPoint, other: ElkPoint): ElkPoint {
  const length = Math.hypot(other.x - corner.x, other.y - corner.y) || 1;
  const part = Math.min(CORNER_RADIUS, length / 2) / length;
  return {
    x: corner.x + (other.x - corner.x) * part,
    y: corner.y + (other.y - corner.y) * part,
  };
}

/** Returns a state and its ancestors, such as `leader.serving` and `leader`. */
export function activeStates(path: string | null): ReadonlySet<string> {
  const parts = path?.split(".") ?? [];
  return new Set(parts.map((_, at) => parts.slice(0, at + 1).join(".")));
}

/**
 * Finds the arrow from a transition's source to its target, or between their ancestors, and prefers
 * one with the same event. Returns null if there is none, as when a machine starts or stops.
 */
export function arrowTaken(
  arrows: readonly Arrow[],
  { event, from, to }: Pick<Transition, "event" | "from" | "to">,
): Arrow | null {
  const sources = activeStates(from);
  const targets = activeStates(to);
  const possible = arrows.filter((arrow) => sources.has(arrow.from) && targets.has(arrow.to));
  const named = possible.filter(({ transitions }) =>
    transitions.some((one) => one.event === event),
  );
  const depth = (arrow: Arrow) => arrow.from.length + arrow.to.length;
  const byDepth = (named.length > 0 ? named : possible).toSorted(
    (one, other) => depth(other) - depth(one),
  );
  return byDepth[0] ?? null;
}
