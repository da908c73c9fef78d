import { expect, test } from "bun:test";
import {
  filterByMachine,
  formatEvent,
  formatStep,
  MERGED_MAX,
  mergeTransitions,
  silentSpans,
} from "../../../../src/ui/dashboard/view/transitions";
import { moved } from "../samples";

const order = (nodes: Parameters<typeof mergeTransitions>[0]) =>
  mergeTransitions(nodes).map(({ node, seq }) => `${node}/${seq}`);

test("merges the transitions of all nodes by wall clock time", () => {
  expect(order([[moved(1, 10), moved(1, 30)], [moved(2, 20)], []])).toEqual([
    "1/10",
    "2/20",
    "1/30",
  ]);
});

test("keeps a node's transitions in order if its clock was set back", () => {
  const back = moved(1, 5, { seq: 2 });
  expect(order([[moved(1, 30, { seq: 1 }), back], [moved(2, 20)]])).toEqual(["2/20", "1/1", "1/2"]);
});

test("orders simultaneous transitions by node ID", () => {
  expect(order([[moved(2, 10)], [moved(1, 10)]])).toEqual(["1/10", "2/10"]);
});

test("keeps only the newest merged transitions", () => {
  const many = Array.from({ length: MERGED_MAX + 2 }, (_, at) => moved(1, at));
  const merged = mergeTransitions([many]);
  expect([merged.length, merged[0]?.seq]).toEqual([MERGED_MAX, 2]);
});

test("filters transitions by machine name or kind", () => {
  const all = [moved(1, 1), moved(1, 2, { machine: "link/2" }), moved(1, 3, { machine: "link/3" })];
  const found = (name: string | null) => filterByMachine(all, name).map(({ seq }) => seq);
  expect([found("link"), found("link/3"), found("raft"), found(null)]).toEqual([
    [2, 3],
    [3],
    [1],
    [1, 2, 3],
  ]);
});

test("names the start and the end of a machine", () => {
  expect(formatStep(moved(1, 1))).toBe("follower.awaiting → preCandidate");
  expect(formatStep(moved(1, 1, { from: null, to: "open" }))).toBe("start → open");
  expect(formatStep(moved(1, 1, { from: "open", to: null }))).toBe("open → end");
});

test("spells out timers and transitions that keep their state", () => {
  const kept = (state: string) => moved(1, 1, { from: state, to: state, event: "resumed" });
  expect([kept("running"), kept("backoff")].map(formatStep)).toEqual(["resumed", "still backoff"]);
  const events = ["after electionTimeout", "after failoverTurn", "AppendEntries"];
  expect(events.map((event) => formatEvent(moved(1, 1, { event })))).toEqual([
    "after election timeout",
    "after its wait to campaign",
    "AppendEntries",
  ]);
});

test("a node that has never responded is silent since its last link was lost", () => {
  const link = (node, wallMs, to) => moved(node, wallMs, { machine: "link/3", to });
  const since = (others) => silentSpans(3, others, 90, { fromMs: 0, toMs: 100 });
  const lost = [link(1, 5, "waiting"), link(1, 10, "open"), link(2, 40, "waiting")];
  expect(since(lost)).toMatchObject([{ role: "lost", fromMs: 40, toMs: 100 }]);
  expect(since([])).toMatchObject([{ role: "lost", fromMs: 90 }]);
});
