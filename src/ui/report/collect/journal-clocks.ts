/**
 * Moves the journals of all nodes to the report's clock. Within a run, monotonic time reveals how
 * the wall clock was set, so each run has one unknown: the offset of its clock at its end.
 *
 * The offset of a running node is measured. Any other run is assumed to have the offset of the
 * node's adjacent run, or none, unless a handshake contradicts that: the dialing node records the
 * time of its peer's reply, which cannot be later than that record.
 *
 * For example, node 1 has offset 0, and at 1,000 ms records a reply that node 2 dated 5,990. At
 * 7,010, node 2 records a reply dated 2,000. Its offset is thus 4,990 to 5,010, estimated as 5,000.
 */
import type { Transition } from "../../../client/index";
import { STALL_SAMPLE_MS } from "../../../model/conditions";
import { causeOf } from "../causes";
import { type ClockCorrection, isNotable, type NodeRecords } from "../data";
import { splitRuns } from "../runs";
import { align, type NodeClock, offsetAt, type Timestamp } from "./clock";

export interface Journal {
  readonly id: number;
  /** Oldest first, on the node's own clock. */
  readonly transitions: readonly Transition[];
  /** The clock of the node, or of the successor that has kept its journal. */
  readonly clock: NodeClock | null;
  readonly responded: boolean;
}

type Aligned<Node> = Omit<Node, "clock"> & Pick<NodeRecords, "clock" | "corrections">;

