/**
 * Lays out a chart. The Raft chart is larger than a screen, so it has two smaller drawings that
 * show all roles together:
 *
 * | drawing  | states                                    | arrows                    | fits     |
 * |----------|-------------------------------------------|---------------------------|----------|
 * | overview | the roles, each with a row of substates   | between roles, labelled   | a laptop |
 * | outline  | only the roles                            | between roles, unlabelled | a phone  |
 */
import type { ElkNode } from "elkjs/lib/elk-api";
import type { ChartAnswer } from "../../../client/index";
import {
  type Arrow,
  buildArrows,
  type ChartShapes,
  chartShapes,
  layoutInput,
  type StateShape,
  stateWidth,
} from "./chart";

export interface Drawing {
  readonly arrows: readonly Arrow[];
  readonly shapes: ChartShapes;
}

export interface DrawnChart extends Drawing {
  readonly chart: ChartAnswer;
  /** The overview and the outline, widest first. Empty if the chart is always drawn in full. */
  readonly summaries: readonly Drawing[];
}

interface LayoutEngine {
  layout(graph: ElkNode): Promise<ElkNode>;
}

const ROW_HEIGHT = 40;
const GAP = 6;
const TITLE_MARGIN = 16;
const OUTLINE_STATE_WIDTH = 150;
const COMPACT_PLACEMENT = {
  // Straight arrows need no vertical space for bends.
  "elk.layered.nodePlacement.strategy": "NETWORK_SIMPLEX",
  "elk.layered.spacing.nodeNodeBetweenLayers": "10",
} as const;

export async function layOutChart(chart: ChartAnswer, engine: LayoutEngine): Promise<DrawnChart> {
  const arrows = buildArrows(chart);
  const shapes = chartShapes(chart, arrows, await engine.layout(layoutInput(chart, arrows)));
  const summaries =
    chart.chart === "raft"
      ? [await layOutOverview(chart, engine), await layOutOutline(chart, engine)]
      : [];
  return { chart, arrows, shapes, summaries };
}

const topState = (path: string): string => path.split(".")[0] ?? path;

/** Keeps only the top-level states and the transitions between them. */
function collapse(chart: ChartAnswer): ChartAnswer {
  return {
    ...chart,
    states: chart.states.filter(({ id }) => id === topState(id)),
    transitions: chart.transitions
      .map((one) => ({ ...one, from: topState(one.from), to: one.to && topState(one.to) }))
      .filter(({ from, to }) => from !== to),
  };
}

async function layOutOutline(chart: ChartAnswer, engine: LayoutEngine): Promise<Drawing> {
  const collapsed = collapse(chart);
  const arrows = buildArrows(collapsed);
  const input = layoutInput(collapsed, arrows);
  const layout = await engine.layout({
    ...input,
    children: (input.children ?? []).map((box) => ({ ...box, width: OUTLINE_STATE_WIDTH })),
    edges: (input.edges ?? []).map((edge) => ({ ...edge, labels: [] })),
    layoutOptions: { ...input.layoutOptions, ...COMPACT_PLACEMENT },
  });
  return { arrows, shapes: chartShapes(collapsed, arrows, layout) };
}

async function layOutOverview(chart: ChartAnswer, engine: LayoutEngine): Promise<Drawing> {
  const collapsed = collapse(chart);
  const arrows = buildArrows(collapsed);
  const input = layoutInput(collapsed, arrows);
  const children = (input.children ?? []).map((box) => {
    const last = substateRow(chart, { id: box.id, x: 0, y: 0 }).at(-1);
    return last ? { ...box, width: last.x + last.width + GAP, height: ROW_HEIGHT } : box;
  });
  const layoutOptions = { ...input.layoutOptions, ...COMPACT_PLACEMENT };
  const layout = await engine.layout({ ...input, children, layoutOptions });
  const shapes = chartShapes(collapsed, arrows, layout);
  const states = shapes.states.flatMap((state) => {
    const row = substateRow(chart, state);
    return [{ ...state, isCompound: row.length > 0 }, ...row];
  });
  return { arrows, shapes: { ...shapes, states } };
}

/** Places the children of a state to the right of its title. */
function substateRow({ states }: ChartAnswer, top: Pick<StateShape, "id" | "x" | "y">) {
  const row: StateShape[] = [];
  let x = top.x + stateWidth(top.id) + TITLE_MARGIN;
  for (const { id, key, type } of states.filter(({ parent }) => parent === top.id)) {
    const box = { x, y: top.y + GAP, width: stateWidth(key), height: ROW_HEIGHT - 2 * GAP };
    const isInitial = states.some(({ initial }) => initial === id);
    row.push({ id, title: key, ...box, isCompound: false, isFinal: type === "final", isInitial });
    x += box.width + GAP;
  }
  return row;
}
