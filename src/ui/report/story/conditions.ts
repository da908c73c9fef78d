/** Finds the faults that nodes record about their disks, their writes and the membership. */
import { duration, formatNodes } from "../../../base/wording";
import type { Transition } from "../../../client/index";
import { FLAPPING, isQuotaRejecting, quotaUsageIn, replacedId } from "../../../model/conditions";
import type { Fault, FaultKind } from "./faults";
import { quorumOf } from "./leaders";
import {
  cover,
  formatLength,
  formatTime,
  groupOverlapping,
  instant,
  NEVER_MS,
  type Period,
} from "./moments";
import type { Interruption } from "./outages";
import { durationIn, membersIn, peerOf, type Records, type Span } from "./records";

/** A condition that returns within this time is the same incident. */
const RELAPSE_MS_MAX = 5_000;

const nodesOf = (spans: readonly Span[]): readonly number[] => [
  ...new Set(spans.map(({ node }) => node)),
];

/** Groups the spans of all nodes in which a machine was in one of the states. */
const episodes = (records: Records, machine: string, states: readonly string[]) =>
  groupOverlapping(
    records.ids.flatMap((id) => records.spans(id, machine, (state) => states.includes(state))),
    RELAPSE_MS_MAX,
  );

const disksOf = (nodes: readonly number[], state: string): string =>
  nodes.length === 1
    ? `the disk of ${formatNodes(nodes)} was ${state}`
    : `the disks of ${formatNodes(nodes)} were ${state}`;

const formatPeriod = (period: Period): string =>
  `from ${formatTime(period.fromMs)} ${formatLength(period)}`;

/** A node reports a slow disk after this many slow syncs in a row. */
const slowSyncsMin = (syncMs: number): number => (syncMs >= 1_000 ? 2 : 5);

/** A node is slow to notice that its disk has recovered, so its load dates the end better. */
function slowPeriod(
  { data }: Records,
  { first, fromMs, node, toMs }: Span,
  syncMs: number,
): Period {
  const noticeMs = (first.to === "slow" ? slowSyncsMin(durationIn(first)) : 1) * durationIn(first);
  const intervals = data.nodes.find(({ id }) => id === node)?.load?.intervals ?? [];
  const later = intervals.filter(
    ({ interval_ms, wall_ms }) => wall_ms > fromMs && wall_ms - interval_ms < toMs,
  );
  const last = later.findLast(({ syncs }) => (syncs.max_ms ?? 0) >= syncMs / 2);
  const hasRecovered =
    last !== undefined &&
    syncMs > 0 &&
    later.some(({ syncs, wall_ms }) => wall_ms > last.wall_ms && syncs.total > 0);
  return {
    fromMs: fromMs - noticeMs,
    toMs: hasRecovered ? Math.max(fromMs, last.wall_ms - last.interval_ms / 2) : toMs,
  };
}

export function findDiskFaults(records: Records): readonly Fault[] {
  const slow = episodes(records, "disk", ["slow", "stalled"]).map((spans): Fault => {
    const nodes = nodesOf(spans);
    const inside = spans.flatMap((span) => span.inside);
    const syncMs = Math.max(0, ...inside.filter(({ to }) => to === "slow").map(durationIn));
    const period = cover(spans.map((span) => slowPeriod(records, span, syncMs)));
    const title = disksOf(nodes, syncMs > 0 ? "slow" : "stalled");
    const voters = records.votersAt(period.fromMs);
    const others = voters.filter((id) => !nodes.includes(id));
    const effect =
      others.length >= quorumOf(voters)
        ? `${formatNodes(others)} could form a quorum without ${nodes.length === 1 ? "it" : "them"}`
        : "every write had to wait for such a disk";
    const detail = syncMs > 0 ? `syncs took about ${duration(syncMs)}` : "syncs did not complete";
    const [{ first }] = spans;
    const delay =
      first.to === "slow"
        ? `${slowSyncsMin(durationIn(first))} slow syncs in a row`
        : `waiting ${duration(durationIn(first))} for a sync`;
    const noticed = formatTime(first.wall_ms);
    return {
      ...{ kind: "slow_disk", nodes, title, ...period },
      sentences: [
        `${title} ${formatPeriod(period)}: ${detail}, and ${effect}`,
        ...(noticed === formatTime(period.fromMs)
          ? []
          : [`the timeline shows this only from ${noticed}, after ${delay}`]),
      ],
      caveat:
        "a node reports a slow disk and its recovery only after several syncs, so the start " +
        "and the end are estimated to within a few seconds",
    };
  });
  const full = episodes(records, "disk", ["reserve", "full"]).map((spans): Fault => {
    const [nodes, period] = [nodesOf(spans), cover(spans)];
    const title = disksOf(nodes, "full");
    return {
      kind: "disk_full",
      nodes,
      title,
      ...period,
      sentences: [`${title} ${formatPeriod(period)}`],
    };
  });
  return [...slow, ...full];
}