interface Run {
  readonly journal: Journal;
  readonly transitions: readonly Transition[];
  /** The number of the start, unless its record is lost. */
  readonly start: number | undefined;
  readonly anchor: Timestamp;
  /** How much greater the offset was at the start of the run than at its end. */
  readonly stepMs: number;
  /** The first and the last time, on the clock as it was at the end. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly stretches: readonly Stretch[];
  readonly previous: Run | undefined;
  next: Run | undefined;
  readonly limits: Limit[];
}

/** A range of times that a clock showed without being set, and its step relative to the end. */
interface Stretch {
  readonly fromMs: number;
  toMs: number;
  readonly stepMs: number;
}

/** One handshake shows that a run's offset exceeds another's by at least, or at most, `ms`. */
interface Limit {
  readonly other: Run;
  readonly isUpper: boolean;
  readonly ms: number;
  readonly atMs: number;
}

interface Placement {
  readonly offsetMs: number;
  /** Null if the assumed offset stands, unless it is the only evidence on the node's clock. */
  readonly correction: Omit<ClockCorrection, "until_ms"> | null;
}

type Placements = ReadonlyMap<Run, Placement>;

/** Clocks drift, so only the latest handshakes of a run count. */
const COMPARED_HANDSHAKES_MAX = 8;
/** The assumed delay of a reply that nothing else bounds. Looser bounds confirm no offset. */
const REPLY_MS_MAX = 250;

export function alignJournals<Node extends Journal>(journals: readonly Node[]): Aligned<Node>[] {
  const runs = journals.flatMap(readRuns);
  for (const run of runs) addLimits(run, runs);
  const measured = runs.flatMap((run): [Run, Placement][] => {
    const { clock, responded } = run.journal;
    const isLive = responded && clock !== null && run.next === undefined;
    return isLive ? [[run, { offsetMs: clock.offset_ms, correction: null }]] : [];
  });
  let placed: Placements = propagateOffsets(new Map(measured), runs);
  while (placed.size < runs.length) placed = chooseReferenceClock(placed, runs);
  return journals.map((journal) => {
    const own = [...placed].filter(([run]) => run.journal === journal);
    own.sort(([a], [b]) => runs.indexOf(a) - runs.indexOf(b));
    const { clock } = journal;
    return {
      ...journal,
      clock: clock && { offset_ms: clock.offset_ms, uncertainty_ms: clock.uncertainty_ms },
      transitions: own.flatMap(([{ anchor, transitions }, { offsetMs }]) =>
        transitions.map((each) => align(each, { anchor, offset_ms: offsetMs })),
      ),
      corrections: own.flatMap(([{ toMs }, { correction, offsetMs }]) =>
        correction === null ? [] : [{ ...correction, until_ms: toMs - offsetMs }],
      ),
    };
  });
}

function readRuns(journal: Journal): readonly Run[] {
  const runs: Run[] = [];
  const groups = splitRuns(journal.transitions);
  for (const transitions of groups) {
    const first = transitions[0];
    const last = transitions.at(-1) ?? first;
    const previous = runs.at(-1);
    const isLive = journal.responded && transitions === groups.at(-1);
    const anchor = (isLive && journal.clock?.anchor) || last;
    const stepMs = stepOf(first, anchor);
    const times = { stepMs, fromMs: first.wall_ms - stepMs, toMs: anchor.wall_ms };
    const stretches = findStretches([...transitions, anchor], anchor);
    const links = { previous, next: undefined, limits: [] };
    const start = causeOf(first, "started")?.start;
    const run = { journal, transitions, start, anchor, stretches, ...times, ...links };
    if (previous) previous.next = run;
    runs.push(run);
  }
  return runs;
}

/** Relates a run to each run that it has dialed. */
function addLimits(run: Run, runs: readonly Run[]): void {
  for (const record of run.transitions) {
    const { node, start, time } = causeOf(record, "connected") ?? {};
    if (time === undefined) continue;
    const [reply, ...others] = runs
      .filter((peer) => peer.journal.id === node && (peer.start ?? start) === start)
      .flatMap((peer) =>
        peer.stretches
          .filter(({ fromMs, toMs }) => fromMs <= time && time < toMs)
          .map(({ stepMs }) => ({ peer, sentMs: time - stepMs })),
      );
    // A clock that is set back shows a time twice, which does not date the reply.
    if (reply === undefined || others.length > 0) continue;
    const { peer, sentMs } = reply;
    const receivedMs = record.wall_ms - stepOf(record, run.anchor);
    run.limits.push({ other: peer, isUpper: true, ms: receivedMs - sentMs, atMs: receivedMs });
    peer.limits.push({ other: run, isUpper: false, ms: sentMs - receivedMs, atMs: sentMs });
  }
}

const stepOf = (record: Timestamp, anchor: Timestamp): number =>
  offsetAt(record, { anchor, offset_ms: 0 });

/** Divides a run where its clock was set, which a node records with its next sample. */
function findStretches(records: readonly Timestamp[], anchor: Timestamp): readonly Stretch[] {
  const stretches: Stretch[] = [];
  for (const [at, record] of records.entries()) {
    const last = stretches.at(-1);
    const stepMs = stepOf(record, records[at - 1] ?? record);
    if (last) last.toMs = record.wall_ms - stepMs;
    if (last && stepMs === 0) continue;
    const fromMs = record.wall_ms - (last ? STALL_SAMPLE_MS : 0);
    stretches.push({ fromMs, toMs: record.wall_ms, stepMs: stepOf(record, anchor) });
  }
  return stretches;
}

/** Returns the offset that a run has if its clock did not change while the node was down. */
function assumedOffsetMs({ journal, next, previous, stepMs }: Run, placed: Placements): number {
  const later = next && placed.get(next);
  const earlier = previous && placed.get(previous);
  if (next && later) return later.offsetMs + next.stepMs;
  return earlier ? earlier.offsetMs - stepMs : (journal.clock?.offset_ms ?? 0);
}

/** Places every run whose offset follows from those of placed ones. Later runs are placed first. */
function propagateOffsets(known: Placements, runs: readonly Run[]): Placements {
  const placed = new Map(known);
  for (let count = 0; count < placed.size;) {
    count = placed.size;
    for (const run of runs.toReversed()) {
      const placement = placed.has(run) ? null : estimateOffset(run, placed);
      if (placement !== null) placed.set(run, placement);
    }
  }
  return placed;
}

/** Returns null if the handshakes neither confirm nor contradict the assumed offset. */
function estimateOffset(run: Run, placed: Placements): Placement | null {
  const limits = run.limits
    .flatMap((limit) => {
      const offsetMs = placed.get(limit.other)?.offsetMs;
      return offsetMs === undefined ? [] : [{ ...limit, ms: limit.ms + offsetMs }];
    })
    .sort((a, b) => a.atMs - b.atMs)
    .slice(-COMPARED_HANDSHAKES_MAX);
  const lowerMs = Math.max(...limits.filter(({ isUpper }) => !isUpper).map(({ ms }) => ms));
  const upperMs = Math.min(...limits.filter(({ isUpper }) => isUpper).map(({ ms }) => ms));
  const assumedMs = assumedOffsetMs(run, placed);
  const isOnlyEvidence = run.journal.clock === null && run.next === undefined;
  const kind = isOnlyEvidence ? "offset" : "change";
  if (lowerMs <= assumedMs && assumedMs <= upperMs) {
    const uncertainty_ms = Math.max(assumedMs - lowerMs, upperMs - assumedMs) + 1;
    if (uncertainty_ms > REPLY_MS_MAX) return null;
    const correction = { kind, offset_ms: 0, uncertainty_ms } as const;
    return { offsetMs: assumedMs, correction: isOnlyEvidence ? correction : null };
  }
  const minMs = Number.isFinite(lowerMs) ? lowerMs : upperMs - REPLY_MS_MAX;
  const maxMs = Number.isFinite(upperMs) ? upperMs : lowerMs + REPLY_MS_MAX;
  const offsetMs = Math.round((minMs + maxMs) / 2);
  const uncertainty_ms = Math.ceil(Math.abs(maxMs - minMs) / 2) + 1;
  return { offsetMs, correction: { kind, offset_ms: offsetMs - assumedMs, uncertainty_ms } };
}

/**
 * No handshake spans a time in which all nodes were down, and none measures an offline report. This
 * trusts the clock with which the fewest others disagree, and then the one with the least offset.
 */
function chooseReferenceClock(placed: Placements, runs: readonly Run[]): Placements {
  const open = runs.filter((run) => !placed.has(run));
  const adjacent = open.filter(({ next }) => next && placed.has(next));
  const candidates = adjacent.length > 0 ? adjacent : open.filter(({ next }) => !next);
  const [best] = candidates
    .map((run) => {
      const placement = keepOrder(run, placed);
      const result = propagateOffsets(new Map([...placed, [run, placement]]), runs);
      const changes = [...result.values()].filter(
        ({ correction }) => correction && isNotable(correction),
      ).length;
      return { result, changes, distanceMs: Math.abs(placement.offsetMs) };
    })
    .sort((a, b) => a.changes - b.changes || a.distanceMs - b.distanceMs);
  return best?.result ?? new Map(runs.map((run) => [run, keepOrder(run, placed)]));
}

/** A run ends before the next one starts, even if the clock was set back between them. */
function keepOrder(run: Run, placed: Placements): Placement {
  const offsetMs = assumedOffsetMs(run, placed);
  const later = run.next && placed.get(run.next);
  const excessMs = run.next && later ? run.toMs - offsetMs - (run.next.fromMs - later.offsetMs) : 0;
  if (excessMs <= 0) return { offsetMs, correction: null };
  const correction = { kind: "set_back", offset_ms: excessMs, uncertainty_ms: 0 } as const;
  return { offsetMs: offsetMs + excessMs, correction };
}
