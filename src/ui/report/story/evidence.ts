/**
 * Limits an outage to what the records prove. A recorded commit ends it, and it is not stated for a
 * time in which a majority of the voters could have worked without leaving a record.
 */
import { STALL_SAMPLE_MS } from "../../../model/conditions";
import { causeOf } from "../causes";
import type { Absence } from "./absences";
import {
  around,
  ascending,
  between,
  cover,
  groupOverlapping,
  type Moment,
  NEVER_MS,
  type Period,
  subtract,
  VAGUE_MS_MIN,
} from "./moments";
import { quorumOf, type Records } from "./records";

export interface Stretch {
  readonly start: Moment;
  readonly end: Moment;
}

/** A period in which the records do not show what a majority of the voters did. */
export interface Gap extends Period {
  readonly nodes: readonly number[];
}

/** Returns the commits that are dated. A follower can learn of one much later. */
export function findCommits(records: Records): readonly Moment[] {
  const seen = records.all("commits").filter((each) => causeOf(each) && records.isByLeader(each));
  const counted = records.data.nodes
    .flatMap(({ load }) => load?.intervals ?? [])
    // A client's mistake does not count as a failure, but it commits no entry.
    .filter(({ entries, writes }) => entries > 0 && writes.total > writes.failed);
  return [
    ...seen.map(({ wall_ms }) => around(wall_ms)),
    ...counted.map(({ interval_ms, wall_ms }) => between(wall_ms - interval_ms, wall_ms)),
  ].sort((a, b) => a.latestMs - b.latestMs);
}

/** Returns the end of a stretch, which is not after a commit within it. */
export function endByCommit({ end, start }: Stretch, commits: readonly Moment[]): Moment {
  const commit = commits.find(({ earliestMs }) => earliestMs > start.latestMs + STALL_SAMPLE_MS);
  const isWithin = commit !== undefined && commit.latestMs < end.earliestMs - STALL_SAMPLE_MS;
  return isWithin ? between(start.latestMs, commit.latestMs) : end;
}

/** Returns the periods in which a peer found nothing listening on a node's port. */
export const findNotListening = (records: Records, id: number): readonly Period[] =>
  records.ids
    .flatMap((peer) => records.linkSpans(peer, id, (to) => to === "backoff"))
    .flatMap(({ inside, toMs }) =>
      inside.flatMap((each, at) =>
        causeOf(each, "not_listening")
          ? [{ fromMs: each.wall_ms, toMs: inside[at + 1]?.wall_ms ?? toMs }]
          : [],
      ),
    );

/** Returns the periods in which a node's journal, or a refused connection, shows what it did. */
function findKnown(records: Records, id: number, absences: readonly Absence[]): readonly Period[] {
  const runs = records.runs(id);
  const own = runs.map(({ fromMs, isContinued, toMs }, at) => {
    const next = runs[at + 1];
    if (next) return { fromMs, toMs: isContinued ? next.fromMs : toMs };
    const ends = absences.filter(
      (each) => each.node === id && (each.exit || each.kind === "killed"),
    );
    return { fromMs, toMs: Math.max(toMs, ...ends.map((each) => each.toMs)) };
  });
  return [...own, ...findNotListening(records, id)];
}

/** Returns the periods in which a majority of the voters left no record. */
export function findBlindSpots(records: Records, absences: readonly Absence[]): readonly Gap[] {
  const ids = new Set([...records.ids, ...records.memberships.flatMap(({ voters }) => voters)]);
  const known = new Map([...ids].map((id) => [id, findKnown(records, id, absences)]));
  const changes = [
    ...[...known.values()].flat().flatMap(({ fromMs, toMs }) => [fromMs, toMs]),
    ...records.memberships.map(({ record }) => record.wall_ms),
  ];
  const times = [...new Set(changes)].filter((ms) => ms < records.endMs).sort(ascending);
  const gaps = times.flatMap((fromMs, at) => {
    const voters = records.votersAt(fromMs);
    const nodes = voters.filter(
      (id) => !known.get(id)?.some((each) => each.fromMs <= fromMs && fromMs < each.toMs),
    );
    const toMs = times[at + 1] ?? NEVER_MS;
    return nodes.length >= quorumOf(voters) ? [{ fromMs, toMs, nodes }] : [];
  });
  return groupOverlapping(gaps).map((group) => ({
    ...cover(group),
    nodes: [...new Set(group.flatMap(({ nodes }) => nodes))],
  }));
}

/** Divides a stretch into the outages that the records prove, and the gaps that may hide more. */
export function divide({ end, start }: Stretch, blindSpots: readonly Gap[]) {
  const whole = { fromMs: start.atMs, toMs: end.atMs };
  const gaps = blindSpots
    .filter(({ fromMs, toMs }) => fromMs < whole.toMs && toMs > whole.fromMs)
    .map((gap) => ({
      ...gap,
      fromMs: Math.max(gap.fromMs, whole.fromMs),
      toMs: Math.min(gap.toMs, whole.toMs),
    }));
  if (gaps.length === 0) return { outages: [{ start, end }], gaps };
  const longGaps = gaps.filter(({ fromMs, toMs }) => toMs - fromMs > VAGUE_MS_MIN);
  const outages = subtract(whole, gaps)
    .map(({ fromMs, toMs }): Stretch => {
      const [latestMs, earliestMs] = [
        Math.max(fromMs, start.latestMs),
        Math.min(toMs, end.earliestMs),
      ];
      return {
        start: { ...start, atMs: fromMs, latestMs },
        end: { ...end, atMs: toMs, earliestMs },
      };
    })
    // The moments next to a gap, such as the start of a node, are no outage of their own.
    .filter((each) => each.end.earliestMs - each.start.latestMs > (longGaps[0] ? VAGUE_MS_MIN : 0));
  return { outages, gaps: outages.length === 1 || longGaps.length > 0 ? longGaps : gaps };
}
