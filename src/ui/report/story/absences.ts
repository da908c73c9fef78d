/**
 * Finds the periods in which a process was down or frozen. A node's own journal shows how it ended,
 * and its sign of life and its peers' links show when.
 */
import type { Transition } from "../../../client/index";
import type { StopCode } from "../../../model/causes";
import { FLAPPING, STALL_SAMPLE_MS } from "../../../model/conditions";
import { causeOf, isFromEarlierRelease } from "../causes";
import { peerOf } from "../runs";
import type { FaultKind } from "./faults";
import {
  around,
  between,
  instant,
  type Moment,
  NEVER_MS,
  nth,
  onsetOf,
  overlaps,
  type Period,
} from "./moments";
import type { Records, Run, Span } from "./records";

export interface Absence extends Period {
  readonly node: number;
  readonly kind: Extract<
    FaultKind,
    "killed" | "shutdown" | "failed" | "exited" | "silent" | "frozen"
  >;
  readonly start: Moment;
  /** The record of the exit, if there is one. */
  readonly exit?: Transition;
  /** Why and when the node began to stop, if it recorded that. */
  readonly intent?: { readonly code: StopCode; readonly atMs: number };
  /** Whether it ends with a recorded start. */
  readonly hasRestarted?: boolean;
  /** Whether `start` only shows when a killed process stopped working, and not when it ended. */
  readonly mayHaveHung?: boolean;
}

/** A period in which `node` had no link to `peer`. */
export interface LostLink extends Period {
  readonly node: number;
  readonly peer: number;
  readonly start: Moment;
  /** False if the link had not opened since `node` started, or `node` was paused when it failed. */
  readonly isDated: boolean;
  /** When an attempt first found nothing listening on the peer's port. */
  readonly notListeningMs: number;
  /** The first handshake that one of the two nodes refused. */
  readonly refusal: Transition | null;
}

/** The time that the system may need to close the sockets of a process, and a peer to notice. */
export const CLOSE_MS_MAX = 250;
/** A link is silent from up to one ping interval before its unanswered ping. */
const PING_INTERVAL_MS = 1_000;
const SILENCE_MS_MAX = 3_000 + PING_INTERVAL_MS;
/** Earlier releases record an exit when the shutdown begins, which takes at most this long. */
const EARLY_EXIT_MS_MAX = 4_500;

/** A pause is measured from the first periodic sample that it delayed. */
const findPauses = (records: Records, node: number): readonly Absence[] =>
  records.of(node, "process").flatMap((record) => {
    const ms = causeOf(record, "paused")?.ms;
    if (ms === undefined) return [];
    const start = between(record.wall_ms - ms - STALL_SAMPLE_MS, record.wall_ms - ms);
    return [{ node, kind: "frozen", start, fromMs: start.atMs, toMs: record.wall_ms }];
  });

const isDown = (state: string): boolean =>
  !["open", "stopping", "stopped", FLAPPING].includes(state);

export function findLostLinks(records: Records): readonly LostLink[] {
  return records.ids.flatMap((node) => {
    const pauses = findPauses(records, node);
    const peers = [...new Set(records.of(node, "link").map(peerOf))];
    return peers.flatMap((peer) =>
      records.spans(node, `link/${peer}`, isDown).map(({ first, fromMs: atMs, inside, toMs }) => {
        const silentMs = causeOf(first, "silent")?.ms;
        const notListeningMs =
          inside.find((each) => causeOf(each, "not_listening"))?.wall_ms ?? NEVER_MS;
        // Only a running machine closes a connection at once. Another resets it when it is back.
        const closed = around(atMs, notListeningMs - atMs < 1_000 ? CLOSE_MS_MAX : SILENCE_MS_MAX);
        const lost = silentMs
          ? between(atMs - silentMs - PING_INTERVAL_MS - CLOSE_MS_MAX, atMs - silentMs)
          : closed;
        const noticing = { fromMs: lost.earliestMs, toMs: atMs };
        const isDated =
          first.from === "open" && !pauses.some((each) => overlaps(each, noticing, CLOSE_MS_MAX));
        const start = isDated ? lost : around(atMs, atMs);
        const refusal = inside.find(({ to }) => to === "refused") ?? null;
        return { node, peer, start, fromMs: start.atMs, toMs, isDated, notListeningMs, refusal };
      }),
    );
  });
}

export function findAbsences(records: Records, links: readonly LostLink[]): readonly Absence[] {
  const pauses = records.ids.flatMap((node) => findPauses(records, node));
  const ends = [...new Set([...records.ids, ...links.map(({ peer }) => peer)])].flatMap((node) => {
    const seen: Sightings = {
      pauses,
      lost: links.filter(({ peer }) => peer === node).sort((a, b) => a.fromMs - b.fromMs),
      linked: records.ids.flatMap((id) => records.spans(id, `link/${node}`, (to) => to === "open")),
    };
    const runs = records.runs(node);
    const absences = runs.flatMap((run, at) => findEnd(node, run, runs[at + 1], seen) ?? []);
    for (const link of seen.lost) {
      const isKnown = [...runs, ...absences].some((each) =>
        overlaps(each, { fromMs: link.fromMs, toMs: link.start.latestMs }, CLOSE_MS_MAX),
      );
      const absence = isKnown ? null : findUnrecorded(link, runs, seen);
      if (absence !== null) absences.push(absence);
    }
    return absences;
  });
  // A pause that delays the first sample of a run is the rest of its start.
  const delays = ({ node, start }: Absence, startedMs: number): boolean =>
    records.runs(node).some((run) => run.start && run.fromMs === startedMs) &&
    overlaps(onsetOf(start), instant(startedMs), CLOSE_MS_MAX);
  const startOf = (end: Absence): Absence | undefined =>
    pauses.find((pause) => pause.node === end.node && delays(pause, end.toMs));
  const starts = ends.map(startOf);
  return [
    ...ends.map((end, at) => ({ ...end, toMs: starts[at]?.toMs ?? end.toMs })),
    ...pauses.filter((pause) => !starts.includes(pause)),
  ];
}

