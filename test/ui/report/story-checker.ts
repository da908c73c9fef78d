/** Compares a story with the faults that were injected, and with the writes that succeeded. */
import { expect } from "bun:test";
import type { FaultKind } from "../../../src/ui/report/story/faults";
import type { Bounds, Outage } from "../../../src/ui/report/story/outages";
import type { Incident, Story } from "../../../src/ui/report/story/story";
import { type RecordedCluster, WRITE_INTERVAL_MS } from "./recorded-cluster";

/** What really happened to some nodes. */
export interface Injection {
  /** The kind that names the cause, followed by those that are true but say less. */
  readonly kinds: readonly [FaultKind, ...FaultKind[]];
  readonly nodes: readonly number[];
  /** The nodes that considered themselves the leader, or had been the last one. */
  readonly leaders: readonly number[];
  /** When it took effect. A request or a write may have to arrive first. */
  readonly from: Bounds;
  /** When the repair began, and when the cluster had recovered. */
  repairMs: number;
  toMs: number;
  /** One side of a partition. */
  readonly side?: readonly number[];
  /** What the title must not say. */
  readonly never?: string;
}

export interface Truth {
  readonly injections: readonly Injection[];
  /** The writes that succeeded since the oldest record that has survived. */
  readonly acknowledgedMs: readonly number[];
  /** The time of the report, or 0 if no node responded, so that the records end earlier. */
  readonly recordedUntilMs: number;
  /** When the writer paused, or too few journals survive, so that an outage may be missing. */
  readonly unseen: readonly Bounds[];
}

/** The writer sees each end of an outage up to one interval late, and a commit takes time. */
const WRITER_ERROR_MS = 2 * WRITE_INTERVAL_MS + 20;
/** The story must contain every longer outage. */
const OUTAGE_MS_MIN = 2_000;

/** Nodes record whole milliseconds. */
const ROUNDING_MS = 2;

const intersect = (
  [from, to]: Bounds,
  [earliest, latest]: Bounds,
  slackMs = ROUNDING_MS,
): boolean => from <= latest + slackMs && earliest <= to + slackMs;

/** The nodes of which an incident says that something happened to them. */
const subjectsOf = ({ kind, nodes }: Incident): readonly number[] =>
  ["cut_off", "damaged", "disk_replaced"].includes(kind) ? nodes.slice(0, 1) : nodes;

/** Returns the injection that each subject of an incident refers to, or undefined if none does. */
function findInjections(incident: Incident, { injections }: Truth) {
  const { from_bounds, kind, to_ms } = incident;
  // Conditions of several nodes and at several times form one incident.
  const isJoined = ["slow_disk", "disk_full", "membership"].includes(kind);
  const period: Bounds = [from_bounds[0], isJoined ? (to_ms ?? Infinity) : from_bounds[1]];
  return subjectsOf(incident).map((id) =>
    injections.find(
      ({ from, kinds, nodes }) =>
        kinds.includes(kind) && nodes.includes(id) && intersect(from, period),
    ),
  );
}

const ABSENT: readonly FaultKind[] = ["killed", "shutdown", "exited", "silent", "frozen"];

function checkDetails(incident: Incident, found: readonly Injection[]): readonly string[] {
  const { from_bounds, kind, nodes, outages, title, to_ms } = incident;
  const [{ never, side }] = found;
  const bounds = [from_bounds, ...outages.flatMap((one) => [one.from_bounds, one.to_bounds])];
  const isWithVictim = (id: number) => side.includes(id) === side.includes(nodes[0]);
  const hasEnded = ABSENT.includes(kind) && to_ms !== null;
  const slackMs = WRITER_ERROR_MS + from_bounds[1] - from_bounds[0];
  const findings = {
    "inverted bounds": bounds.some((pair) => pair && pair[0] > pair[1]),
    "wrong cause": never !== undefined && title.includes(never),
    "not cut off from these nodes": kind === "cut_off" && nodes.slice(1).some(isWithVictim),
    "ends too early": hasEnded && found.every(({ repairMs }) => to_ms < repairMs - slackMs),
  };
  return Object.keys(findings).filter((problem) => findings[problem]);
}