const REJECTIONS: Readonly<Record<string, readonly [FaultKind, string]>> = {
  quota_full: ["quota_full", "the memory quota was full"],
  disk_full: ["disk_full", "the cluster was short of disk space"],
  alarm: ["alarm", "an operator raised an alarm"],
};

/** Returns the condition under which a leader rejected writes, or null if it did not. */
export function rejectionOf({ before, blocked, fromMs, toMs }: Interruption): Fault | null {
  const [kind, title] = REJECTIONS[blocked?.first.to ?? ""] ?? [];
  if (blocked === null || kind === undefined || title === undefined) return null;
  const { first, left } = blocked;
  const began = `${title} at ${formatTime(fromMs)}, while node ${before.leader} was the leader`;
  const isQuota = kind === "quota_full";
  const smaller = isQuotaRejecting(first)
    ? "; it began by rejecting writes that did not fit, so smaller ones may have succeeded"
    : "";
  return {
    ...{ kind, nodes: [before.leader], title, fromMs, toMs },
    sentences: [
      began + describeUsage(first),
      ...(isQuota
        ? ["the quota limits memory, not disk space, but its error is also out_of_space"]
        : []),
    ],
    ...(isQuota && {
      caveat: `the records do not show which keys filled or freed the quota${smaller}`,
    }),
    ...(left?.to === "flowing" && {
      ending: `writes were accepted again at ${formatTime(toMs)}${describeUsage(left)}`,
    }),
  };
}

function describeUsage(record: Transition): string {
  const usage = quotaUsageIn(record);
  return usage === null ? "" : `: the data used ${usage}`;
}

const FLAPPING_SUBJECTS: Readonly<Record<string, string>> = {
  writes: "the ability to accept writes",
  disk: "the disk's condition",
};

export function findStrain(records: Records): readonly Fault[] {
  const overloads = episodes(records, "writes", ["queue_full"]).map((spans): Fault => {
    const [nodes, period] = [nodesOf(spans), cover(spans)];
    const title = `${formatNodes(nodes)} reached the limit of writes in progress`;
    return {
      kind: "overload",
      nodes,
      title,
      ...period,
      sentences: [`${title} ${formatPeriod(period)}, so further writes waited`],
    };
  });
  const flapping = Object.entries(FLAPPING_SUBJECTS).flatMap(([machine, subject]) =>
    episodes(records, machine, [FLAPPING]).map((spans): Fault => {
      const [nodes, period] = [nodesOf(spans), cover(spans)];
      const title = `${subject} on ${formatNodes(nodes)} kept changing`;
      return {
        ...{ kind: "unstable", nodes, title, ...period },
        sentences: [`${title} ${formatPeriod(period)}`],
        caveat:
          `the single changes ${formatPeriod(period)} are not recorded, so outages in that ` +
          "time may be missing",
      };
    }),
  );
  return [...overloads, ...flapping];
}

