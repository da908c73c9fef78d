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

export function describeStops(
  records: Records,
  absences: readonly Absence[],
  changes: readonly MemberChange[],
  tenures: readonly Tenure[],
): readonly Fault[] {
  const removalOf = ({ node }: Absence): MemberChange | undefined =>
    changes.find((each) => each.node === node && each.change === "removed");
  const removedMs = ({ node }: Absence): number => findRemovedMs(records, changes, node);
  const describeReturn = (absence: Absence): string => {
    const { ending, toMs } = absence;
    const removal = removalOf(absence);
    if (removal && removal.atMs < toMs) {
      const isReplaced = changes.some((each) => each !== removal && each.index === removal.index);
      const change = isReplaced ? "replacement" : "removal";
      const event = removal.isRecovery ? "recovery" : change;
      return `had no recorded return before the ${event} at ${formatTime(removal.atMs)}`;
    }
    if (removedMs(absence) < toMs)
      return `had no recorded return, and had left by ${formatUpperBound(removedMs(absence))}`;
    if (toMs === NEVER_MS) return "had no recorded return";
    if (ending === "gap") return "ran again at a time that the records do not show";
    return `${ending}${ending === "resumed" ? "" : " again"} at ${formatTime(toMs)}`;
  };
  const groups: [Absence, ...Absence[]][] = [];
  for (const absence of absences.map(fromIntent).sort((a, b) => a.fromMs - b.fromMs)) {
    const { fromMs, intent, kind, node, start } = absence;
    // The membership explains why a node exits when it is removed or replaces itself.
    const isLeaving = intent && intent.code !== "shutdown" && removedMs(absence) !== NEVER_MS;
    if (isLeaving || fromMs >= removedMs(absence)) continue;
    const isTogether = (other: Absence): boolean =>
      other.kind === kind &&
      other.node !== node &&
      overlaps(other, absence) &&
      overlaps(onsetOf(other.start), onsetOf(start), TOGETHER_MS_MAX);
    const group = kind === "failed" ? undefined : groups.find((each) => each.every(isTogether));
    if (group) group.push(absence);
    else groups.push([absence]);
  }
  return groups.map((group): Fault => {
    const [{ exit, fromMs, intent, kind, start: first }] = group;
    const onset = cover(group.map(({ start }) => onsetOf(start)));
    const start = { atMs: first.atMs, earliestMs: onset.fromMs, latestMs: onset.toMs };
    const { nodes, subject } = subjectOf(records, tenures, group);
    const verb =
      kind === "shutdown" && intent?.code === "rejoining"
        ? "stopped to apply for membership again"
        : TITLES[kind].replace("WAS", group.length === 1 ? "was" : "were");
    const when = formatMoment(start);
    const later = kind === "exited" ? kind : verb;
    const opening = group.some(({ mayHaveHung }) => mayHaveHung)
      ? `${subject} stopped responding ${when}, and ${later}, possibly after hanging`
      : `${subject} ${verb} ${when}${kind === "failed" ? `: ${exit?.reason}` : ""}`;
    const endings = Map.groupBy(
      group.toSorted((a, b) => ascending(a.toMs, b.toMs)),
      describeReturn,
    );
    return {
      kind,
      nodes,
      start,
      fromMs,
      title: `${subject} ${verb}`,
      toMs: Math.max(...group.map((each) => Math.min(each.toMs, removedMs(each)))),
      sentences: [opening],
      hasGap: group.some(({ ending }) => ending === "gap"),
      endings: [...endings].map(
        ([ending, own]) => `${records.nodes(own.map(({ node }) => node))} ${ending}`,
      ),
      ...(CAVEATS[kind] && { caveat: `${CAVEATS[kind]} ${records.nodes(nodes)}` }),
    };
  });
}