function checkCauses(story: Story, truth: Truth): readonly string[] {
  const named = story.incidents.filter(({ kind }) => kind !== "unexplained" && kind !== "gap");
  return named.flatMap((incident, at) => {
    const found = findInjections(incident, truth);
    const { from_bounds, nodes, outages, title } = incident;
    if (found.includes(undefined)) return [`not injected within ${from_bounds}: ${title}`];
    const problems: string[] = [];
    if (!found.some(({ from }) => intersect(from, from_bounds)))
      problems.push(`misdated: ${title}`);
    if (title.includes("the leader") || title.includes("The leader")) {
      if (!found[0].leaders.includes(nodes[0])) problems.push(`not the leader: ${title}`);
    }
    for (const outage of outages) {
      const isActive = ({ from, kinds, nodes: victims, toMs }: Injection) =>
        kinds.includes(incident.kind) &&
        victims.some((id) => nodes.includes(id)) &&
        intersect([from[0], toMs], outage.from_bounds, WRITER_ERROR_MS);
      if (!truth.injections.some(isActive))
        problems.push(`an outage at ${outage.from_bounds} is blamed on: ${title}`);
    }
    const isEarlier = (other: Incident) =>
      !intersect(other.from_bounds, from_bounds) &&
      findInjections(other, truth).every(
        (one) => one && found.every(({ from }) => one.from[1] < from[0]),
      );
    if (named.slice(at + 1).some(isEarlier)) problems.push(`told too early: ${title}`);
    problems.push(...checkDetails(incident, found).map((problem) => `${problem}: ${title}`));
    return problems;
  });
}

function checkOutages(story: Story, truth: Truth): readonly string[] {
  const { acknowledgedMs, recordedUntilMs } = truth;
  const outages = story.incidents
    .flatMap((each) => each.outages)
    .sort((a, b) => a.from_ms - b.from_ms);
  const endOf = ({ to_bounds }: Outage): Bounds => to_bounds ?? [recordedUntilMs, Infinity];
  const claimed = outages.filter(({ scope }) => scope === "all");
  const invented = claimed.filter((outage) => {
    const certain = [outage.from_bounds[1] + WRITER_ERROR_MS, endOf(outage)[0] - WRITER_ERROR_MS];
    return acknowledgedMs.some((atMs) => atMs > certain[0] && atMs < certain[1]);
  });
  const gaps = [0, ...acknowledgedMs].map(
    (atMs, at): Bounds => [atMs, acknowledgedMs[at] ?? Infinity],
  );
  const spanOf = (outage: Outage): Bounds => [outage.from_bounds[0], endOf(outage)[1]];
  const overstated = claimed.filter(
    (outage) =>
      !gaps.some(
        (gap) =>
          intersect(gap, spanOf(outage)) && gap[1] - gap[0] + WRITER_ERROR_MS >= outage.min_ms,
      ),
  );
  const times = [...acknowledgedMs, recordedUntilMs];
  const missed = times.slice(1).flatMap((toMs, at) => {
    const fromMs = times[at];
    const gap: Bounds = [fromMs, toMs];
    if (toMs - fromMs <= OUTAGE_MS_MIN || truth.unseen.some((each) => intersect(each, gap)))
      return [];
    let coveredMs = fromMs;
    for (const outage of outages) {
      if (outage.from_bounds[0] <= coveredMs + WRITER_ERROR_MS)
        coveredMs = Math.max(coveredMs, endOf(outage)[1]);
    }
    if (coveredMs + WRITER_ERROR_MS < toMs)
      return [`the outage from ${fromMs} to ${toMs} is covered only until ${coveredMs}`];
    const maxMs = outages
      .filter((outage) => intersect(gap, spanOf(outage)))
      .reduce((total, { max_ms }) => total + max_ms + WRITER_ERROR_MS, 0);
    return maxMs >= toMs - fromMs ? [] : [`the outage from ${fromMs} is longer than ${maxMs} ms`];
  });
  return [
    ...invented.map((outage) => `writes succeeded during ${JSON.stringify(outage)}`),
    ...overstated.map((outage) => `no outage was as long as ${JSON.stringify(outage)}`),
    ...missed,
  ];
}

/** Returns the false statements and the omissions of a story. */
export const checkStory = (story: Story, truth: Truth): readonly string[] => [
  ...checkCauses(story, truth),
  ...checkOutages(story, truth),
];

/** Counts the incidents whose cause is named, and not only its symptom. */
export const countNamed = ({ incidents }: Story, truth: Truth): number =>
  incidents.filter((each) => findInjections(each, truth)[0]?.kinds[0] === each.kind).length;

/** Checks that the longest outage that the writer saw lies within the bounds of the story. */
export function expectOutageInBounds(story: Story, { longestGapMs }: RecordedCluster): void {
  const outages = story.incidents.flatMap(({ outages }) => outages);
  const text = `the writer waited for ${longestGapMs} ms: ${story.sentences.join("\n")}`;
  const [minMs, maxMs] = (["min_ms", "max_ms"] as const).map((bound) =>
    Math.max(0, ...outages.map((outage) => outage[bound])),
  );
  expect(minMs, text).toBeLessThanOrEqual(longestGapMs + WRITER_ERROR_MS);
  expect(maxMs, text).toBeGreaterThanOrEqual(longestGapMs - WRITER_ERROR_MS);
}
