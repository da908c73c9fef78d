/**
 * Reconstructs who was the leader, from when each could commit, and until when. Nodes record the
 * first commit of a term. The last one is derived from timeouts and exits.
 */
import type { Transition } from "../../../client/index";
import { causeOf, isFromEarlierRelease } from "../causes";
import { type Absence, CLOSE_MS_MAX } from "./absences";
import {
  around,
  between,
  instant,
  type Moment,
  NEVER,
  NEVER_MS,
  nth,
  overlaps,
  type Period,
  VAGUE_MS_MIN,
} from "./moments";
import { quorumOf, type Records, type Span } from "./records";

/** The period in which one leader could commit writes. */
export interface Tenure extends Period {
  readonly term: number;
  readonly leader: number;
  readonly start: Moment;
  readonly stop: Moment;
  /** The leader's record of its election. Null if its journal is not available. */
  readonly won: Transition | null;
  /** The transition with which the leader began the campaign that it won. */
  readonly campaign: Transition | null;
  /** The transition with which the leader gave up its role or began to transfer it. */
  readonly resigned: Transition | null;
  /** The periods in which the other nodes followed it, by node. */
  readonly followers: readonly Span[];
}

/** The time that a new leader needs to commit once its followers have responded. */
const FIRST_COMMIT_MS = 100;
/** A leader can stop working this long before its peers notice, while its memory is freed. */
const UNNOTICED_MS_MAX = 1_000;

/** Returns the tenures, oldest first. A leader that is known not to have committed has none. */
export const findTenures = (records: Records, absences: readonly Absence[]): readonly Tenure[] =>
  [...records.recoveries, null].flatMap((_, history) => findTenuresIn(history, records, absences));

function findTenuresIn(history: number, records: Records, absences: readonly Absence[]) {
  const isOwn = ({ wall_ms }: Transition): boolean => records.historyAt(wall_ms) === history;
  const endMs = records.recoveries[history]?.wall_ms ?? NEVER_MS;
  const inRole = (role: RegExp): readonly Span[] =>
    records.ids
      .flatMap((id) => records.spans(id, "raft", (to) => role.test(to), true))
      .filter(({ first }) => isOwn(first));
  const [led, followed] = [inRole(/^leader/), inRole(/^follower\.leased$/)];
  const leaders = new Map([
    ...followed.map(({ first }) => [first.term, causeOf(first, "following")?.node] as const),
    ...led.map(({ first, node }) => [first.term, node] as const),
  ]);
  const [raft, commits] = [records.all("raft"), records.all("commits").filter(isOwn)];
  const tenures: Tenure[] = [];
  let lastCommitMs = NEVER_MS;
  for (const [term, leader] of [...leaders].sort(([a], [b]) => b - a)) {
    const own = led.find(({ first }) => first.term === term);
    const followers = followed.filter(({ first }) => first.term === term);
    const commit = commits.find((each) => each.term === term && isFirstCommit(each, own));
    const began = firstCommit(commit, own, followers, raft);
    if (leader === undefined || began === null) continue;
    const exits = absences
      .filter(({ kind, node, toMs }) => node === leader && toMs > began.atMs && kind !== "frozen")
      .filter(({ start }) => start.latestMs >= began.earliestMs)
      // A leader that was only silent can continue its term.
      .filter(
        ({ kind, toMs }) => kind !== "silent" || !followers.some((one) => continues(one, toMs)),
      )
      .map((absence) => absence.start);
    const resigned = own ? resignation(own) : null;
    const lostQuorum = lostFollowers(records, absences, followers, { leader, start: began }, own);
    // The record of its resignation may be lost.
    const deposed = records.of(leader, "process").find((each) => each.term > term && isOwn(each));
    const nextMs = Math.min(tenures[0]?.start.latestMs ?? endMs, deposed?.wall_ms ?? NEVER_MS);
    const ledMs = Math.max(own?.toMs ?? 0, ...followers.map(({ toMs }) => toMs));
    const ending = { resigned, lostQuorum, exit: nth(exits, 1), ledMs, nextMs };
    const noticed = lastCommit(ending, records);
    const isEarlier = !resigned && noticed.atMs - lastCommitMs < UNNOTICED_MS_MAX;
    const earliestMs = Math.min(noticed.earliestMs, isEarlier ? lastCommitMs : NEVER_MS);
    const stop = nth([{ ...noticed, earliestMs }, around(began.earliestMs)], 2);
    const start = nth([began, around(stop.latestMs)], 1);
    tenures.unshift({
      term,
      leader,
      start,
      stop,
      resigned,
      followers,
      fromMs: start.atMs,
      toMs: stop.atMs,
      won: own?.first ?? null,
      campaign: own ? campaignOf(own) : null,
    });
    const gapMs = causeOf(commit, "first_commit", "resumed")?.ms;
    lastCommitMs = commit && gapMs ? commit.wall_ms - gapMs : NEVER_MS;
  }
  return tenures;
}

