/** Finds the periods in which the cluster could not commit writes, and bounds their length. */
import { duration, formatNodes } from "../../../base/wording";
import { commitGapMs, isQuotaRejecting, REJECTION_HOLD_MS } from "../../../model/conditions";
import { type Absence, SAMPLE_MS } from "./absences";
import { quorumOf, type Tenure } from "./leaders";
import { wasBusy } from "./load";
import {
  around,
  formatTime,
  groupOverlapping,
  instant,
  type Moment,
  NEVER,
  NEVER_MS,
  nth,
  overlaps,
  type Period,
} from "./moments";
import { durationIn, type Records, type Span } from "./records";

export interface Interruption extends Period {
  readonly start: Moment;
  readonly end: Moment;
  /** `additions`: only writes that add data were rejected. */
  readonly scope: "all" | "additions";
  /** The leader at the start. */
  readonly before: Tenure;
  /** The leaders that were elected during it. */
  readonly elected: readonly Tenure[];
  /** The state of the machine `writes` that shows it, or null if there was no working leader. */
  readonly blocked: Span | null;
  /** Voters without records that could have formed a quorum of their own. */
  readonly unseen: readonly number[];
  /** The voters that were absent, if the others were too few for a quorum. */
  readonly missing: readonly number[];
}

export interface Outage {
  readonly from_ms: number;
  /** Null if it had not ended by the end of the records. */
  readonly to_ms: number | null;
  readonly estimate_ms: number;
  readonly min_ms: number;
  readonly max_ms: number;
  readonly scope: Interruption["scope"];
}

/** The states of `writes` in which a leader rejects writes, and those in which they wait. */
const REJECTING: readonly string[] = ["quota_full", "disk_full", "alarm"];
const STALLED: readonly string[] = ["not_durable", "not_committed", "apply_stalled"];
/** A node reports a stall once it has lasted this long. */
const STALL_MS_MIN = 1_000;
const UNNOTICED_MS_MAX = 1_000;

export function findInterruptions(
  records: Records,
  tenures: readonly Tenure[],
  absences: readonly Absence[],
): readonly Interruption[] {
  const found = tenures.flatMap((before, at): readonly Interruption[] => {
    const between = (start: Moment, end: Moment): Interruption => ({
      ...{ start, end, fromMs: start.atMs, toMs: Math.max(start.atMs, end.atMs), before },
      ...{ scope: "all", elected: [], blocked: null, unseen: [], missing: [] },
    });
    const pauses = absences
      .filter((each) => each.kind === "frozen" && each.node === before.leader)
      .filter(({ fromMs, toMs }) => fromMs > before.fromMs && toMs < before.toMs)
      .map(({ start, toMs }) => between(start, around(toMs, SAMPLE_MS, SAMPLE_MS)));
    const blocks = [...REJECTING, ...STALLED].flatMap((code) =>
      blockedSpans(records, before, code).map((blocked): Interruption => {
        const isPartial = REJECTING.includes(code) && !blocked.first.reason.includes("CORRUPT");
        const { start, end } = boundBlock(records, blocked, before);
        return { ...between(start, end), scope: isPartial ? "additions" : "all", blocked };
      }),
    );
    if (before.stop.atMs === NEVER_MS) return [...pauses, ...blocks];
    const next = tenures[at + 1];
    const gap = between(withLastCommit(records, before.stop, next), next?.start ?? NEVER);
    const voters = findQuorums(records, gap, absences);
    return [...pauses, ...blocks, { ...gap, elected: next ? [next] : [], ...voters }];
  });
  const total = groupOverlapping(
    found.filter(({ scope }) => scope === "all"),
    1,
  ).map(merge);
  return [...total, ...found.filter(({ scope }) => scope !== "all")].sort(
    (a, b) => a.fromMs - b.fromMs,
  );
}

/**
 * A leader can stop working well before its peers notice, for example while the system frees its
 * memory. The last commit that its successor saw shows this, unless the cluster was just idle.
 */
function withLastCommit(records: Records, stop: Moment, next: Tenure | undefined): Moment {
  if (next === undefined || next.campaign?.event === "TimeoutNow") return stop;
  const resumed = records
    .of(next.leader, "commits")
    .find(({ wall_ms }) => wall_ms === next.start.atMs);
  if (resumed === undefined) return stop;
  const lastMs = resumed.wall_ms - (commitGapMs(resumed) ?? 0);
  if (lastMs > stop.atMs || lastMs < stop.atMs - UNNOTICED_MS_MAX) return stop;
  const atMs = wasBusy(records.data, next.leader, lastMs) ? lastMs : stop.atMs;
  return { ...stop, atMs, earliestMs: Math.min(stop.earliestMs, lastMs) };
}

/**
 * A follower's view can be stale, so it counts only if the leader's is not available, or if the
 * follower has itself seen rejections.
 */
function blockedSpans(records: Records, tenure: Tenure, code: string): readonly Span[] {
  const spans = records.ids
    .flatMap((id) => records.spans(id, "writes", (state) => state === code))
    .filter((span) => overlaps(span, tenure))
    .filter(
      ({ first, node }) => tenure.won === null || node === tenure.leader || isQuotaRejecting(first),
    );
  return groupOverlapping(spans).map((group) => {
    const { left, toMs } = group.reduce((a, b) => (b.toMs > a.toMs ? b : a));
    return { ...group[0], left, toMs };
  });
}

