/**
 * Reconstructs from the nodes' journals who was the leader, and during which period it could commit
 * writes. That period is its tenure, and the gap between two tenures is an outage. For example:
 *
 *     10.0 s  node 1 records the first commit of term 4     the tenure of node 1 starts
 *     25.0 s  node 1 is killed, and its links close         the tenure of node 1 stops
 *     25.3 s  node 2 wins the election of term 5
 *     25.4 s  node 2 records the first commit of term 5     the tenure of node 2 starts
 *
 * Nodes record the first commit of a term, but not the last one, which `last-commit.ts` estimates.
 * Both ends are a `Moment`: an estimate with bounds, which are wider if a journal is missing.
 */
import type { Transition } from "../../../client/index";
import { causeOf, isFromEarlierRelease } from "../causes";
import { type Absence, CLOSE_MS_MAX } from "./absences";
import { estimateLastCommit, type Leadership } from "./last-commit";
import {
  around,
  earliest,
  latest,
  type Moment,
  NEVER_MS,
  type Period,
  VAGUE_MS_MIN,
} from "./moments";
import type { Records, Span } from "./records";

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

/** What the journals contain about the leader of one term. */
interface TermRecords extends Pick<Leadership, "followers" | "leader" | "leading"> {
  readonly term: number;
  /** The earliest record, by any node, of the term's first commit. */
  readonly firstCommit: Transition | undefined;
}

/** The time that a new leader needs to commit once its followers have responded. */
const FIRST_COMMIT_MS = 100;
/** Earlier releases record a shutdown only up to this long after its transfer of leadership. */
export const HANDOVER_MS_MAX = 3_000;

/** Returns the tenures, oldest first. A leader that is known not to have committed has none. */
export const findTenures = (records: Records, absences: readonly Absence[]): readonly Tenure[] =>
  [...records.recoveries, null].flatMap((_, history) => findTenuresIn(history, records, absences));

/** Terms can repeat after `balsa recover`, so each history between recoveries is read by itself. */
function findTenuresIn(
  history: number,
  records: Records,
  absences: readonly Absence[],
): readonly Tenure[] {
  const raftRecords = records.all("raft");
  const tenures: Tenure[] = [];
  // The newest term comes first, because each tenure bounds the end of the one before it.
  let nextStartMs = records.recoveries[history]?.wall_ms ?? NEVER_MS;
  let nextFirstCommit: Transition | undefined;
  for (const termRecords of readTerms(history, records)) {
    const { firstCommit, followers, leader, leading, term } = termRecords;
    const began = estimateFirstCommit(termRecords, raftRecords);
    if (began === null) continue;

    const resigned = leading ? resignation(leading) : null;
    // The record of its resignation may be lost, but a record with a later term also proves it.
    const deposed = records
      .of(leader, "process")
      .find((each) => each.term > term && records.historyAt(each.wall_ms) === history);
    const replacedMs = Math.min(nextStartMs, deposed?.wall_ms ?? NEVER_MS);
    const leadership = { ...termRecords, began, resigned, replacedMs, nextFirstCommit };
    const ended = estimateLastCommit(leadership, records, absences);

    // Each estimate narrows the other, because a tenure cannot stop before it starts.
    const stop = latest([ended, around(began.earliestMs)]);
    const start = earliest([began, around(stop.latestMs)]);
    tenures.unshift({
      term,
      leader,
      start,
      stop,
      resigned,
      followers,
      fromMs: start.atMs,
      toMs: stop.atMs,
      won: leading?.first ?? null,
      campaign: leading ? campaignOf(leading) : null,
    });
    nextStartMs = start.latestMs;
    nextFirstCommit = firstCommit;
  }
  return tenures;
}

/** Returns the terms whose leader is known from its own or a follower's journal, newest first. */
function readTerms(history: number, records: Records): readonly TermRecords[] {
  const isInHistory = ({ wall_ms }: Transition): boolean => records.historyAt(wall_ms) === history;
  const inRole = (role: RegExp): readonly Span[] =>
    records.ids
      .flatMap((id) => records.spans(id, "raft", (to) => role.test(to), true))
      .filter(({ first }) => isInHistory(first));
  const led = inRole(/^leader/);
  const followed = inRole(/^follower\.leased$/);
  const commits = records.all("commits").filter(isInHistory);
  const leadersByTerm = new Map([
    ...followed.map(({ first }) => [first.term, causeOf(first, "following")?.node] as const),
    ...led.map(({ first, node }) => [first.term, node] as const),
  ]);
  const newestFirst = [...leadersByTerm].sort(([a], [b]) => b - a);
  return newestFirst.flatMap(([term, leader]) => {
    if (leader === undefined) return [];
    const leading = led.find(({ first }) => first.term === term);
    const followers = followed.filter(({ first }) => first.term === term);
    const firstCommit = commits.find((each) => each.term === term && isFirstCommit(each, leading));
    return [{ term, leader, leading, followers, firstCommit }];
  });
}