/** Whether a node began to follow its leader again when that one had returned. */
const continues = ({ fromMs }: Span, returnedMs: number): boolean =>
  fromMs >= returnedMs - UNNOTICED_MS_MAX;

/** Earlier releases record the first commit of a term like any other that ends a wait. */
const isFirstCommit = (commit: Transition, own: Span | undefined): boolean =>
  causeOf(commit, "first_commit") !== null ||
  commit.wall_ms - (causeOf(commit, "resumed")?.ms ?? 0) <= (own?.fromMs ?? 0);

/** Returns null if the leader's own records show that it never committed. */
function firstCommit(
  commit: Transition | undefined,
  own: Span | undefined,
  followers: readonly Span[],
  raft: readonly Transition[],
): Moment | null {
  const elected = own ?? followers.toSorted((a, b) => a.fromMs - b.fromMs)[0];
  if (elected === undefined) return null;
  if (commit !== undefined && commit.node === own?.node) return around(commit.wall_ms);
  const { first, fromMs, left, run } = elected;
  // Without the leader's journal, its election lies after a vote, or else after the previous one.
  const before = raft.findLast(
    (each) =>
      each.wall_ms <= fromMs &&
      (each.term === first.term ? causeOf(each, "voted") : causeOf(each, "won", "following")),
  );
  const earliestMs = own?.fromMs ?? before?.wall_ms ?? fromMs;
  if (commit !== undefined) return { atMs: fromMs, earliestMs, latestMs: commit.wall_ms };
  if (isFromEarlierRelease(first)) return around(fromMs, fromMs - earliestMs, FIRST_COMMIT_MS);
  const isComplete = left !== null || run.exit !== null || run.toMs === NEVER_MS;
  return own && isComplete ? null : { atMs: fromMs, earliestMs, latestMs: NEVER_MS };
}

function resignation({ inside, left }: Span): Transition | null {
  const last = inside.at(-1);
  return last !== undefined && last.to !== "leader.serving" ? last : left;
}

/** Goes back from the election to the transition with which the node stopped being a follower. */
const campaignOf = ({ first, run }: Span): Transition | null =>
  run.transitions.findLast(
    ({ from, machine, seq }) =>
      seq <= first.seq && machine === "raft" && from !== "preCandidate" && from !== "candidate",
  ) ?? null;

/** Returns when a node last had contact with its leader, or a leader with its quorum. */
export function lastContact(left: Transition | null): Moment {
  if (left === null) return NEVER;
  const cause = causeOf(left, "lease_ended", "no_quorum");
  if (cause === null) return around(left.wall_ms, CLOSE_MS_MAX);
  const endMs = left.wall_ms - cause.ms;
  // The peer may have worked until the next heartbeat, which is a third of the timeout at most.
  if (cause.kind === "lease_ended") return around(endMs, CLOSE_MS_MAX, cause.ms / 3);
  // The check covers one election timeout, and the check before it succeeded.
  return between(endMs - cause.ms - CLOSE_MS_MAX, endMs + cause.ms / 3);
}

