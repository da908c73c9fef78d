/** Tests of the roles and states that a report's page shows for a moment. */
import { expect, test } from "bun:test";
import type { Transition } from "../../../src/client";
import type { NodeRecords, ReportData } from "../../../src/ui/report/data";
import {
  isMember,
  isRecorded,
  machinesAt,
  nodeHistory,
  withFormerMembers,
} from "../../../src/ui/report/page/history";
import {
  centredOn,
  evidenceMs,
  outageSpans,
  slowRequestsOf,
  timeTicks,
  withRecovery,
} from "../../../src/ui/report/page/intervals";
import type { Incident } from "../../../src/ui/report/story/story";
import { transition } from "../../client/scripted-stream";

type Step = readonly [atMs: number, machine: string, from: string | null, to: string | null];

const journal = (node: number, ...steps: readonly Step[]): Transition[] =>
  steps.map(([atMs, machine, from, to], at) =>
    transition(node, at + 1, atMs, { machine, from, to }),
  );

const started = (atMs: number, state: string): Step[] => [
  [atMs, "recovery", null, "recovered"],
  [atMs, "raft", null, state],
];

function historyOf(transitions: Transition[], responded: boolean, others: Transition[] = []) {
  const records = { id: 1, responded, transitions, live: null, machines: null } as NodeRecords;
  return nodeHistory(records, others, { fromMs: 0, toMs: 100 });
}

const bands = ({ spans }: ReturnType<typeof historyOf>) =>
  spans.map(({ fromMs, label, role }) => `${fromMs} ${label ?? role}`);

const states = (history: ReturnType<typeof historyOf>, atMs: number) =>
  Object.fromEntries(machinesAt(history, atMs).map(({ machine, state }) => [machine, state]));

test("ends the role of a dead node when its peers lost it, or else at its last record", () => {
  const own = journal(1, ...started(10, "leader.serving"), [20, "link/2", null, "open"]);
  const peer = journal(2, [20, "link/1", null, "open"], [60, "link/1", "open", "backoff"]);
  expect(bands(historyOf(own, false, peer))).toEqual([
    "0 no records",
    "10 leader",
    "60 unreachable",
  ]);
  expect(bands(historyOf(own, false))).toEqual(["0 no records", "10 leader", "20 no records"]);
  expect(bands(historyOf([], false, peer))).toEqual(["0 no records", "60 unreachable"]);
});

test("does not blame a node for a link that its peer closed to shut down", () => {
  const peer = journal(2, [20, "link/1", null, "open"], [60, "link/1", "open", "stopping"]);
  expect(bands(historyOf([], false, peer))).toEqual(["0 no records"]);
});

test("shows the runs that an earlier release has skipped as a gap", () => {
  const own = journal(
    1,
    ...started(0, "leader.serving"),
    [30, "recovery", "recovered", null],
    ...started(50, "follower.awaiting"),
  ).map((one) => ({ ...one, reason: `start ${one.wall_ms === 0 ? 1 : 3}` }));
  expect(bands(historyOf(own, true))).toEqual(["0 leader", "30 no records", "50 follower"]);
});

test("shows a stop and a pause, and no state of an earlier run", () => {
  const own = journal(
    1,
    ...started(0, "leader.serving"),
    [5, "replicator/2", null, "probe"],
    [30, "recovery", "recovered", null],
    ...started(50, "follower.awaiting"),
  ).map((one) => ({ ...one, reason: `start ${one.wall_ms === 0 ? 1 : 2}` }));
  const pause = { machine: "process", event: "paused", cause: { kind: "paused", ms: 10 } };
  const history = historyOf([...own, transition(1, 7, 80, pause)], true);
  expect(bands(history)).toEqual([
    "0 leader",
    "30 stopped",
    "50 follower",
    "70 paused",
    "80 follower",
  ]);
  expect(states(history, 4)).toEqual({ recovery: "recovered", raft: "leader.serving" });
  expect(states(history, 5)["replicator/2"]).toBe("probe");
  expect(states(history, 40)).toEqual({});
  expect(states(history, 60)).not.toHaveProperty(["replicator/2"]);
});

test("infers a state from the next transition if the start is no longer retained", () => {
  const own = journal(1, [10, "link/2", "open", "backoff"], [50, "raft", "candidate", "leader"]);
  expect(states(historyOf(own, true), 20)).toEqual({ "link/2": "backoff", raft: "candidate" });
  expect(states(historyOf(own, true), 5)).toEqual({});
});

test("keeps a zoomed interval within the window, and labels it in UTC", () => {
  const window = { fromMs: 0, toMs: 60_000 };
  expect(centredOn(59_000, 10_000, window)).toEqual({ fromMs: 50_000, toMs: 60_000 });
  expect(centredOn(1, Number.POSITIVE_INFINITY, window)).toEqual(window);
  expect(timeTicks(window).at(-1)).toEqual({ atMs: 60_000, label: "00:01:00" });
  expect(timeTicks({ fromMs: 0, toMs: 1.8e12 }).length).toBeLessThan(10);
});

