/**
 * Reconstructs who was the leader, from when each could commit, and until when. The nodes do not
 * record single commits, so these times are derived from elections, timeouts and exits.
 */
import type { Transition } from "../../../client/index";
import { commitGapMs } from "../../../model/conditions";
import { type Absence, CLOSE_MS_MAX, lastContact } from "./absences";
import {
  around,
  instant,
  type Moment,
  NEVER,
  NEVER_MS,
  nth,
  overlaps,
  type Period,
} from "./moments";
import { durationIn, nodeIn, peerOf, type Records, type Span } from "./records";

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
}

/** The time that a new leader may need to commit once its followers have responded. */
const FIRST_COMMIT_MS_MAX = 100;

export const quorumOf = (voters: readonly number[]): number => Math.floor(voters.length / 2) + 1;

const isLeader = (state: string): boolean => state.startsWith("leader");
const isFollowing = (state: string): boolean => state === "follower.leased";

/** Returns the tenures by ascending term. */
export function findTenures(records: Records, absences: readonly Absence[]): readonly Tenure[] {
  const raft = records.all("raft");
  const led = records.ids.flatMap((id) => records.spans(id, "raft", isLeader));
  const followed = records.ids.flatMap((id) => records.spans(id, "raft", isFollowing));
  const leaders = new Map<number, number | null>([
    ...followed.map(({ first }) => [first.term, nodeIn(first)] as const),
    ...led.map(({ first, node }) => [first.term, node] as const),
  ]);
  const tenures: Tenure[] = [];
  for (const [term, leader] of [...leaders].sort(([a], [b]) => b - a)) {
    if (leader === null) continue;
    const own = led.find(({ first }) => first.term === term);
    const followers = followed.filter(({ first }) => first.term === term);
    const start = own ? firstCommit(records, own, followers) : firstContact(raft, term, followers);
    const resigned = own ? resignation(own) : null;
    const next = tenures[0]?.start.latestMs ?? NEVER_MS;
    const exits = absences
      .filter(({ toMs }) => toMs > start.atMs)
      .filter(
        ({ kind, node, start: { latestMs } }) =>
          node === leader && kind !== "frozen" && latestMs >= (own?.fromMs ?? start.earliestMs),
      )
      .map((absence) => absence.start);
    const lostQuorum = lostFollowers({ records, absences, followers, leader, start });
    const stop = lastCommit({ resigned, lostQuorum, exit: nth(exits, 1), nextMs: next });
    const campaign = own ? campaignOf(own) : null;
    const period = { fromMs: start.atMs, toMs: stop.atMs };
    tenures.unshift({
      term,
      leader,
      start,
      stop,
      won: own?.first ?? null,
      campaign,
      resigned,
      ...period,
    });
  }
  return tenures;
}

/** Without a record of its first commit, a leader commits when a quorum has accepted an entry. */
function firstCommit(
  records: Records,
  { first, run, toMs }: Span,
  followers: readonly Span[],
): Moment {
  const voters = records.votersAt(first.wall_ms);
  const accepted = voters.flatMap((voter) => {
    if (voter === first.node) return [around(first.wall_ms)];
    const reply = run.transitions.find(
      (each) =>
        each.seq > first.seq &&
        each.term === first.term &&
        each.to === "replicate" &&
        peerOf(each) === voter,
    );
    // The replies to a leader are not recorded while its replicator flaps.
    const contact = reply ?? followers.find(({ node }) => node === voter)?.first;
    return contact ? [around(contact.wall_ms)] : [];
  });
  const resumed = run.transitions.find(
    ({ machine, term }) => machine === "commits" && term === first.term,
  );
  // The first leader of a run records only later gaps.
  if (resumed && resumed.wall_ms - (commitGapMs(resumed) ?? 0) <= first.wall_ms)
    return around(resumed.wall_ms);
  const atMs = Math.min(nth(accepted, quorumOf(voters)).atMs, toMs, records.endMs);
  return { atMs, earliestMs: first.wall_ms, latestMs: atMs + FIRST_COMMIT_MS_MAX };
}

