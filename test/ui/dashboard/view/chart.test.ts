import { expect, test } from "bun:test";
import type { ChartAnswer } from "../../../../src/client";
import {
  activeStates,
  arrowTaken,
  buildArrows,
  chartShapes,
  layoutInput,
  roundedPath,
} from "../../../../src/ui/dashboard/view/chart";
import { testApi } from "../../../api/rest/test-api";
import { moved } from "../samples";

const { send } = testApi();
const chartOf = async (machine: string) =>
  (await send("GET", `/v1/inspect/chart?machine=${machine}`)).json() as ChartAnswer;
const raft = await chartOf("raft");
const arrows = buildArrows(raft);

test("groups transitions between two states into one arrow, and omits targetless ones", () => {
  const election = arrows.find(({ id }) => id === "follower.awaiting>preCandidate");
  expect(election?.transitions.length).toBeGreaterThan(1);
  expect(election?.lines).toContainEqual({ text: "electionTimeout", isTimer: true });
  expect(arrows.every(({ transitions }) => transitions.every(({ to }) => to !== null))).toBe(true);
  const moving = raft.transitions.filter(({ to }) => to !== null).length;
  expect(arrows.flatMap(({ transitions }) => transitions).length).toBe(moving);
});

test("an arrow label has at most three lines and counts the remaining events", () => {
  const transitions = ["a", "b", "c", "d"].map((event) => ({
    from: "x",
    to: "y",
    event,
    guard: null,
    actions: [],
  }));
  const [arrow] = buildArrows({ ...raft, transitions });
  expect(arrow?.lines.map(({ text }) => text)).toEqual(["a", "b", "and 2 more"]);
});

test("the layout graph of every chart has a box per state and two ends per arrow", async () => {
  for (const name of raft.charts) {
    const chart = await chartOf(name);
    const input = layoutInput(chart, buildArrows(chart));
    const boxed = (node: typeof input): readonly string[] =>
      (node.children ?? []).flatMap((child) => [child.id, ...boxed(child)]);
    const states = chart.states.filter(({ parent }) => parent !== null).map(({ id }) => id);
    expect(boxed(input).toSorted()).toEqual(states.toSorted());
    for (const { sources, targets } of input.edges ?? []) {
      for (const end of [...sources, ...targets]) expect(states).toContain(end);
    }
  }
});

test("an active state also activates its ancestors", () => {
  expect([...activeStates("leader.serving")]).toEqual(["leader", "leader.serving"]);
  expect([...activeStates(null)]).toEqual([]);
});

test("finds the arrow of a transition by its event, at any nesting level", () => {
  const taken = (from: string, event: string, to: string) =>
    arrowTaken(arrows, moved(1, 1, { from, event, to }))?.id ?? null;
  expect(taken("follower.awaiting", "after electionTimeout", "preCandidate")).toBe(
    "follower.awaiting>preCandidate",
  );
  // The deciding vote changes no state itself. The guarded eventless transition does.
  expect(taken("candidate", "RequestVoteReply", "leader.serving")).toBe("candidate>leader");
  expect(taken("leader.serving", "term.superseded", "follower.awaiting")).toBe("leader>follower");
  expect(taken("follower.awaiting", "AppendEntries", "follower.leased")).toBe(
    "follower>follower.leased",
  );
  expect(arrowTaken(arrows, moved(1, 1, { from: null }))).toBeNull();
});

test("converts the layout to shapes, with parents before their children", () => {
  const [arrow] = arrows;
  const shapes = chartShapes(raft, arrows, {
    id: "chart",
    width: 300,
    height: 200,
    children: [
      {
        id: "follower",
        ...{ x: 10, y: 20, width: 200, height: 100 },
        children: [{ id: "follower.awaiting", x: 20, y: 50, width: 90, height: 34 }],
      },
    ],
    edges: [
      {
        id: arrow?.id ?? "",
        ...{ sources: [], targets: [] },
        labels: [{ text: "", x: 3, y: 4 }],
        sections: [{ id: "s", startPoint: { x: 0, y: 0 }, endPoint: { x: 9, y: 0 } }],
      },
    ],
  });
  expect(shapes.states.map(({ id, isCompound, isInitial }) => [id, isCompound, isInitial])).toEqual(
    [
      ["follower", true, true],
      ["follower.awaiting", false, true],
    ],
  );
  expect(shapes.arrows[0]).toMatchObject({ path: "M0 0L9 0", label: { x: 3, y: 4 } });
});

test("rounds the corners of a path, limited by the length of its segments", () => {
  const corner = [
    { x: 0, y: 0 },
    { x: 20, y: 0 },
    { x: 20, y: 8 },
  ];
  expect(roundedPath(corner)).toBe("M0 0L14 0Q20 0 20 4L20 8");
});