/** Returns when the leader had finally lost too many followers to have a quorum. */
function lostFollowers(
  records: Records,
  absences: readonly Absence[],
  followers: readonly Span[],
  { leader, start }: Pick<Tenure, "leader" | "start">,
  own: Span | undefined,
): Moment {
  // A leader without a quorum steps down, and records its stall until then.
  if (own?.toMs === NEVER_MS) return NEVER;
  const lastMs = Math.max(start.atMs, ...followers.map(({ toMs }) => toMs));
  const voters = records.votersAt(lastMs);
  const losses = voters
    .filter((id) => id !== leader)
    .map((id) => {
      const last = followers.findLast(({ node }) => node === id);
      // A node without records followed the leader for as long as it was not seen to be absent.
      const end = instant(Math.min(last?.toMs ?? lastMs, records.endMs));
      const absent = absences.filter(
        (each) =>
          each.node === id &&
          // It may have followed the leader again, unless its journal shows the return.
          (each.ending === "started" || each.toMs >= (own?.toMs ?? lastMs)) &&
          (overlaps(each, end, CLOSE_MS_MAX) || (last?.left === null && each.fromMs >= last.toMs)),
      );
      return nth([lastContact(last?.left ?? null), ...absent.map((each) => each.start)], 1);
    });
  const lost = nth(losses, voters.length - quorumOf(voters) + 1);
  return lost.atMs === NEVER_MS ? { ...NEVER, earliestMs: nth(losses, 1).earliestMs } : lost;
}

interface Ending {
  readonly resigned: Transition | null;
  readonly lostQuorum: Moment;
  readonly exit: Moment;
  /** The last time at which the records show it as the leader. */
  readonly ledMs: number;
  /** The latest time at which the next leader began to commit, or this one knew a later term. */
  readonly nextMs: number;
}

/** A leader commits until it resigns, exits or loses its quorum, whichever comes first. */
function lastCommit(
  { exit, ledMs, lostQuorum, nextMs, resigned }: Ending,
  { endMs }: Records,
): Moment {
  const cause = causeOf(resigned, "transferring", "leaving", "no_progress", "no_quorum");
  const atMs = resigned?.wall_ms ?? NEVER_MS;
  const isTransfer = cause?.kind === "transferring" || cause?.kind === "leaving";
  if (isTransfer && atMs <= lostQuorum.atMs) return around(atMs);
  const ends = [exit, lostQuorum.atMs === NEVER_MS ? NEVER : lostQuorum, around(atMs)];
  if (cause?.kind === "no_progress") ends.push(around(atMs - cause.ms, 1_000, 1_000));
  // The followers date the loss of a quorum better, unless they still heard the leader.
  if (cause?.kind === "no_quorum" && lostQuorum.atMs > lastContact(resigned).latestMs)
    ends.push(lastContact(resigned));
  const stop = nth(ends, 1);
  if (stop.atMs !== NEVER_MS && stop.atMs <= nextMs) return stop;
  // The records only show that it was no longer seen, or that another leader followed.
  const earliestMs = Math.min(nextMs, ledMs, lostQuorum.earliestMs, stop.earliestMs);
  if (nextMs === NEVER_MS && ledMs > endMs - VAGUE_MS_MIN) return { ...NEVER, earliestMs };
  return { atMs: earliestMs, earliestMs, latestMs: Math.min(nextMs, endMs) };
}

/** Earlier releases record a shutdown only up to this long after its transfer of leadership. */
export const HANDOVER_MS_MAX = 3_000;

/** Names the nodes to which something happened, and says whether the leader was among them. */
export function subjectOf(
  records: Records,
  tenures: readonly Tenure[],
  events: readonly { readonly node: number; readonly start: Moment }[],
): { readonly nodes: readonly number[]; readonly subject: string } {
  const leader = events.find(({ node, start }) =>
    tenures.some(
      (each) =>
        each.leader === node &&
        each.start.atMs <= start.atMs &&
        Math.min(each.stop.latestMs, each.toMs + VAGUE_MS_MIN) + CLOSE_MS_MAX >= start.atMs,
    ),
  )?.node;
  const nodes = [...new Set([...(leader ? [leader] : []), ...events.map(({ node }) => node)])];
  const names = records.nodes(nodes);
  const voters = records.votersAt(events[0]?.start.atMs ?? 0);
  if (
    nodes.length > 1 &&
    nodes.length === voters.length &&
    voters.every((id) => nodes.includes(id))
  )
    return { nodes, subject: `all ${nodes.length} nodes` };
  if (leader === undefined) return { nodes, subject: names };
  const subject = nodes.length === 1 ? `the leader, ${names},` : `${names}, including the leader,`;
  return { nodes, subject };
}
