/**
 * Describes the breaks as partitions. A partition names one node and its lost peers, and lasts only
 * while that node has contact with none of them. What remains of a break is a partition of its own.
 */
import {
  type Break,
  type Contacts,
  findBreaks,
  PART_MS_MIN,
  pairOf,
  RECONNECT_MS_MAX,
} from "./breaks";
import type { Fault } from "./faults";
import { subjectOf } from "./leaders";
import {
  around,
  cover,
  formatLength,
  formatMoment,
  formatUpperBound,
  latest,
  type Moment,
  type Period,
} from "./moments";

/** The part of a break that no partition describes yet. */
interface Part extends Break {
  readonly isRemainder?: boolean;
}

interface Partition extends Period {
  readonly node: number;
  readonly start: Moment;
  /** The breaks that began with it, or remained of another partition. */
  readonly parts: readonly Part[];
  /** Also those that had begun earlier. */
  readonly breaks: readonly Break[];
}

/** The links of a node time out within this time of each other. */
const TOGETHER_MS_MAX = 1_250;

const involves = ({ node, peer }: Break, id: number): boolean => node === id || peer === id;
const peersOf = (id: number, breaks: readonly Break[]): readonly number[] => [
  ...new Set(breaks.map(({ node, peer }) => (node === id ? peer : node))),
];

export function findPartitions(contacts: Contacts): readonly Fault[] {
  const breaks = findBreaks(contacts);
  const faults: Fault[] = [];
  let parts: readonly Part[] = breaks.toSorted(byStart);
  for (let [first] = parts; first !== undefined; [first] = parts) {
    const partition = choosePartition(first, parts, breaks, contacts);
    faults.push(describePartition(partition, contacts));
    parts = parts.flatMap((part) => remainderOf(part, partition, contacts)).sort(byStart);
  }
  return faults;
}

const byStart = (a: Break, b: Break): number => a.start.latestMs - b.start.latestMs;

/** Attributes the breaks that began together with `first` to the node that lost most by them. */
function choosePartition(
  first: Part,
  all: readonly Part[],
  breaks: readonly Break[],
  { tenures }: Contacts,
): Partition {
  const together = all.filter(
    ({ start }) =>
      Math.min(start.earliestMs, start.latestMs) <= first.start.latestMs &&
      start.latestMs <= first.start.latestMs + TOGETHER_MS_MAX,
  );
  const candidates = [...new Set(together.flatMap(({ node, peer }) => [node, peer]))].map(
    (node) => {
      const parts = together.filter((each) => involves(each, node));
      const fresh = parts.filter(({ isRemainder }) => !isRemainder);
      const bounds = latest((fresh.length > 0 ? fresh : parts).map((each) => each.start));
      // The loss of the leader is dated best.
      const dated = fresh.find(({ leaderless }) => leaderless?.node === node);
      const start = { ...bounds, atMs: Math.max(bounds.earliestMs, (dated?.start ?? bounds).atMs) };
      const earlier = breaks.filter(
        (each) =>
          involves(each, node) &&
          each.start.latestMs <= start.latestMs &&
          each.toMs > start.latestMs + RECONNECT_MS_MAX,
      );
      const own = [...parts, ...earlier];
      const toMs = Math.min(cover(parts).toMs, ...own.map(({ contactMs }) => contactMs));
      const isLeader = tenures.findLast(({ fromMs }) => fromMs < start.earliestMs)?.leader === node;
      const rank = [dated ? 1 : 0, fresh.length, peersOf(node, own).length, isLeader ? 1 : 0];
      return { node, start, fromMs: start.atMs, toMs, parts, breaks: own, rank };
    },
  );
  return candidates.reduce((best, next) => {
    const differences = next.rank.map((value, at) => value - (best.rank[at] ?? 0));
    return (differences.find(Boolean) ?? 0) > 0 ? next : best;
  });
}

function remainderOf(part: Part, partition: Partition, { records }: Contacts): readonly Part[] {
  const { breaks, parts, toMs } = partition;
  const isCovered =
    parts.includes(part) ||
    (part.fromMs < toMs && breaks.some((each) => pairOf(each) === pairOf(part)));
  if (!isCovered) return [part];
  if (Math.min(part.toMs, records.endMs) - toMs < PART_MS_MIN) return [];
  const start = around(toMs, RECONNECT_MS_MAX);
  return [{ ...part, start, fromMs: toMs, isRemainder: true }];
}

function describePartition(partition: Partition, { records, tenures }: Contacts): Fault {
  const { breaks, fromMs, node, parts, start, toMs } = partition;
  const { subject } = subjectOf(records, tenures, [{ node, start }]);
  const [name, peers] = [records.nodes([node]), peersOf(node, breaks)];
  const others = breaks.some((each) => each.hasLostLink) ? records.nodes(peers) : "the majority";
  const verb = parts.every(({ isRemainder }) => isRemainder) ? "remained" : "was";
  const title = `${subject} ${verb} cut off from ${others}`;
  const reopened = breaks.filter(({ hasReopened }) => hasReopened);
  const ended = reopened.filter((each) => each.toMs - toMs < PART_MS_MIN);
  const length = formatLength(
    partition,
    ended.some((each) => each.toMs === toMs),
  );
  // A node that has lost only some of its links can still forward writes.
  const lost = parts.find(
    (each) => !each.isRemainder && each.leaderless?.node === node,
  )?.leaderless;
  return {
    kind: "cut_off",
    nodes: [node, ...peers],
    start,
    fromMs,
    toMs,
    title,
    sentences: [`${title} ${formatMoment(start)}, ${length}`],
    ...(lost && {
      localEffect: `${name} could not serve writes ${formatLength(lost, lost.hasEnded)}`,
    }),
    ...(ended.length > 0 && { endings: [describeReconnection(partition, ended, records)] }),
    caveat:
      "the records do not show why nodes lost contact, and nodes reconnect up to 3 s " +
      "after the cause is gone",
  };
}

/** Names every peer, unless the node reconnected to all of them together. */
function describeReconnection(
  { breaks, node }: Partition,
  ended: readonly Break[],
  records: Contacts["records"],
): string {
  const by = (some: readonly Break[]): string => `by ${formatUpperBound(cover(some).toMs)}`;
  const regained = peersOf(node, ended);
  const others = peersOf(node, breaks).filter((peer) => !regained.includes(peer));
  const start = `${records.nodes([node])} had reconnected`;
  if (others.length === 0) return `${start} ${by(ended)}`;
  const breaksWith = (peer: number) => breaks.filter((each) => involves(each, peer));
  const later = others.filter((peer) => breaksWith(peer).every(({ hasReopened }) => hasReopened));
  const unknown = others.filter((peer) => !later.includes(peer));
  return [
    `${start} to ${records.nodes(regained)} ${by(ended)}`,
    later.length > 0 ? `, and to ${records.nodes(later)} ${by(later.flatMap(breaksWith))}` : "",
    unknown.length > 0 ? `; the records show no reconnection to ${records.nodes(unknown)}` : "",
  ].join("");
}
