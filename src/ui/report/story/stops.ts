/** Describes the nodes that were absent. Those that stopped together are one fault. */
import type { Absence } from "./absences";
import type { Fault } from "./faults";
import { subjectOf, type Tenure } from "./leaders";
import { findRemovedMs, type MemberChange } from "./members";
import {
  around,
  ascending,
  cover,
  formatMoment,
  formatTime,
  formatUpperBound,
  NEVER_MS,
  onsetOf,
  overlaps,
} from "./moments";
import type { Records } from "./records";

/** `WAS` stands for "was" or "were". */
const TITLES: Readonly<Record<Absence["kind"], string>> = {
  killed: "WAS killed, crashed or lost power",
  shutdown: "WAS shut down",
  failed: "stopped after an error",
  exited: "stopped",
  silent: "stopped responding",
  frozen: "WAS frozen",
};

const CAVEATS: Readonly<Partial<Record<Absence["kind"], string>>> = {
  killed: "a kill, a crash and a power failure leave the same records: see the system log of",
  exited: "the records do not distinguish a shutdown, a kill and a crash of",
  silent: "the records do not distinguish a freeze, a network fault and a power failure of",
  frozen: "the records do not distinguish a suspension, a lack of CPU and blocking work in",
};

/** Nodes that stop within this time of each other have stopped together. */
const TOGETHER_MS_MAX = 1_000;

/** A shutdown begins before the exit, with the transfer of leadership. */
const fromIntent = (absence: Absence): Absence =>
  absence.kind === "shutdown" && absence.intent
    ? { ...absence, start: around(absence.intent.atMs), fromMs: absence.intent.atMs }
    : absence;

type Group = [Absence, ...Absence[]];

export function describeStops(
  records: Records,
  absences: readonly Absence[],
  changes: readonly MemberChange[],
  tenures: readonly Tenure[],
): readonly Fault[] {
  const faulty = absences.map(fromIntent).filter((each) => !isDeparture(records, changes, each));
  return groupTogether(faulty).map((group) => describeGroup(records, changes, tenures, group));
}

/** The membership explains why a node exits when it is removed or replaces itself. */
function isDeparture(
  records: Records,
  changes: readonly MemberChange[],
  { fromMs, intent, node }: Absence,
): boolean {
  const removedMs = findRemovedMs(records, changes, node);
  const isLeaving = intent && intent.code !== "shutdown" && removedMs !== NEVER_MS;
  return isLeaving || fromMs >= removedMs;
}

/** An error has its own reason, so it is never grouped. */
const isTogether = (one: Absence, other: Absence): boolean =>
  one.kind !== "failed" &&
  one.kind === other.kind &&
  one.node !== other.node &&
  overlaps(one, other) &&
  overlaps(onsetOf(one.start), onsetOf(other.start), TOGETHER_MS_MAX);

function groupTogether(absences: readonly Absence[]): readonly Group[] {
  const groups: Group[] = [];
  for (const absence of absences.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const group = groups.find((each) => each.every((member) => isTogether(member, absence)));
    if (group) group.push(absence);
    else groups.push([absence]);
  }
  return groups;
}

function describeGroup(
  records: Records,
  changes: readonly MemberChange[],
  tenures: readonly Tenure[],
  group: Group,
): Fault {
  const [{ fromMs, kind, start: first }] = group;
  const onset = cover(group.map(({ start }) => onsetOf(start)));
  const start = { atMs: first.atMs, earliestMs: onset.fromMs, latestMs: onset.toMs };
  const { nodes, subject } = subjectOf(records, tenures, group);
  const endMs = ({ node, toMs }: Absence): number =>
    Math.min(toMs, findRemovedMs(records, changes, node));
  const endings = Map.groupBy(
    group.toSorted((a, b) => ascending(a.toMs, b.toMs)),
    (absence) => describeReturn(records, changes, absence),
  );
  return {
    kind,
    nodes,
    start,
    fromMs,
    title: `${subject} ${verbOf(group)}`,
    toMs: Math.max(...group.map(endMs)),
    sentences: [`${subject} ${describeOnset(group, formatMoment(start))}`],
    endedByMs: Math.max(
      ...group.map((each) => endMs({ ...each, toMs: each.returnedByMs ?? each.toMs })),
    ),
    hasGap: group.some(({ ending }) => ending === "gap"),
    endings: [...endings].map(
      ([ending, own]) => `${records.nodes(own.map(({ node }) => node))} ${ending}`,
    ),
    ...(CAVEATS[kind] && { caveat: `${CAVEATS[kind]} ${records.nodes(nodes)}` }),
  };
}

const verbOf = ([{ intent, kind }, ...others]: Group): string =>
  kind === "shutdown" && intent?.code === "rejoining"
    ? "stopped to apply for membership again"
    : TITLES[kind].replace("WAS", others.length === 0 ? "was" : "were");

function describeOnset(group: Group, when: string): string {
  const [{ exit, kind }] = group;
  const verb = verbOf(group);
  if (group.some(({ mayHaveHung }) => mayHaveHung)) {
    const later = kind === "exited" ? kind : verb;
    return `stopped responding ${when}, and ${later}, possibly after hanging`;
  }
  return `${verb} ${when}${kind === "failed" ? `: ${exit?.reason}` : ""}`;
}

function describeReturn(
  records: Records,
  changes: readonly MemberChange[],
  { ending, node, toMs }: Absence,
): string {
  const removal = changes.find((each) => each.node === node && each.change === "removed");
  if (removal && removal.atMs < toMs) {
    const isReplaced = changes.some((each) => each !== removal && each.index === removal.index);
    const change = isReplaced ? "replacement" : "removal";
    const event = removal.isRecovery ? "recovery" : change;
    return `had no recorded return before the ${event} at ${formatTime(removal.atMs)}`;
  }
  const removedMs = findRemovedMs(records, changes, node);
  if (removedMs < toMs)
    return `had no recorded return, and had left by ${formatUpperBound(removedMs)}`;
  if (toMs === NEVER_MS) return "had no recorded return";
  if (ending === "gap") return "ran again at a time that the records do not show";
  return `${ending}${ending === "resumed" ? "" : " again"} at ${formatTime(toMs)}`;
}
