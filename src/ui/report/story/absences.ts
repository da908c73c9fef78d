/**
 * Finds the periods in which a process was down or frozen. A node's own journal shows how it ended,
 * and its peers' links show when.
 */
import { duration } from "../../../base/wording";
import type { Transition } from "../../../client/index";
import { FLAPPING, pausedMs } from "../../../model/conditions";
import type { FaultKind } from "./faults";
import {
  around,
  formatMoment,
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
import { durationIn, nodeIn, peerOf, type Records, type Span } from "./records";

export interface Absence extends Period {
  readonly node: number;
  readonly kind: Extract<
    FaultKind,
    "killed" | "shutdown" | "failed" | "exited" | "silent" | "frozen"
  >;
  readonly start: Moment;
  /** The record of the exit or of the pause, if there is one. */
  readonly record: Transition | null;
  /** The record of the next start, if there is one. */
  readonly restart: Transition | null;
  /** True if no peer's records show the node running before. */
  readonly isUndated?: boolean;
}

/** A period in which `node` had no link to `peer`. */
export interface LostLink extends Period {
  readonly node: number;
  readonly peer: number;
  readonly start: Moment;
  /** False if the link had not opened since `node` started. */
  readonly wasOpen: boolean;
  /** The first attempt that found nothing listening on the peer's port. */
  readonly notListening: Transition | null;
  /** The first handshake that one of the two nodes refused. */
  readonly refusal: Transition | null;
}

/**
 * The time that the operating system may need to close the sockets of a process, and a peer to
 * notice.
 */
export const CLOSE_MS_MAX = 250;
/** A link is silent from up to one ping interval before its unanswered ping. */
const PING_INTERVAL_MS = 1_000;
const SILENCE_MS_MAX = 3_000 + PING_INTERVAL_MS;
/** A pause is measured from the first periodic sample that it delayed. */
export const SAMPLE_MS = 500;

const isInUse = (state: string): boolean => state !== "stopping" && state !== "stopped";

export function findLostLinks(records: Records): readonly LostLink[] {
  const isDown = (state: string): boolean =>
    isInUse(state) && state !== "open" && state !== FLAPPING;
  return records.ids.flatMap((node) =>
    [...new Set(records.of(node, "link").map(peerOf))].flatMap((peer) =>
      records.spans(node, `link/${peer}`, isDown).map(({ first, inside, toMs }) => {
        const start =
          first.event === "after silenceTimeout"
            ? around(
                first.wall_ms - durationIn(first) - PING_INTERVAL_MS / 2,
                PING_INTERVAL_MS,
                PING_INTERVAL_MS,
              )
            : around(first.wall_ms, CLOSE_MS_MAX);
        return {
          ...{ node, peer, start, fromMs: start.atMs, toMs },
          wasOpen: first.from === "open",
          notListening: inside.find(({ reason }) => reason.endsWith("connection refused")) ?? null,
          refusal: inside.find(({ to }) => to === "refused") ?? null,
        };
      }),
    ),
  );
}

export function findAbsences(records: Records, links: readonly LostLink[]): readonly Absence[] {
  const ids = new Set([...records.ids, ...links.map(({ peer }) => peer)]);
  const own = [...ids].flatMap((node) => [
    ...findPauses(records, node),
    ...findExits(
      records,
      node,
      links.filter(({ peer }) => peer === node),
    ),
  ]);
  const unrecorded = [...ids].flatMap((node) => {
    const found = findUnrecorded(records, node, links, own);
    return found.some(({ restart }) => restart)
      ? found
      : [...found, ...findLostRun(records, node, links)];
  });
  return [...own, ...unrecorded];
}

/** Finds a restart whose previous run is missing: a power failure loses what was not synced. */
function findLostRun(
  records: Records,
  node: number,
  links: readonly LostLink[],
): readonly Absence[] {
  const restart = records.runs(node)[0]?.start;
  if (!restart || /^start 1\b/.test(restart.reason)) return [];
  const toMs = restart.wall_ms;
  const lost = links.filter(
    (link) =>
      link.peer === node && link.wasOpen && overlaps(link, instant(toMs), 2 * PING_INTERVAL_MS),
  );
  if (lost.length === 0) return [];
  const start = timeOfCrash(records, node, { fromMs: 0, toMs }, lost);
  return [{ node, kind: "exited", start, fromMs: start.atMs, toMs, record: null, restart }];
}

const findPauses = (records: Records, node: number): readonly Absence[] =>
  records
    .of(node, "process")
    .filter(({ event }) => event === "paused")
    .map((record) => {
      const start = around(
        record.wall_ms - (pausedMs(record) ?? 0) - SAMPLE_MS / 2,
        SAMPLE_MS,
        SAMPLE_MS,
      );
      const period = { fromMs: start.atMs, toMs: record.wall_ms };
      return { node, kind: "frozen", start, record, restart: null, ...period };
    });

/** Returns when the last link to a node ended. Its peers stop dialing it once it is removed. */
function lastDialedMs(records: Records, node: number): number {
  const spans = records.ids.flatMap((peer) => records.spans(peer, `link/${node}`, isInUse));
  return Math.min(records.endMs, Math.max(0, ...spans.map(({ toMs }) => toMs)));
}

/** Finds the end of each run that the node's journal has. */
function findExits(records: Records, node: number, links: readonly LostLink[]): readonly Absence[] {
  const runs = records.runs(node);
  return runs.flatMap((run, at): readonly Absence[] => {
    if (run.toMs === NEVER_MS) return [];
    const next = runs[at + 1];
    // The records have a gap, which may hide anything.
    if (run.exit === null && next?.start === null) return [];
    const shared = { node, restart: next?.start ?? null, toMs: next?.fromMs ?? NEVER_MS };
    if (run.exit !== null) {
      const kind = run.exit.event === "failed" ? "failed" : "shutdown";
      const start = around(run.exit.wall_ms, CLOSE_MS_MAX);
      return [{ ...shared, kind, start, fromMs: start.atMs, record: run.exit }];
    }
    const untilMs = next?.fromMs ?? lastDialedMs(records, node);
    const lost = links.filter(
      ({ fromMs, toMs }) =>
        toMs > run.toMs &&
        fromMs < shared.toMs + PING_INTERVAL_MS * 2 &&
        toMs >= untilMs - CLOSE_MS_MAX,
    );
    // Without a later start, the journal may belong to a process that is still running.
    if (next === undefined && lost.length === 0) return [];
    const isGone = next !== undefined || lost.some(({ notListening }) => notListening !== null);
    const possible = { fromMs: run.toMs, toMs: Math.min(shared.toMs, records.endMs) };
    const start = timeOfCrash(records, node, possible, lost);
    return [
      { ...shared, kind: isGone ? "killed" : "silent", start, fromMs: start.atMs, record: null },
    ];
  });
}

/**
 * Dates a crash within `possible`. The peers see the connections of a killed process close. After a
 * power failure, they see timeouts instead, or nothing if the node returns before those expire.
 */
function timeOfCrash(
  records: Records,
  node: number,
  possible: Period,
  lost: readonly LostLink[],
): Moment {
  const isPossible = ({ atMs, latestMs }: Moment): boolean =>
    latestMs >= possible.fromMs - CLOSE_MS_MAX && atMs < possible.toMs;
  const closed = lost
    .filter(({ wasOpen }) => wasOpen)
    .map(({ start }) => start)
    .filter(isPossible);
  const unheard = records.ids
    .flatMap(
      (id) =>
        records
          .spans(id, "raft", (to) => to === "follower.leased")
          .findLast(({ first, fromMs }) => nodeIn(first) === node && fromMs < possible.toMs) ?? [],
    )
    .filter(({ left }) => left?.event === "after leaderLease")
    .map(lastContact)
    .filter(isPossible);
  const [byLinks, byLeases] = [nth(closed, 1), nth(unheard, unheard.length)];
  // A link that was open until the restart had been silent for less than its timeout.
  const hasLink = lost.some(({ wasOpen }) => wasOpen);
  const linkedMs = closed.length > 0 ? byLinks.earliestMs : possible.toMs - SILENCE_MS_MAX;
  const earliestMs = Math.max(possible.fromMs, hasLink ? linkedMs : 0);
  if (byLeases.atMs <= byLinks.latestMs && byLeases.latestMs >= earliestMs && unheard.length > 0)
    return byLeases;
  if (closed.length > 0) return byLinks;
  const refusedMs = lost.map(({ notListening }) => notListening?.wall_ms ?? NEVER_MS);
  const latestMs = Math.min(possible.toMs, ...refusedMs.filter((atMs) => atMs >= earliestMs));
  return { atMs: (earliestMs + latestMs) / 2, earliestMs, latestMs };
}

/** Returns when a follower last heard from its leader. */
export function lastContact({ left }: Pick<Span, "left">): Moment {
  if (left === null) return NEVER;
  if (left.event !== "after leaderLease") return around(left.wall_ms, CLOSE_MS_MAX);
  // The leader may have worked until its next heartbeat, which is a third of the timeout at most.
  const timeoutMs = durationIn(left);
  return around(left.wall_ms - timeoutMs, CLOSE_MS_MAX, timeoutMs / 3);
}

/** Finds the absences of a node at times before its records begin, or without any records. */
function findUnrecorded(
  records: Records,
  node: number,
  links: readonly LostLink[],
  known: readonly Absence[],
): readonly Absence[] {
  const [firstRun] = records.runs(node);
  const recordedMs = firstRun?.fromMs ?? NEVER_MS;
  const hasOpened = (observer: number, beforeMs: number): boolean =>
    records
      .of(observer, `link/${node}`)
      .some(({ to, wall_ms }) => to === "open" && wall_ms < beforeMs);
  const lost = links.filter(
    (link) =>
      link.peer === node &&
      link.start.latestMs < recordedMs &&
      // A member that is about to start for the first time is not absent.
      (link.wasOpen || hasOpened(link.node, link.fromMs) || link.toMs === NEVER_MS) &&
      !known.some(
        (own) =>
          own.node === link.node &&
          own.kind === "frozen" &&
          own.fromMs <= link.start.latestMs &&
          link.fromMs <= own.toMs,
      ),
  );
  return groupOverlapping(lost).flatMap((group): readonly Absence[] => {
    const start = nth(
      group.map((link) => link.start),
      1,
    );
    const hasExited = group.some(({ notListening }) => notListening !== null);
    const toMs = Math.max(...group.map((link) => link.toMs));
    const restart = recordedMs <= toMs ? (firstRun?.start ?? null) : null;
    if (!hasExited && restart === null) {
      // A peer that kept its link proves that the process was running.
      const hasKeptLink = (peer: number): boolean =>
        records
          .spans(peer, `link/${node}`, (state) => state === "open")
          .some((open) => open.fromMs < start.earliestMs && open.toMs >= toMs);
      if (toMs - start.atMs < PING_INTERVAL_MS || records.ids.some(hasKeptLink)) return [];
    }
    const kind = hasExited || restart !== null ? "exited" : "silent";
    return [
      {
        node,
        kind,
        start,
        fromMs: start.atMs,
        toMs: restart?.wall_ms ?? toMs,
        record: null,
        restart,
        isUndated: !group.some((link) => link.wasOpen || hasOpened(link.node, link.fromMs)),
      },
    ];
  });
}

const TITLES: Readonly<Record<Absence["kind"], string>> = {
  killed: "was killed or crashed",
  shutdown: "was shut down",
  failed: "stopped after an error",
  exited: "stopped",
  silent: "stopped responding",
  frozen: "was frozen",
};

/** Describes an absence. `subject` names the node and its role. */
export function describeAbsence(absence: Absence, subject: string) {
  const { fromMs, kind, node, record, restart, start, toMs } = absence;
  const title = `${subject} ${absence.isUndated ? "was unreachable" : TITLES[kind]}`;
  const details: Readonly<Record<Absence["kind"], string>> = {
    killed: ": its journal has no record of a shutdown",
    shutdown: "",
    failed: `: ${record?.reason}`,
    exited: ": its peers lost their connections to it",
    silent: "",
    frozen: `: its process did not run for about ${duration(toMs - fromMs)}`,
  };
  const caveats: Partial<Record<Absence["kind"], string>> = {
    killed:
      "a kill, an out-of-memory kill and a power failure leave the same records: see the " +
      `system log of node ${node}`,
    exited:
      `without the journal of node ${node} from ${formatTime(fromMs)}, the records ` +
      "do not show for certain whether it was killed, failed or was shut down",
    silent: `the records do not show whether node ${node} was frozen, cut off or without power`,
    frozen:
      `the records do not show whether node ${node} was suspended, starved of CPU or ` +
      "blocked in its own work",
  };
  const isDated = start.latestMs - start.earliestMs < Math.max(toMs - fromMs, 1_000);
  const length = isDated ? `, after ${duration(toMs - fromMs)}` : "";
  const verb = restart === null ? "responded again" : "started again";
  const ending =
    toMs === NEVER_MS
      ? `node ${node} had not returned by the end of the records`
      : `node ${node} ${verb} at ${formatTime(toMs)}${length}`;
  const caveat = caveats[kind];
  return {
    ...{ kind, nodes: [node], fromMs, toMs, start },
    title,
    sentences: [
      absence.isUndated
        ? `${title} from ${formatTime(fromMs)} or earlier`
        : `${title} ${formatMoment(start)}${details[kind]}`,
    ],
    ...(kind !== "frozen" && { ending }),
    ...(caveat && { caveat }),
  };
}
