/**
 * Lays out a chart in full and as an overview. The overview connects only top-level states,
 * and lists substates in a row, so that the roles of Raft fit on a laptop's screen together.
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
  /** Null for a chart that is always drawn in full. */
  readonly overview: Drawing | null;
}

interface LayoutEngine {
  layout(graph: ElkNode): Promise<ElkNode>;
}

const ROW_HEIGHT = 40;
const GAP = 6;
const TITLE_MARGIN = 16;

export async function layOutChart(chart: ChartAnswer, engine: LayoutEngine): Promise<DrawnChart> {
  const arrows = buildArrows(chart);
  const shapes = chartShapes(chart, arrows, await engine.layout(layoutInput(chart, arrows)));
  const overview = chart.chart === "raft" ? await layOutOverview(chart, engine) : null;
  return { chart, arrows, shapes, overview };
}

const topState = (path: string): string => path.split(".")[0] ?? path;

async function layOutOverview(chart: ChartAnswer, engine: LayoutEngine): Promise<Drawing> {
  const collapsed: ChartAnswer = {
    ...chart,
    states: chart.states.filter(({ id }) => id === topState(id)),
    transitions: chart.transitions
      .map((one) => ({ ...one, from: topState(one.from), to: one.to && topState(one.to) }))
      .filter(({ from, to }) => from !== to),
  };
  const arrows = buildArrows(collapsed);
  const input = layoutInput(collapsed, arrows);
  const children = (input.children ?? []).map((box) => {
    const last = substateRow(chart, { id: box.id, x: 0, y: 0 }).at(-1);
    return last ? { ...box, width: last.x + last.width + GAP, height: ROW_HEIGHT } : box;
  });
  const layoutOptions = {
    ...input.layoutOptions,
    // Straight arrows need no vertical space for bends.
    "elk.layered.nodePlacement.strategy": "NETWORK_SIMPLEX",
    "elk.layered.spacing.nodeNodeBetweenLayers": "10",
  };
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
