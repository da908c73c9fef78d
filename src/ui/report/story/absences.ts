/**
 * Finds the periods in which a process was down or frozen. A node's own journal shows how it ended,
 * and its sign of life and its peers' links show when. Only the peer that heard a node last dates
 * its stop, because one that lost it earlier was cut off from it.
 */
import type { Transition } from "../../../client/index";
import type { StopCode } from "../../../model/causes";
import { FLAPPING, STALL_SAMPLE_MS } from "../../../model/conditions";
import { causeOf, isFromEarlierRelease, pauseMsOf } from "../causes";
import { peerOf } from "../runs";
import type { FaultKind } from "./faults";
import {
  around,
  between,
  instant,
  type Moment,
  NEVER,
  NEVER_MS,
  overlaps,
  type Period,
  subtract,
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
  /** What the records show at `toMs`. After a `gap`, the node returned at an unknown time. */
  readonly ending: "started" | "responded" | "resumed" | "gap";
  /** The first evidence of its return. Only after a `gap` is that later than `toMs`. */
  readonly returnedByMs?: number;
  /** Whether `start` only shows when the process stopped responding, and not when it ended. */
  readonly mayHaveHung?: boolean;
}

/** A period in which `node` had no link to `peer`. */
export interface LostLink extends Period {
  readonly node: number;
  readonly peer: number;
  readonly start: Moment;
  /** When the link had opened. 0 if the records do not show that. */
  readonly openedMs: number;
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

/**
 * A pause is measured from the first periodic sample that it delayed. A frozen process records
 * nothing, so only the longest part without a record counts.
 */
const findPauses = (records: Records, node: number): readonly Absence[] =>
  records.runs(node).flatMap(({ transitions }) =>
    transitions.flatMap((record): Absence[] => {
      const ms = pauseMsOf(record);
      if (ms === undefined) return [];
      const dueMs = record.wall_ms - ms;
      const [silence] = subtract(
        { fromMs: dueMs - STALL_SAMPLE_MS, toMs: record.wall_ms },
        transitions.map(({ wall_ms }) => instant(wall_ms)),
      ).toSorted((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs));
      if (silence === undefined || silence.toMs - silence.fromMs < STALL_SAMPLE_MS) return [];
      const start = between(silence.fromMs, Math.max(silence.fromMs, dueMs));
      const period = { fromMs: start.atMs, toMs: silence.toMs };
      return [{ node, kind: "frozen", start, ...period, ending: "resumed" }];
    }),
  );

const isDown = (state: string): boolean =>
  !["open", "stopping", "stopped", FLAPPING].includes(state);

/** A node whose leader or quorum has just timed out may learn of a closed connection late. */
function mayBeCutOff(records: Records, node: number, atMs: number): boolean {
  const last = records
    .of(node, "raft")
    .filter(({ wall_ms }) => wall_ms < atMs && wall_ms > atMs - SILENCE_MS_MAX)
    // The messages that a partition has held back arrive just before the end of the connection.
    .findLast(
      (each) =>
        causeOf(each, "lease_ended", "no_quorum") ??
        (each.wall_ms < atMs - CLOSE_MS_MAX && causeOf(each, "following", "won")),
    );
  return causeOf(last, "lease_ended", "no_quorum") !== null;
}

export function findLostLinks(records: Records): readonly LostLink[] {
  return records.ids.flatMap((node) => {
    const pauses = findPauses(records, node);
    const peers = [...new Set(records.of(node, "link").map(peerOf))];
    return peers.flatMap((peer) => {
      const opened = records.spans(node, `link/${peer}`, (to) => to === "open");
      return records.linkSpans(node, peer, isDown).map((span) => {
        const { first, fromMs: atMs, inside, toMs } = span;
        const silentMs = causeOf(first, "silent")?.ms;
        const notListeningMs =
          inside.find((each) => causeOf(each, "not_listening"))?.wall_ms ?? NEVER_MS;
        // Only a running machine closes a connection at once. Another resets it when it is back.
        const isPrompt = notListeningMs - atMs < 1_000 && !mayBeCutOff(records, node, atMs);
        const closed = around(atMs, isPrompt ? CLOSE_MS_MAX : SILENCE_MS_MAX);
        const lost = silentMs
          ? between(atMs - silentMs - PING_INTERVAL_MS - CLOSE_MS_MAX, atMs - silentMs)
          : closed;
        const noticing = { fromMs: lost.earliestMs, toMs: atMs };
        const isDated =
          first.from === "open" && !pauses.some((each) => overlaps(each, noticing, CLOSE_MS_MAX));
        const start = isDated ? lost : around(atMs, atMs);
        const refusal = inside.find(({ to }) => to === "refused") ?? null;
        const facts = { isDated, notListeningMs, refusal };
        const openedMs = opened.find((open) => open.left === first)?.fromMs ?? 0;
        return { node, peer, start, fromMs: start.atMs, toMs, openedMs, ...facts };
      });
    });
  });
}

/** Returns the link on which the peer was heard last. */
const heardLast = (links: readonly LostLink[]): LostLink | undefined =>
  links.filter(({ isDated }) => isDated).sort((a, b) => b.start.earliestMs - a.start.earliestMs)[0];

export function findAbsences(records: Records, links: readonly LostLink[]): readonly Absence[] {
  const pauses = records.ids.flatMap((node) => findPauses(records, node));
  const findOpen = (machine: string): readonly Span[] =>
    records.ids.flatMap((id) => records.spans(id, machine, (to) => to === "open"));
  const ends = [...new Set([...records.ids, ...links.map(({ peer }) => peer)])].flatMap((node) => {
    const seen: Sightings = {
      pauses,
      lost: links.filter(({ peer }) => peer === node).sort((a, b) => a.fromMs - b.fromMs),
      linked: findOpen(`link/${node}`),
      accepted: findOpen(`acceptance/${node}`),
    };
    const runs = records.runs(node);
    const absences = runs.flatMap((run, at) => findEnd(node, run, runs[at + 1], seen) ?? []);
    for (const link of seen.lost) {
      const later = runs.filter(({ toMs }) => toMs > link.start.latestMs);
      const known = absences.map(({ start, toMs }) => ({ fromMs: start.earliestMs, toMs }));
      const isKnown = [...later, ...known].some((each) =>
        overlaps(each, { fromMs: link.fromMs, toMs: link.start.latestMs }, CLOSE_MS_MAX),
      );
      const absence = isKnown ? null : findUnrecorded(link, runs, seen);
      if (absence !== null) absences.push(absence);
    }
    return absences;
  });
  return [...ends, ...pauses];
}

/** What the peers of one node recorded about their links to it. */
interface Sightings {
  readonly lost: readonly LostLink[];
  readonly linked: readonly Span[];
  readonly accepted: readonly Span[];
  readonly pauses: readonly Absence[];
}

const relinkedMs = ({ accepted, linked }: Sightings, afterMs: number): number =>
  Math.min(...[...linked, ...accepted].map(({ fromMs }) => fromMs).filter((ms) => ms >= afterMs));

/** Returns when an absence ended. In a gap, it lasts only as long as a peer saw it. */
function findReturn(
  run: Run,
  next: Run | undefined,
  seen: Sightings,
): Pick<Absence, "ending" | "returnedByMs" | "toMs"> {
  if (next && run.isContinued) return { toMs: next.fromMs, ending: "started" };
  const toMs = relinkedMs(seen, run.toMs + CLOSE_MS_MAX);
  const unseen = { fromMs: run.toMs + CLOSE_MS_MAX, toMs: Math.min(toMs, next?.fromMs ?? toMs) };
  const gapMs = subtract(unseen, seen.lost)[0]?.fromMs ?? unseen.toMs;
  if (next && gapMs < toMs) return { toMs: gapMs, ending: "gap", returnedByMs: unseen.toMs };
  return { toMs: next ? gapMs : toMs, ending: "responded" };
}

/** Returns the absence that follows a run, or null if the records do not show one. */
function findEnd(node: number, run: Run, next: Run | undefined, seen: Sightings): Absence | null {
  const { exit, toMs: lastMs, transitions } = run;
  // The record of the exit may be among those that are missing.
  if (lastMs === NEVER_MS || (exit === null && next && !run.isContinued)) return null;
  const end = findReturn(run, next, seen);
  const { toMs } = end;
  const lost = seen.lost.filter((link) => link.toMs > lastMs && link.start.earliestMs < toMs);
  const goneMs = Math.min(...lost.map((link) => link.notListeningMs).filter((ms) => ms > lastMs));
  const stopping = transitions.findLast((each) => causeOf(each, "stopping"));
  const code = causeOf(stopping, "stopping")?.code;
  const absence = (kind: Absence["kind"], start: Moment): Absence => ({
    node,
    kind,
    start,
    fromMs: start.atMs,
    ...end,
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
  const witness = heardLast(
    lost.filter(({ openedMs, start }) => openedMs < toMs && start.latestMs >= lastMs),
  );
  const unlinked = witness?.start ?? NEVER;
  const heardMs = witness ? Math.max(lastMs, unlinked.earliestMs) : lastMs;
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
  const lost = seen.lost.filter((each) => each.toMs > fromMs && each.fromMs < toMs);
  const refusedMs = lost
    .map((one) => one.notListeningMs)
    .filter((ms) => ms >= link.start.earliestMs);
  const goneMs = Math.min(restart?.fromMs ?? NEVER_MS, ...refusedMs);
  const hasExited = goneMs !== NEVER_MS && goneMs <= toMs;
  // A running peer that kept its link, or heard the node later, proves that the process ran.
  const watched = { fromMs, toMs: Math.min(toMs, fromMs + 2 * SILENCE_MS_MAX) };
  const isAwake = (peer: { readonly node: number }): boolean =>
    !seen.pauses.some((pause) => pause.node === peer.node && overlaps(pause, watched));
  const concurrent = seen.lost
    .filter(({ openedMs }) => openedMs < link.start.latestMs)
    .filter((each) => each.start.latestMs >= link.start.earliestMs && isAwake(each));
  if ((heardLast(concurrent) ?? link) !== link) return null;
  const isLinked = earlier.some((open) => open.toMs >= watched.toMs && isAwake(open));
  const isBrief = toMs - fromMs < (isDated ? PING_INTERVAL_MS : SILENCE_MS_MAX);
  if ((isLinked && restart === undefined) || (isBrief && !hasExited)) return null;
  const heardMs = Math.max(...earlier.map((open) => open.fromMs), link.start.earliestMs);
  const start = { ...link.start, earliestMs: heardMs };
  const kind = hasExited ? "exited" : "silent";
  const mayHaveHung = hasExited && goneMs > start.latestMs + PING_INTERVAL_MS;
  const ending = restart ? "started" : "responded";
  return { node, kind, start, fromMs, toMs, ending, mayHaveHung };
}
