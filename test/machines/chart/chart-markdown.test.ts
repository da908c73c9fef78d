/** Renders a sample that has every feature of a chart, and compares it with `traces/`. */
import { test } from "bun:test";
import { join } from "node:path";
import { createMachine } from "xstate";
import { drawChart, tabulateChart } from "../../../src/machines/chart/markdown";
import { expectGoldenTrace } from "../../support/golden-trace";

const sample = createMachine({
  id: "sample",
  initial: "idle",
  on: { reset: ".idle" },
  states: {
    idle: {
      entry: "enter",
      exit: "leave",
      after: { delay: "done" },
      on: {
        ignored: {},
        counted: { actions: "count" },
        start: [{ guard: "isUrgent", target: "busy.fast" }, { target: "busy" }],
        split: [{ guard: "isLarge", target: "both", actions: "warn" }, { target: "both" }],
      },
    },
    busy: {
      initial: "slow",
      invoke: { id: "helper", src: "worker" },
      on: { hurry: ".fast" },
      states: {
        slow: { on: { pause: "#sample.idle", retry: [{ guard: "isLate" }, { target: "fast" }] } },
        fast: { always: { guard: "isFinished", target: "#sample.done" } },
      },
    },
    both: { type: "parallel", states: { left: {}, right: {} } },
    done: { type: "final" },
  },
});

test("a chart is drawn as a diagram and as a table", async () => {
  const text = `${drawChart(sample)}\n\n${tabulateChart(sample)}\n`;
  await expectGoldenTrace(join(import.meta.dir, "traces", "sample-chart.txt"), text);
});