/** What the peers of one node recorded about their links to it. */
interface Sightings {
  readonly lost: readonly LostLink[];
  readonly linked: readonly Span[];
  readonly pauses: readonly Absence[];
}

const relinkedMs = ({ linked }: Sightings, afterMs: number): number =>
  Math.min(...linked.map(({ fromMs }) => fromMs).filter((atMs) => atMs >= afterMs));

/** Returns the absence that follows a run, or null if the records do not show one. */
function findEnd(node: number, run: Run, next: Run | undefined, seen: Sightings): Absence | null {
  const { exit, toMs: lastMs, transitions } = run;
  // A gap in the records may hide anything.
  if (lastMs === NEVER_MS || (exit === null && next?.start === null)) return null;
  const toMs = next?.start ? next.fromMs : relinkedMs(seen, lastMs + PING_INTERVAL_MS);
  const lost = seen.lost.filter((link) => link.toMs > lastMs && link.start.earliestMs < toMs);
  const goneMs = Math.min(...lost.map((link) => link.notListeningMs).filter((ms) => ms > lastMs));
  const stopping = transitions.findLast((each) => causeOf(each, "stopping"));
  const code = causeOf(stopping, "stopping")?.code;
  const absence = (kind: Absence["kind"], start: Moment): Absence => ({
    node,
    kind,
    start,
    fromMs: start.atMs,
    toMs,
    hasRestarted: Boolean(next?.start),
    ...(stopping && code && { intent: { code, atMs: stopping.wall_ms } }),
    ...(exit && { exit }),
  });
  if (exit !== null) {
    const lateMs = isFromEarlierRelease(exit) ? EARLY_EXIT_MS_MAX : CLOSE_MS_MAX;
    const earliestMs = stopping && code !== "shutdown" ? stopping.wall_ms : lastMs - CLOSE_MS_MAX;
    const latestMs = Math.min(lastMs + lateMs, goneMs, toMs);
    return absence(exit.event === "failed" ? "failed" : "shutdown", {
      earliestMs,
      latestMs,
      atMs: lastMs,
    });
  }
  const dated = lost.filter(({ isDated, start }) => isDated && start.latestMs >= lastMs);
  const unlinked = nth(
    dated.map(({ start }) => start),
    1,
  );
  const heardMs = dated.length > 0 ? Math.max(lastMs, unlinked.earliestMs) : lastMs;
  const signedMs = lastMs + (causeOf(transitions.at(-1), "alive")?.ms ?? NEVER_MS);
  if (next === undefined) {
    // The journal may be an old copy, or belong to a process that is still running.
    if (toMs !== NEVER_MS || heardMs > signedMs || goneMs === NEVER_MS) return null;
  }
  // A hung disk ends the signs of life early, and a partition the links, so the later one counts.
  const limitsMs = [signedMs, unlinked.latestMs].filter(Number.isFinite);
  const latestMs = Math.min(toMs, goneMs, limitsMs.length > 0 ? Math.max(...limitsMs) : NEVER_MS);
  const start = between(heardMs <= latestMs ? heardMs : lastMs, latestMs);
  const isSeen = unlinked.atMs >= start.earliestMs && unlinked.atMs <= latestMs;
  const killed = absence("killed", isSeen ? { ...start, atMs: unlinked.atMs } : start);
  return { ...killed, mayHaveHung: Math.min(toMs, goneMs) > latestMs + PING_INTERVAL_MS };
}

/** Returns the absence that begins with a lost link, while the node has no records. */
function findUnrecorded(link: LostLink, runs: readonly Run[], seen: Sightings): Absence | null {
  const { fromMs, isDated, peer: node } = link;
  const linkedMs = relinkedMs(seen, link.start.latestMs);
  const restart = runs.find((run) => run.start && run.fromMs > fromMs && run.fromMs <= linkedMs);
  const toMs = restart?.fromMs ?? linkedMs;
  const earlier = seen.linked.filter((open) => open.fromMs < fromMs);
  // A member that is about to start for the first time is not absent.
  if (earlier.length === 0 && toMs !== NEVER_MS) return null;
  const lost = seen.lost.filter((each) => each.fromMs >= fromMs && each.fromMs < toMs);
  const hasExited = restart !== undefined || lost.some((each) => each.notListeningMs < toMs);
  // A peer that ran and kept its link proves that the process was running.
  const watched = { fromMs, toMs: Math.min(toMs, fromMs + 2 * SILENCE_MS_MAX) };
  const isLinked = earlier.some(
    (open) =>
      open.toMs >= watched.toMs &&
      !seen.pauses.some((pause) => pause.node === open.node && overlaps(pause, watched)),
  );
  const isBrief = toMs - fromMs < (isDated ? PING_INTERVAL_MS : SILENCE_MS_MAX);
  if ((isLinked && restart === undefined) || (isBrief && !hasExited)) return null;
  const together = lost.filter((each) => each.fromMs <= fromMs + CLOSE_MS_MAX);
  const heardMs = Math.max(
    ...earlier.map((open) => open.fromMs),
    ...together.map(({ start }) => start.earliestMs),
  );
  const start = { ...link.start, earliestMs: heardMs };
  const kind = hasExited ? "exited" : "silent";
  return { node, kind, start, fromMs, toMs, hasRestarted: restart !== undefined };
}
