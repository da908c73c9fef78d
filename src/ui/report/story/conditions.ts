/** Finds the faults that nodes record about their disks, certificates and writes. */
import { portLabel } from "../../../base/certificates";
import { duration, formatBytes } from "../../../base/wording";
import type { Transition } from "../../../client/index";
import { FLAPPING, STALL_SAMPLE_MS } from "../../../model/conditions";
import { causeOf } from "../causes";
import type { Fault, FaultKind } from "./faults";
import {
  around,
  cover,
  formatLength,
  formatMoment,
  formatTime,
  formatUpperBound,
  groupOverlapping,
  NEVER_MS,
} from "./moments";
import type { Interruption } from "./outages";
import type { Records, Span } from "./records";

/** A condition that returns within this time is the same incident. */
const RELAPSE_MS_MAX = 5_000;
/** Faster syncs cause no outage, so only the timeline and the plot of the disk show them. */
const NOTABLE_SYNC_MS_MIN = 100;

/** A node notices some changes late, and then records how long ago they happened. */
const changedMs = (record: Transition): number =>
  record.wall_ms - (causeOf(record, "syncs", "stalled")?.age ?? 0);

interface Condition extends Pick<Fault, "kind" | "caveat"> {
  readonly machine: string;
  readonly states: readonly string[];
  title(nodes: readonly number[], spans: readonly Span[]): string;
  /** Whether the episode is too mild to be an incident. */
  isMinor?(spans: readonly Span[]): boolean;
  /** Continues the first sentence. */
  detail?(spans: readonly Span[]): string;
}

/** Returns one fault for the spans of all nodes that overlap. */
function findEpisodes(records: Records, condition: Condition): readonly Fault[] {
  const { caveat, detail, kind, machine, states } = condition;
  const spans = records.ids
    .flatMap((id) => records.spans(id, machine, (state) => states.includes(state)))
    .map((span) => {
      const fromMs = changedMs(span.first);
      // A stall ends with its last sync, whenever the disk was slow before.
      const endMs = span.left && span.left.from === "slow" ? changedMs(span.left) : span.toMs;
      return { ...span, fromMs, toMs: Math.max(fromMs, endMs) };
    });
  const groups = groupOverlapping(spans, RELAPSE_MS_MAX).filter((one) => !condition.isMinor?.(one));
  return groups.map((group) => {
    const [nodes, period] = [[...new Set(group.map(({ node }) => node))], cover(group)];
    const title = condition.title(nodes, group);
    // The change happened up to one sample before its record, and a sample can be late.
    const start = around(period.fromMs, STALL_SAMPLE_MS * 1.5, STALL_SAMPLE_MS / 2);
    const since = `about ${formatTime(period.fromMs)}`;
    const isEndRecorded = group.some(({ left, toMs }) => left !== null && toMs === period.toMs);
    // A node notices a recovery late, so the condition may have ended already.
    const time =
      period.toMs === NEVER_MS
        ? `${group.length > 1 ? "at times " : ""}from ${since} on, with no recorded end`
        : group.length > 1
          ? `at times between ${since} and ${formatUpperBound(period.toMs)}`
          : `from ${since} ${formatLength(period, isEndRecorded)}`;
    const sentences = [`${title} ${time}${detail?.(group) ?? ""}`];
    return { kind, nodes, title, start, sentences, ...period, ...(caveat && { caveat }) };
  });
}

const slowestSyncMs = (spans: readonly Span[]): number =>
  Math.max(
    0,
    ...spans.flatMap(({ inside }) => inside.map((one) => causeOf(one, "syncs")?.ms ?? 0)),
  );

export function findConditions(records: Records): readonly Fault[] {
  const disks = (nodes: readonly number[], state: string): string =>
    nodes.length === 1
      ? `the disk of ${records.nodes(nodes)} was ${state}`
      : `the disks of ${records.nodes(nodes)} were ${state}`;
  const flapping = (machine: string, subject: string): Condition => ({
    kind: "unstable",
    machine,
    states: [FLAPPING],
    title: (nodes) => `${subject} on ${records.nodes(nodes)} kept changing`,
    caveat: "a condition changed too often to be recorded, so outages in that time may be missing",
  });
  const certificates = (["peer", "api"] as const).map(
    (use): Condition => ({
      kind: "certificate_expired",
      machine: `certificate/${use}`,
      states: ["expired"],
      title: (nodes) =>
        `${records.nodes(nodes)} ran with an expired certificate for the ${portLabel(use)}`,
      caveat: "a certificate also counts as expired if its CA has expired, or a clock is wrong",
    }),
  );
  const conditions: readonly Condition[] = [
    ...certificates,
    {
      kind: "slow_disk",
      machine: "disk",
      states: ["slow", "stalled"],
      title: (nodes, spans) => disks(nodes, slowestSyncMs(spans) > 0 ? "slow" : "stalled"),
      isMinor: (spans) =>
        spans.every(({ inside }) => inside.every(({ to }) => to !== "stalled")) &&
        slowestSyncMs(spans) < NOTABLE_SYNC_MS_MIN,
      detail(spans) {
        const syncMs = slowestSyncMs(spans);
        return syncMs > 0 ? `: syncs took about ${duration(syncMs)}` : ": syncs were overdue";
      },
    },
    {
      kind: "disk_full",
      machine: "disk",
      states: ["reserve", "full"],
      title: (nodes) => disks(nodes, "full"),
    },
    {
      kind: "overload",
      machine: "writes",
      states: ["queue_full"],
      title: (nodes) => `${records.nodes(nodes)} reached the limit of writes in progress`,
      detail: () => ", so further writes waited",
    },
    flapping("writes", "the ability to accept writes"),
    flapping("disk", "the disk's condition"),
  ];
  return conditions.flatMap((condition) => findEpisodes(records, condition));
}

/** The states of `writes` in which a leader rejects writes. */
const REJECTIONS: Readonly<Record<string, readonly [FaultKind, string]>> = {
  quota_full: ["quota_full", "the memory quota was full"],
  disk_full: ["disk_full", "the cluster was short of disk space"],
  alarm: ["alarm", "an alarm was raised"],
};

/** Returns the condition under which a leader rejected writes, or null if it did not. */
export function rejectionOf({ before, blocked, fromMs, start, toMs }: Interruption): Fault | null {
  const [kind, title] = REJECTIONS[blocked?.first.to ?? ""] ?? [];
  if (blocked === null || kind === undefined || title === undefined) return null;
  const { first, left } = blocked;
  const isQuota = kind === "quota_full";
  const smaller =
    causeOf(first, "quota")?.code === "rejecting"
      ? "; it began by rejecting writes that did not fit, so smaller ones may have succeeded"
      : "";
  return {
    kind,
    nodes: [before.leader],
    title,
    start,
    fromMs,
    toMs,
    sentences: [
      `${title} ${formatMoment(start)}${describeUsage(first)}`,
      ...(isQuota
        ? ["the quota limits memory, not disk space, but its error is also out_of_space"]
        : []),
    ],
    ...(isQuota && {
      caveat: `the records do not show which keys filled or freed the quota${smaller}`,
    }),
    ...(left?.to === "flowing" && {
      endings: [
        `writes were accepted again by ${formatUpperBound(left.wall_ms)}${describeUsage(left)}`,
      ],
    }),
  };
}

function describeUsage(record: Transition): string {
  const usage = causeOf(record, "quota");
  return usage ? `: the data used ${formatBytes(usage.bytes)} of ${formatBytes(usage.quota)}` : "";
}
