/** Lays out the production statecharts in a worker, which starts when the first one is needed. */
import ELK from "elkjs/lib/elk-api";
import { charts } from "../../../machines/chart/charts";
import { defineChart } from "../../../machines/chart/definition";
import { type DrawnChart, layOutChart } from "../../dashboard/view/chart-overview";

export type { DrawnChart };

let elk: InstanceType<typeof ELK> | null = null;
const drawn = new Map<string, Promise<DrawnChart>>();

export function drawChart(name: string, workerUrl: string): Promise<DrawnChart> {
  const drawing = drawn.get(name) ?? layOut(name, workerUrl);
  drawn.set(name, drawing);
  return drawing;
}

async function layOut(name: string, workerUrl: string): Promise<DrawnChart> {
  const machine = charts[name];
  if (machine === undefined) throw new Error(`there is no chart ${name}`);
  const { states, transitions } = defineChart(machine);
  const chart = {
    chart: name,
    charts: Object.keys(charts),
    mermaid: "",
    states: states.map((state) => ({
      ...state,
      entry: [...state.entry],
      exit: [...state.exit],
      runs: [...state.runs],
    })),
    transitions: transitions.map((one) => ({ ...one, actions: [...one.actions] })),
  };
  elk ??= new ELK({ workerUrl });
  return layOutChart(chart, elk);
}