test("distinguishes a pre-candidate from a candidate", () => {
  const own = journal(1, ...started(0, "preCandidate"), [40, "raft", "preCandidate", "candidate"]);
  expect(bands(historyOf(own, true))).toEqual(["0 pre-candidate", "40 candidate"]);
});

test("shows a replaced leader from the records of its peers, and its successor only later", () => {
  const all = [
    transition(2, 1, 10, { to: "follower.leased", cause: { kind: "following", node: 1, term: 1 } }),
    transition(2, 2, 40, { machine: "link/1", from: "open", to: "backoff" }),
    transition(2, 3, 45, { to: "follower.disconnected" }),
    transition(2, 4, 70, {
      machine: "member/4",
      event: "replaced",
      cause: { kind: "replaced", node: 1 },
    }),
  ];
  const successor = { ...historyOf([], true).records, id: 4, name: "c" };
  const peer = { ...successor, id: 2, name: "b", transitions: all };
  const histories = withFormerMembers([peer, successor], all, { fromMs: 0, toMs: 100 })
    .filter(({ id }) => id !== 2)
    .map((records) => nodeHistory(records, all, { fromMs: 0, toMs: 100 }));
  expect(histories.map(({ records }) => `${records.name} ${records.id}`)).toEqual(["c 1", "c 4"]);
  expect(histories.map(bands)).toEqual([
    ["0 no records", "10 leader, according to its peers", "40 unreachable", "70 replaced"],
    ["0 not a member yet", "70 no records"],
  ]);
  expect(histories.map((history) => isMember(history, 20))).toEqual([true, false]);
  expect(histories.map((history) => isMember(history, 80))).toEqual([false, true]);
  expect(histories.map((history) => isRecorded(history, 20))).toEqual([false, false]);
});

test("shows a removed member under its name, until its removal", () => {
  const members = (seq: number, atMs: number, nodes: number[]) =>
    transition(2, seq, atMs, {
      ...{ machine: "membership", to: "settled", index: seq },
      cause: { kind: "members", nodes, learners: [], names: { 1: "a", 2: "b" } },
    });
  const all = [members(1, 10, [1, 2]), members(2, 60, [2])];
  const peer = { ...historyOf(all, true).records, id: 2, name: "b" };
  const window = { fromMs: 0, toMs: 100 };
  const [former] = withFormerMembers([peer], all, window);
  expect(former).toMatchObject({ id: 1, name: "a" });
  expect(bands(nodeHistory(former, all, window))).toEqual(["0 no records", "60 removed"]);
  expect(withFormerMembers([peer], all, { ...window, fromMs: 70 })).toEqual([peer]);
});

test("draws only the certain part of an outage as a fact", () => {
  const outage = {
    from_ms: 5_000,
    from_bounds: [1_000, 9_000],
    to_ms: 9_500,
    to_bounds: [9_400, 9_600],
  };
  expect(outageSpans({ ...outage, scope: "all" }, { fromMs: 0, toMs: 10_000 })).toMatchObject([
    { fromMs: 1_000, toMs: 9_500, isCertain: false },
    { fromMs: 9_000, isCertain: true },
  ]);
});

test("moves to the evidence of an incident, and shows the recovery of a disk", () => {
  const window = { fromMs: 0, toMs: 100 };
  const incident: Incident = {
    kind: "killed",
    nodes: [1],
    from_ms: 10,
    to_ms: 40,
    title: "",
    text: "",
    outages: [],
  };
  const disk = (slowMs: number) =>
    journal(1, [slowMs, "disk", "ok", "slow"], [70, "disk", "slow", "ok"]);
  expect([15, 35].map((atMs) => evidenceMs(incident, window, disk(atMs)))).toEqual([30, 35]);
  expect(evidenceMs({ ...incident, to_ms: null }, window, disk(50))).toBe(50);
  expect(withRecovery({ fromMs: 10, toMs: 40 }, disk(15))).toEqual({ fromMs: 10, toMs: 70 });
  expect(withRecovery({ fromMs: 10, toMs: 40 }, disk(50))).toEqual({ fromMs: 10, toMs: 40 });
});

test("lists the slow requests of a load interval that began before the window", () => {
  const intervals = [40, 60].map((wall_ms) => ({ wall_ms, interval_ms: 20 }));
  const slow_requests = [30, 45, 55, 110].map((wall_ms) => ({ wall_ms }));
  const data = { from_ms: 50, to_ms: 100, nodes: [{ id: 1, load: { intervals, slow_requests } }] };
  expect(slowRequestsOf(data as unknown as ReportData).map(({ wall_ms }) => wall_ms)).toEqual([
    55, 45,
  ]);
});