function isFirstCommit(commit: Transition, leading: Span | undefined): boolean {
  if (causeOf(commit, "first_commit") !== null) return true;
  // Earlier releases record only that commits have resumed, and after how long a pause.
  const previousCommitMs = commit.wall_ms - (causeOf(commit, "resumed")?.ms ?? 0);
  return previousCommitMs <= (leading?.fromMs ?? 0);
}

/**
 * Returns when the leader began to commit, or null if it never did.
 *
 * | the first commit was recorded              | result                                |
 * |--------------------------------------------|---------------------------------------|
 * | by the leader                              | the time of that record               |
 * | by a follower                              | between the election and that record  |
 * | by no node, in an earlier release          | shortly after the election            |
 * | by no node; the leader's journal is intact | null                                  |
 * | by no node; records may be lost            | at any time after the election        |
 */
function estimateFirstCommit(
  { firstCommit, followers, leading }: TermRecords,
  raftRecords: readonly Transition[],
): Moment | null {
  if (leading && firstCommit?.node === leading.node) return around(firstCommit.wall_ms);
  const elected = leading ?? followers.toSorted((a, b) => a.fromMs - b.fromMs)[0];
  if (elected === undefined) return null;
  const { first, fromMs, left, run } = elected;
  const earliestMs = leading?.fromMs ?? earliestElectionMs(elected, raftRecords);
  if (firstCommit) return { atMs: fromMs, earliestMs, latestMs: firstCommit.wall_ms };
  if (isFromEarlierRelease(first)) return around(fromMs, fromMs - earliestMs, FIRST_COMMIT_MS);
  const isIntact = left !== null || run.exit !== null || run.toMs === NEVER_MS;
  return leading && isIntact ? null : { atMs: fromMs, earliestMs, latestMs: NEVER_MS };
}

/** Bounds an election that only a follower shows. It follows a vote, or the previous election. */
function earliestElectionMs({ first, fromMs }: Span, raftRecords: readonly Transition[]): number {
  const before = raftRecords.findLast(
    (each) =>
      each.wall_ms <= fromMs &&
      (each.term === first.term ? causeOf(each, "voted") : causeOf(each, "won", "following")),
  );
  return before?.wall_ms ?? fromMs;
}

/** Returns the transition with which a leader finally stopped serving, if it recorded one. */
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

/** Names the nodes to which something happened, and says whether the leader was among them. */
export function subjectOf(
  records: Records,
  tenures: readonly Tenure[],
  events: readonly { readonly node: number; readonly start: Moment }[],
): { readonly nodes: readonly number[]; readonly subject: string } {
  const leader = events.find(({ node, start }) =>
    tenures.some((tenure) => tenure.leader === node && wasLeadingAt(tenure, start.atMs)),
  )?.node;
  const nodes = [...new Set([...(leader ? [leader] : []), ...events.map(({ node }) => node)])];
  const names = records.nodes(nodes);
  const voters = records.votersAt(events[0]?.start.atMs ?? 0);
  const isEveryVoter = nodes.length === voters.length && voters.every((id) => nodes.includes(id));
  if (isEveryVoter && nodes.length > 1) return { nodes, subject: `all ${nodes.length} nodes` };
  if (leader === undefined) return { nodes, subject: names };
  const subject = nodes.length === 1 ? `the leader, ${names},` : `${names}, including the leader,`;
  return { nodes, subject };
}

/** The end has some tolerance, because the event that ends a tenure can be dated just after it. */
function wasLeadingAt({ start, stop }: Tenure, atMs: number): boolean {
  const endMs = Math.min(stop.latestMs, stop.atMs + VAGUE_MS_MIN) + CLOSE_MS_MAX;
  return start.atMs <= atMs && atMs <= endMs;
}
