import { expect, test } from "bun:test";
import {
  axisTicks,
  positionInInterval,
  roleSpans,
  within,
} from "../../../../src/ui/dashboard/view/transitions";
import { moved } from "../samples";

const shown = { fromMs: 100, toMs: 200 };
const to = (wallMs: number, state: string, term: number) => moved(1, wallMs, { to: state, term });
const started = (wallMs: number) =>
  moved(1, wallMs, { machine: "recovery", from: null, event: "started", to: "recovered" });
const brief = (spans: ReturnType<typeof roleSpans>) =>
  spans.map(({ fromMs, role, toMs }) => `${role} ${fromMs}-${toMs}`);

test("each role lasts until the next, and the last one until now", () => {
  const turns = [
    to(50, "follower.awaiting", 1),
    to(120, "candidate", 2),
    to(130, "leader.serving", 2),
  ];
  expect(brief(roleSpans(turns, [], shown))).toEqual([
    "follower 100-120",
    "candidate 120-130",
    "leader 130-200",
  ]);
});

test("a role band continues across substates and splits at a new term", () => {
  const turns = [
    to(110, "follower.leased", 1),
    to(120, "follower.awaiting", 1),
    to(140, "follower.leased", 2),
  ];
  expect(brief(roleSpans(turns, [], shown))).toEqual(["follower 110-140", "follower 140-200"]);
});

test("shows a killed node as lost from its last frame until its restart", () => {
  const turns = [to(50, "leader.serving", 1), started(180), to(181, "follower.awaiting", 1)];
  const silences = [{ fromMs: 150, toMs: 185 }];
  expect(brief(roleSpans(turns, silences, shown))).toEqual([
    "leader 100-150",
    "lost 150-180",
    "follower 181-200",
  ]);
  expect(brief(roleSpans(turns.slice(0, 1), [{ fromMs: 150, toMs: null }], shown))).toEqual([
    "leader 100-150",
    "lost 150-200",
  ]);
});

test("ends a paused leader's band at its last frame", () => {
  const turns = [to(50, "leader.serving", 1), to(180, "follower.leased", 2)];
  expect(brief(roleSpans(turns, [{ fromMs: 150, toMs: 185 }], shown))).toEqual([
    "leader 100-150",
    "lost 150-180",
    "follower 180-200",
  ]);
});

test("an outage that the node survived does not interrupt its role", () => {
  const turns = [to(50, "leader.serving", 1)];
  expect(brief(roleSpans(turns, [{ fromMs: 120, toMs: 130 }], shown))).toEqual(["leader 100-200"]);
});

test("selects and positions the transitions within the visible interval", () => {
  const marks = within([moved(1, 99), moved(1, 100), moved(1, 150), moved(1, 201)], shown);
  expect(marks.map(({ wall_ms: at }) => positionInInterval(at, shown))).toEqual([0, 0.5]);
});

test("the time axis has a few ticks at round ages", () => {
  const ages = (seconds: number) => axisTicks({ fromMs: 0, toMs: seconds * 1_000 });
  expect(ages(30)).toEqual([25_000, 20_000, 15_000, 10_000, 5_000, 0]);
  expect(ages(120)).toEqual([90_000, 60_000, 30_000, 0]);
  expect(ages(600).length).toBeLessThanOrEqual(6);
});

const linkLost = (wallMs: number) =>
  moved(2, wallMs, { machine: "link/1", from: "open", to: "backoff" });
const successor = moved(2, 160, { to: "leader.serving", term: 2 });

test("a node that was killed before the page opened is lost from when a peer lost its link", () => {
  for (const state of ["leader.serving", "follower.leased"]) {
    const turns = [to(50, state, 1), started(180), to(181, "follower.awaiting", 1)];
    const others = [linkLost(40), linkLost(150), successor];
    expect(brief(roleSpans(turns, [], shown, { others }))).toEqual([
      `${state.split(".")[0]} 100-150`,
      "lost 150-180",
      "follower 181-200",
    ]);
  }
});

test("a link that broke while the node still ran does not mark its death", () => {
  const alive = moved(1, 130, { machine: "link/2", from: "backoff", to: "open" });
  const turns = [to(50, "leader.serving", 1), alive, started(180)];
  const others = [linkLost(120), linkLost(150)];
  expect(brief(roleSpans(turns, [], shown, { others }))).toEqual([
    "leader 100-150",
    "lost 150-180",
  ]);
});

test("the role is unknown before a restart if no peer observed the crash", () => {
  const turns = [
    to(110, "leader.serving", 1),
    moved(1, 120, { machine: "compaction" }),
    started(180),
  ];
  expect(brief(roleSpans(turns, [], shown))).toEqual(["leader 110-120", "unknown 120-180"]);
});

test("shows a leader as deposed once its successor is elected", () => {
  const turns = [to(50, "leader.serving", 1), to(180, "follower.leased", 2)];
  const followed = moved(3, 160, { to: "follower.leased", term: 2 });
  for (const witness of [successor, followed]) {
    expect(brief(roleSpans(turns, [], shown, { others: [witness] }))).toEqual([
      "leader 100-160",
      "deposed 160-180",
      "follower 180-200",
    ]);
  }
});

test("a role is drawn although the transition that began it is no longer kept", () => {
  const retry = moved(1, 120, { machine: "link/2", from: "backoff", to: "backoff" });
  expect(brief(roleSpans([retry], [], shown, { state: "leader.serving" }))).toEqual([
    "leader 120-200",
  ]);
  expect(brief(roleSpans([retry, to(150, "candidate", 2)], [], shown))).toEqual([
    "follower 120-150",
    "candidate 150-200",
  ]);
});

test("the end of a quarantine does not interrupt a role", () => {
  const recovered = moved(1, 150, { machine: "recovery", from: "quarantined", to: "recovered" });
  expect(brief(roleSpans([to(50, "follower.leased", 1), recovered], [], shown))).toEqual([
    "follower 100-200",
  ]);
});