/** Without the leader's journal, its election lies between a vote and the first message. */
function firstContact(
  raft: readonly Transition[],
  term: number,
  followers: readonly Span[],
): Moment {
  const atMs = Math.min(...followers.map(({ fromMs }) => fromMs));
  const vote = raft.find((each) => each.term === term && each.reason.startsWith("voted for"));
  const before = raft.findLast((each) => each.term < term && each.to === "leader.serving");
  const earliestMs = Math.min(atMs, (vote ?? before)?.wall_ms ?? atMs);
  return { atMs, earliestMs, latestMs: atMs + FIRST_COMMIT_MS_MAX };
}

function resignation({ inside, left }: Span): Transition | null {
  const last = inside.at(-1);
  return last !== undefined && last.to !== "leader.serving" ? last : left;
}

/** Goes back from the election to the transition with which the node stopped being a follower. */
const campaignOf = ({ first, run }: Span): Transition | null =>
  run.transitions.findLast(
    ({ from, machine, seq }) =>
      seq <= first.seq && machine === "raft" && !/^(preCandidate|candidate)$/.test(from ?? ""),
  ) ?? null;

interface Following {
  readonly records: Records;
  readonly absences: readonly Absence[];
  readonly followers: readonly Span[];
  readonly leader: number;
  readonly start: Moment;
}

/** Returns when the leader had finally lost too many followers to have a quorum. */
function lostFollowers({ absences, followers, leader, records, start }: Following): Moment {
  const lastMs = Math.max(start.atMs, ...followers.map(({ toMs }) => toMs));
  const voters = records.votersAt(lastMs);
  const losses = voters
    .filter((id) => id !== leader)
    .map((id) => {
      const last = followers.findLast(({ node }) => node === id);
      const absent = absences.filter(({ node }) => node === id);
      if (last === undefined) {
        // A node without records followed the leader for as long as it was not seen to be absent.
        const final = absent.findLast((each) =>
          overlaps(each, instant(Math.min(lastMs, records.endMs)), CLOSE_MS_MAX),
        );
        return final?.start ?? (records.runAt(id, lastMs) ? null : NEVER);
      }
      const during = absent.filter(({ fromMs, kind, toMs }) =>
        kind === "frozen"
          ? overlaps({ fromMs, toMs }, instant(last.toMs), CLOSE_MS_MAX)
          : fromMs >= last.fromMs,
      );
      return nth([lastContact(last), ...during.map((each) => each.start)], 1);
    });
  // A follower that goes from one leader to the next in one step records nothing.
  const known = losses.map((loss) => loss ?? NEVER);
  const lost = nth(known, voters.length - quorumOf(voters) + 1);
  if (lost.atMs !== NEVER_MS) return lost;
  const seen = known.filter(({ atMs }) => atMs !== NEVER_MS);
  return { ...NEVER, earliestMs: Math.min(NEVER_MS, ...seen.map(({ earliestMs }) => earliestMs)) };
}

interface Ending {
  readonly resigned: Transition | null;
  readonly lostQuorum: Moment;
  readonly exit: Moment;
  /** The latest time at which the next leader began to commit. */
  readonly nextMs: number;
}

/** A leader commits until it resigns, exits or loses its quorum, whichever comes first. */
function lastCommit({ exit, lostQuorum, nextMs, resigned }: Ending): Moment {
  const isTransfer = resigned?.to?.startsWith("leader.") && resigned.wall_ms <= lostQuorum.atMs;
  if (resigned !== null && isTransfer) return around(resigned.wall_ms);
  const causes = [exit, lostQuorum.atMs === NEVER_MS ? NEVER : lostQuorum];
  if (resigned?.event === "progress.stalled") {
    causes.push(around(resigned.wall_ms - durationIn(resigned), 1_000, 1_000));
  } else if (resigned?.event === "quorumCheck.due") {
    // The check covers one election timeout, and the check before it succeeded.
    const timeoutMs = durationIn(resigned);
    const checked = around(resigned.wall_ms - 1.5 * timeoutMs, timeoutMs, timeoutMs / 2);
    if (lostQuorum.atMs > checked.latestMs + timeoutMs / 3) causes.push(checked);
  } else if (resigned !== null) {
    causes.push(around(resigned.wall_ms));
  }
  const stop = nth(causes, 1);
  if (stop.atMs <= nextMs) return stop;
  // Only the next election shows that the tenure ended.
  const earliestMs = Math.min(nextMs, lostQuorum.earliestMs);
  return { atMs: earliestMs, earliestMs, latestMs: nextMs };
}