/** Conditions are sampled, so each record is late by up to one interval. */
function boundBlock(records: Records, { first, left, node }: Span, tenure: Tenure) {
  const isStall = STALLED.includes(first.to ?? "");
  const waitedMs = isStall ? Math.max(STALL_MS_MIN, durationIn(first)) : 0;
  const sampled = (atMs: number): Moment =>
    around(atMs - SAMPLE_MS / 2, SAMPLE_MS * 0.6, SAMPLE_MS * 0.6);
  const resumed = records
    .of(node, "commits")
    .find(({ seq }) => isStall && seq > first.seq && seq < (left?.seq ?? NEVER_MS));
  const recorded = resumed ? around(resumed.wall_ms) : left ? sampled(left.wall_ms) : NEVER;
  const heldMs = first.to === "quota_full" ? REJECTION_HOLD_MS : 0;
  const end = {
    atMs: recorded.atMs - (isQuotaRejecting(first) ? heldMs / 2 : 0),
    earliestMs: recorded.earliestMs - heldMs,
    latestMs: recorded.latestMs,
  };
  return {
    start: nth([sampled(first.wall_ms - waitedMs), tenure.start], 2),
    end: nth([end, tenure.stop], 1),
  };
}

/** Checks which voters can have formed a quorum in the middle of a gap between two leaders. */
function findQuorums(
  records: Records,
  gap: Period,
  absences: readonly Absence[],
): Pick<Interruption, "missing" | "unseen"> {
  const voters = records.votersAt(gap.fromMs);
  const middleMs = (gap.fromMs + Math.min(gap.toMs, records.endMs)) / 2;
  const missing = voters.filter((id) =>
    absences.some(
      (each) => each.node === id && each.kind !== "silent" && overlaps(each, instant(middleMs)),
    ),
  );
  const unseen = voters.filter((id) => !records.runAt(id, middleMs) && !missing.includes(id));
  return {
    missing: voters.length - missing.length < quorumOf(voters) ? missing : [],
    unseen: unseen.length >= quorumOf(voters) ? unseen : [],
  };
}

function merge(group: readonly [Interruption, ...Interruption[]]): Interruption {
  const start = nth(
    group.map((each) => each.start),
    1,
  );
  const end = nth(
    group.map((each) => each.end),
    group.length,
  );
  return {
    ...{ ...group[0], start, end, toMs: Math.max(start.atMs, end.atMs) },
    elected: group.flatMap(({ elected }) => elected),
    unseen: [...new Set(group.flatMap(({ unseen }) => unseen))],
  };
}

/** Measures an interruption. One that has not ended counts until the end of the records. */
export function measure({ end, scope, start, unseen }: Interruption, records: Records): Outage {
  const { clockErrorMs, endMs } = records;
  const last = end.atMs === NEVER_MS ? around(endMs) : end;
  const minMs = unseen.length > 0 ? 0 : last.earliestMs - start.latestMs - clockErrorMs;
  const clamp = (ms: number): number => Math.max(0, Math.round(ms));
  return {
    from_ms: Math.round(start.atMs),
    to_ms: end.atMs === NEVER_MS ? null : Math.round(Math.max(start.atMs, end.atMs)),
    estimate_ms: clamp(last.atMs - start.atMs),
    min_ms: clamp(minMs),
    max_ms: clamp(Math.min(last.latestMs, endMs) - start.earliestMs + clockErrorMs),
    scope,
  };
}

/** Bounds that are further apart than this make an estimate misleading. */
const VAGUE_MS_MIN = 3_000;

/** Formats a length, such as "about 1.2 s (between 900 ms and 1.5 s)". */
export function formatOutageLength({
  estimate_ms,
  max_ms,
  min_ms,
}: Pick<Outage, "estimate_ms" | "max_ms" | "min_ms">): string {
  const [min, max] = [duration(min_ms), duration(max_ms)];
  if (max_ms - min_ms > Math.max(VAGUE_MS_MIN, estimate_ms)) return `between ${min} and ${max}`;
  const bounds = min_ms === 0 ? `at most ${max}` : `between ${min} and ${max}`;
  return `about ${duration(estimate_ms)}${min === max ? "" : ` (${bounds})`}`;
}

export const EFFECTS: Readonly<Record<Outage["scope"], string>> = {
  all: "writes were unavailable",
  additions: "writes that add data were rejected",
};

export function describeOutage(outage: Outage, { unseen }: Interruption): string {
  const since = `from ${formatTime(outage.from_ms)}`;
  const ongoing = outage.to_ms === null ? ", and still were at the end of the records" : "";
  if (unseen.length === 0)
    return `${EFFECTS[outage.scope]} for ${formatOutageLength(outage)} ${since}${ongoing}`;
  return (
    "writes through the nodes with records were unavailable for about " +
    `${duration(outage.estimate_ms)} ` +
    `${since}${ongoing}, but ${formatNodes(unseen)} may have kept a quorum`
  );
}
