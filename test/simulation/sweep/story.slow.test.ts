/**
 * The simulator judges the stories of incident reports. `STORY_SEEDS=100-299` plays other seeds,
 * and prints the share of incidents whose cause is named.
 */
import { afterAll, expect, test } from "bun:test";
import { Conditions } from "../../../src/observe/conditions";
import { Journal } from "../../../src/observe/journal";
import { Recorder } from "../../../src/observe/recorder";
import type { ReportData } from "../../../src/ui/report/data";
import { membersOf } from "../../../src/ui/report/joining";
import { writeStory } from "../../../src/ui/report/story/story";
import { replace } from "../../checker/mutants/mutant";
import { playIncidents, playOverlaps } from "../../ui/report/seeded-incidents";

const [first, last] = process.env.STORY_SEEDS?.split("-").map(Number) ?? [];
const FIXED_SEEDS = [6, 10, 19, 28, 31, 34, 37, 52, 100, 118, 204, 327, 451, 5001];
const seeds = first ? Array.from({ length: last - first + 1 }, (_, at) => first + at) : FIXED_SEEDS;
const total = { incidents: 0, named: 0 };

test.each(seeds)("the story is true (seed %d)", (seed) => {
  const { incidents, named, problems } = playIncidents(seed);
  total.incidents += incidents;
  total.named += named;
  expect(problems).toEqual([]);
  expect(named).toBeGreaterThan(0);
});

const FIXED_OVERLAP_SEEDS = [3, 8, 17, 41, 85, 307, 341];

test.each(first ? seeds : FIXED_OVERLAP_SEEDS)(
  "overlapping faults are told apart (seed %d)",
  (seed) => {
    expect(playOverlaps(seed)).toEqual([]);
  },
);

afterAll(() => {
  if (first) console.log(`${total.named} of ${total.incidents} incidents have a named cause`);
});

type Method = (...args: unknown[]) => unknown;

const MUTANTS = [
  {
    bug: "the sign of life is not renewed",
    seed: 42,
    caughtAs: "not injected",
    patch() {
      const signed = new WeakSet<object>();
      return replace<Method>(
        Journal.prototype,
        "sample",
        (sample) =>
          function (...args) {
            if (!signed.has(this)) sample.apply(this, args);
            signed.add(this);
          },
      );
    },
  },
  {
    bug: "a shutdown is not recorded",
    seed: 4,
    caughtAs: "was killed",
    patch: () => replace<Method>(Recorder.prototype, "end", () => () => {}),
  },
  {
    bug: "a pause is not recorded",
    seed: 21,
    caughtAs: "is covered only until",
    patch: () => replace<Method>(Conditions.prototype, "onClockAnomaly", () => () => {}),
  },
];

/** Numbers the starts consecutively, which is what a story that ignored them would assume. */
function ignoreStartNumbers(data: ReportData) {
  const nodes = data.nodes.map((node) => {
    let start = 0;
    const transitions = node.transitions.map((each) =>
      each.cause?.kind === "started" ? { ...each, cause: { ...each.cause, start: ++start } } : each,
    );
    return { ...node, transitions };
  });
  return writeStory({ ...data, nodes });
}

test("the checker notices that the runs that a rollback hides are taken for downtime", () => {
  const { problems } = playIncidents(28, ignoreStartNumbers);
  expect(problems.join("\n")).toContain("writes succeeded during");
});

/** Lists every node in its own memberships, which makes a story trust a node that is joining. */
function trustJoiningNodes(data: ReportData) {
  const nodes = data.nodes.map((node) => {
    const transitions = node.transitions.map((each) => {
      if (membersOf(each)?.includes(node.id) !== false) return each;
      return { ...each, cause: { ...each.cause, learners: [...each.cause.learners, node.id] } };
    });
    return { ...node, transitions };
  });
  return writeStory({ ...data, nodes });
}

test("the checker notices that founders are blamed after they have left", () => {
  const { problems } = playIncidents(204, trustJoiningNodes);
  expect(problems.join("\n")).toContain("not injected");
});

test.each(MUTANTS)("the checker notices that $bug", ({ caughtAs, patch, seed }) => {
  const restore = patch();
  try {
    expect(playIncidents(seed).problems.join("\n")).toContain(caughtAs);
  } finally {
    restore();
  }
});
