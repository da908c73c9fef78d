/** Finds nodes that were running but could not reach each other. */
import { type Absence, CLOSE_MS_MAX, type LostLink } from "./absences";
import type { Fault } from "./faults";
import { lastContact } from "./last-commit";
import { subjectOf, type Tenure } from "./leaders";
import {
  ascending,
  cover,
  earliest,
  formatLength,
  formatMoment,
  formatUpperBound,
  groupOverlapping,
  instant,
  type Moment,
  NEVER,
  onsetOf,
  overlaps,
  type Period,
} from "./moments";
import { quorumOf, type Records } from "./records";

/** A period in which two running nodes had no contact. */
interface Break extends Period {
  readonly node: number;
  readonly peer: number;
  readonly start: Moment;
  /**
   * Whether `peer` was the leader and kept its quorum, which shows that `node` was the one cut
   * off.
   */
  readonly isFromLeader: boolean;
  /** Whether it ends with a recorded contact. */
  readonly hasReopened: boolean;
}

/** A link that closes reconnects within this time, unless something prevents it. */
const RECONNECT_MS_MAX = 2_500;
/** A node that campaigns this long while another one leads has not just missed a heartbeat. */
const CAMPAIGN_MS_MIN = 300;

export interface Contacts {
  readonly records: Records;
  readonly links: readonly LostLink[];
  readonly absences: readonly Absence[];
  readonly tenures: readonly Tenure[];
}

export function findPartitions(contacts: Contacts): readonly Fault[] {
  const breaks = [...brokenLinks(contacts), ...unheardLeaders(contacts)]
    .filter((each) => !isExplained(each, contacts.absences))
    .map((each) => untilAbsent(each, contacts.absences));
  return groupOverlapping(breaks).flatMap((group) => describeBreaks(group, contacts));
}

/** A lost contact that begins while one of the nodes is absent says nothing about the network. */
const isExplained = ({ node, peer, start }: Break, absences: readonly Absence[]): boolean =>
  absences.some(
    (absence) =>
      (absence.node === node || absence.node === peer) &&
      overlaps(
        { fromMs: absence.start.earliestMs, toMs: absence.toMs },
        onsetOf(start),
        CLOSE_MS_MAX,
      ),
  );

/** The same holds for the rest of a break, once one of the nodes has become absent. */
function untilAbsent(found: Break, absences: readonly Absence[]): Break {
  const absentMs = absences
    .filter(({ node }) => node === found.node || node === found.peer)
    .map(({ start }) => start.earliestMs)
    .filter((ms) => ms > found.fromMs && ms < found.toMs);
  if (absentMs.length === 0) return found;
  return { ...found, toMs: Math.min(...absentMs), hasReopened: false };
}

function brokenLinks({ links, records }: Contacts): readonly Break[] {
  /** An earlier release does not record a pause, so the peer must have a record from the period. */
  const wasActive = (id: number, { start, toMs }: LostLink): boolean =>
    records.runs(id).length === 0 ||
    records
      .runs(id)
      .some(({ transitions }) =>
        transitions.some(
          ({ wall_ms }) => wall_ms > start.latestMs && wall_ms < toMs - CLOSE_MS_MAX,
        ),
      );
  return links
    .filter(
      (link) => link.isDated && link.refusal === null && link.toMs - link.fromMs > RECONNECT_MS_MAX,
    )
    .filter((link) => wasActive(link.peer, link) && wasActive(link.node, link))
    .map((link) => ({ ...link, isFromLeader: false }));
}

/** Finds nodes that campaigned while the others had a leader. Links need seconds to time out. */
function unheardLeaders({ records, tenures }: Contacts): readonly Break[] {
  const hasNoLeader = (state: string): boolean => !/^(leader|follower\.leased)/.test(state);
  return records.ids.flatMap((node) =>
    records.spans(node, "raft", hasNoLeader).flatMap(({ first, inside, left, toMs }) => {
      const campaignMs = inside.find(({ to }) => to === "preCandidate")?.wall_ms;
      if (campaignMs === undefined || first.from === null) return [];
      const endMs = Math.min(toMs, records.endMs);
      const tenure = tenures.find(
        ({ leader, start, stop }) =>
          leader !== node &&
          Math.min(endMs, stop.earliestMs) - Math.max(campaignMs, start.latestMs) >
            CAMPAIGN_MS_MIN + records.clockErrorMs,
      );
      if (tenure === undefined || !records.votersAt(endMs).includes(node)) return [];
      // Without the leader's journal, only its other followers show that it was working.
      const witnesses = tenure.followers.filter((each) =>
        overlaps(each, instant(campaignMs + CAMPAIGN_MS_MIN)),
      );
      if (tenure.won === null && witnesses.length + 1 < quorumOf(records.votersAt(endMs)))
        return [];
      // A node that is cut off together with its leader hears it until that one steps down.
      const followed = tenures.find(({ term }) => term === first.term);
      const start = earliest([lastContact(first), followed?.stop ?? NEVER]);
      const facts = { isFromLeader: true, hasReopened: left !== null };
      return [{ node, peer: tenure.leader, start, fromMs: start.atMs, toMs, ...facts }];
    }),
  );
}

/**
 * Attributes the breaks to as few nodes as possible, beginning with the one that lost most peers.
 */
function describeBreaks(breaks: readonly Break[], contacts: Contacts): readonly Fault[] {
  const { records, tenures } = contacts;
  const candidates = [...new Set(breaks.flatMap(({ node, peer }) => [node, peer]))].map((id) => {
    const own = breaks.filter(({ node, peer }) => node === id || peer === id);
    const peers = new Set(own.map(({ node, peer }) => (node === id ? peer : node)));
    const isolations = own.filter(({ isFromLeader, node }) => isFromLeader && node === id);
    return { id, own, peers, isolations };
  });
  const [worst] = candidates.sort(
    (a, b) =>
      Math.sign(b.isolations.length) - Math.sign(a.isolations.length) ||
      b.peers.size - a.peers.size,
  );
  if (worst === undefined) return [];
  const { id, isolations, own, peers } = worst;
  const start = earliest((isolations.length > 0 ? isolations : own).map((each) => each.start));
  const period = { fromMs: start.atMs, toMs: cover(own).toMs };
  const { subject } = subjectOf(records, tenures, [{ node: id, start }]);
  const others = own.every(({ isFromLeader }) => isFromLeader)
    ? "the majority"
    : records.nodes(peers);
  // A node that has lost only some of its links can still forward writes.
  const [longest] = isolations.toSorted((a, b) => ascending(b.toMs - b.fromMs, a.toMs - a.fromMs));
  const name = records.nodes([id]);
  const hasEnded = own.some(({ hasReopened, toMs }) => hasReopened && toMs === period.toMs);
  const fault: Fault = {
    kind: "cut_off",
    nodes: [id, ...peers],
    start,
    ...period,
    title: `${subject} was cut off from ${others}`,
    sentences: [
      `${subject} was cut off from ${others} ${formatMoment(start)}, ` +
        formatLength(period, hasEnded),
    ],
    ...(longest && {
      localEffect: `${name} could not serve writes ${formatLength(longest, longest.hasReopened)}`,
    }),
    ...(hasEnded && { endings: [`${name} had reconnected by ${formatUpperBound(period.toMs)}`] }),
    caveat:
      "the records do not show why nodes lost contact, and nodes reconnect up to 3 s " +
      "after the cause is gone",
  };
  const rest = breaks.filter((each) => !own.includes(each));
  return [fault, ...describeBreaks(rest, contacts)];
}