/** A member that received a new ID, because it started with an empty data directory. */
export interface Replacement {
  readonly oldId: number;
  readonly newId: number;
  readonly atMs: number;
}

export function findReplacements(records: Records): readonly Replacement[] {
  const found = new Map<number, Replacement>();
  for (const record of records.all("member")) {
    const [oldId, newId] = [replacedId(record), peerOf(record)];
    if (oldId !== null && !found.has(newId))
      found.set(newId, { oldId, newId, atMs: record.wall_ms });
  }
  return [...found.values()];
}

/** Returns the first record of each committed membership, in log order. */
function committedMemberships(records: Records): readonly Transition[] {
  const byIndex = new Map<number, Transition>();
  for (const record of records.all("membership")) {
    if (record.to === "settled" && !byIndex.has(record.index ?? 0))
      byIndex.set(record.index ?? 0, record);
  }
  return [...byIndex].sort(([a], [b]) => a - b).map(([, record]) => record);
}

export interface MemberChange {
  readonly node: number;
  readonly change: "was added" | "became a voter" | "was removed";
  readonly atMs: number;
}

export function findMemberChanges(records: Records): readonly MemberChange[] {
  const memberships = committedMemberships(records).filter(
    (each) => membersIn(each).voters.length > 0,
  );
  return memberships.flatMap((record, at) => {
    const previous = memberships[at - 1];
    // A node that starts reports its membership, which does not date the change.
    if (previous === undefined || record.from === null) return [];
    const [before, after] = [membersIn(previous), membersIn(record)];
    const [was, is] = [
      [...before.voters, ...before.learners],
      [...after.voters, ...after.learners],
    ];
    const changed = (
      change: MemberChange["change"],
      ids: readonly number[],
      except: readonly number[],
    ) =>
      ids
        .filter((id) => !except.includes(id))
        .map((node) => ({ node, change, atMs: record.wall_ms }));
    return [
      ...changed("was removed", was, is),
      ...changed("was added", after.learners, was),
      ...changed("became a voter", after.voters, before.voters),
    ];
  });
}

export function describeMemberChanges(changes: readonly MemberChange[]): readonly Fault[] {
  const periods = changes.map((change) => ({ ...change, ...instant(change.atMs) }));
  return groupOverlapping(periods, RELAPSE_MS_MAX).map((group) => ({
    ...{ kind: "membership", title: "the members changed", ...cover(group) },
    nodes: [...new Set(group.map(({ node }) => node))],
    sentences: group.map(
      ({ atMs, change, node }) => `node ${node} ${change} at ${formatTime(atMs)}`,
    ),
  }));
}

/** Describes a replacement, together with the stop of the former member if that is recorded. */
export function describeReplacement(
  { atMs, newId, oldId }: Replacement,
  changes: readonly MemberChange[],
  stop: Fault | undefined,
): Fault {
  const votingMs = changes.find(
    ({ change, node }) => node === newId && change === "became a voter",
  )?.atMs;
  const voting =
    votingMs === undefined
      ? "it had not become a voter by the end of the records"
      : `it had caught up and become a voter by ${formatTime(votingMs)}`;
  const lostJournal = ", nor how its process ended, because its journal was lost with the disk";
  const replaced =
    `at ${formatTime(atMs)}, node ${newId} came back with an empty data directory and ` +
    `replaced its former self (ID ${oldId}) as a new member (ID ${newId}); ${voting}`;
  return {
    kind: "disk_replaced",
    nodes: [oldId, newId],
    fromMs: stop?.fromMs ?? atMs,
    ...(stop?.start && { start: stop.start }),
    toMs: votingMs ?? NEVER_MS,
    title: `${stop ? `${stop.title} and` : `node ${newId}`} came back with an empty disk`,
    sentences: stop?.sentences ?? [],
    ending: replaced,
    caveat:
      `the records do not show whether the disk of node ${newId} was replaced, erased or ` +
      "discarded as " +
      `damaged${stop?.kind === "exited" ? lostJournal : ""}`,
  };
}
