/** Finds the changes of the membership, and the recoveries and restores. */
import { describeCause, OWN_VOICE, type TransitionCause } from "../../../model/causes";
import { causeOf } from "../causes";
import { peerOf } from "../runs";
import type { Fault } from "./faults";
import { subjectOf, type Tenure } from "./leaders";
import {
  around,
  cover,
  formatTime,
  formatUpperBound,
  groupOverlapping,
  instant,
  NEVER_MS,
  overlaps,
} from "./moments";
import { byPosition, type Membership, type Records } from "./records";

export interface MemberChange {
  readonly node: number;
  readonly change: keyof typeof CHANGES;
  readonly index: number;
  /** When a node first had the entry. It takes effect then, and is known to have committed. */
  readonly atMs: number;
  /** False if only a follower recorded it, which may have received the entry late. */
  readonly isDated: boolean;
  readonly isRecovery: boolean;
}

const CHANGES = {
  added: "was added to the cluster",
  promoted: "became a voter",
  demoted: "was demoted to a learner",
  removed: "was removed from the cluster",
} as const;

/** Changes that follow each other within this time are one incident. */
const TOGETHER_MS_MAX = 5_000;

export function findMemberChanges(records: Records): readonly MemberChange[] {
  const { memberships } = records;
  const committed = memberships.filter(({ record }) => record.to === "settled");
  const entries = [
    ...new Map(committed.map((each) => [`${each.history} ${each.index}`, each])).values(),
  ];
  return entries.sort(byPosition).flatMap((entry, at) => {
    const { history, index, learners, voters } = entry;
    const before = entries[at - 1] ?? inferPrevious(records, entry);
    const copies = memberships
      .filter((each) => byPosition(each, entry) === 0 && `${each.voters}` === `${voters}`)
      .map(({ record }) => record);
    const [record] = copies;
    if (record === undefined) return [];
    const isRecovery = history > before.history;
    // A node that starts reports its membership, which does not date the change.
    if (record.from === null && !isRecovery) return [];
    const facts = { index, isRecovery, isDated: copies.some((one) => records.isByLeader(one)) };
    const was = [...before.voters, ...before.learners];
    // A new member does not know what changed before its time.
    if (!was.includes(record.node)) return [];
    const changed = (
      change: MemberChange["change"],
      ids: readonly number[],
      except: readonly number[],
    ) =>
      ids
        .filter((id) => !except.includes(id))
        .map((node) => ({ node, change, atMs: record.wall_ms, ...facts }));
    return [
      ...changed("removed", was, [...voters, ...learners]),
      ...changed("added", learners, was),
      ...changed("promoted", voters, before.voters),
      ...changed(
        "demoted",
        learners.filter((id) => before.voters.includes(id)),
        [],
      ),
    ];
  });
}

/** The oldest retained membership shows a change only by the nodes that joined with it. */
function inferPrevious(records: Records, entry: Membership): Membership {
  const added = entry.learners.filter((id) => records.joinedIndex(id) === entry.index);
  const replaced = added
    .flatMap((id) => records.all(`member/${id}`))
    .flatMap((each) => causeOf(each, "replaced")?.node ?? []);
  return {
    ...entry,
    voters: [...new Set([...entry.voters, ...replaced])],
    learners: entry.learners.filter((id) => !added.includes(id)),
  };
}

/** Returns when a node was removed at the latest, or `NEVER_MS` if it is a member. */
export const findRemovedMs = (
  records: Records,
  changes: readonly MemberChange[],
  id: number,
): number =>
  changes.find(({ change, node }) => node === id && change === "removed")?.atMs ??
  records.leftMs(id);

export function describeMembers(
  records: Records,
  changes: readonly MemberChange[],
  tenures: readonly Tenure[],
): readonly Fault[] {
  const replaced = records.all("member").filter((each) => causeOf(each, "replaced"));
  const successors = new Map(
    replaced.map((each) => [peerOf(each), causeOf(each, "replaced")?.node]),
  );
  const additions = changes.filter(
    ({ change, node }) => change === "added" && successors.has(node),
  );
  const isReplacing = (change: MemberChange): boolean =>
    additions.some(
      ({ index, node }) => index === change.index || findPromotion(node, changes) === change,
    );
  const others = changes
    .filter((each) => !isReplacing(each) && !each.isRecovery)
    .map((each) => ({ ...each, ...instant(each.atMs), start: around(each.atMs) }));
  const describe = (change: (typeof others)[number]): string =>
    `${subjectOf(records, tenures, [change]).subject} ${CHANGES[change.change]}`;
  return [
    ...describeOrigins(records, changes),
    ...additions.map((each) =>
      describeReplacement(records, each, successors.get(each.node), changes),
    ),
    ...groupOverlapping(others, TOGETHER_MS_MAX).map((group): Fault => {
      const nodes = [...new Set(group.map(({ node }) => node))];
      return {
        kind: "membership",
        nodes,
        ...cover(group),
        start: group[0].start,
        title: nodes.length === 1 ? describe(group[0]) : "the members changed",
        sentences: group.map((each) => `${describe(each)} ${formatChange(each)}`),
      };
    }),
  ];
}

const formatChange = ({ atMs, isDated }: MemberChange): string =>
  isDated ? `at ${formatTime(atMs)}` : `by ${formatUpperBound(atMs)}`;

const findPromotion = (id: number, changes: readonly MemberChange[]): MemberChange | undefined =>
  changes.find(({ change, node }) => node === id && change === "promoted");

function describeOrigins(records: Records, changes: readonly MemberChange[]): readonly Fault[] {
  const starts = records.all("history").flatMap((record) => {
    const cause = causeOf(record, "recovered", "restored");
    return cause ? [{ cause, node: record.node, ...instant(record.wall_ms) }] : [];
  });
  const restores = starts.filter(({ cause }) => cause.kind === "restored");
  const recoveries = starts.filter((each) => !restores.includes(each));
  const groups = [...groupOverlapping(restores, TOGETHER_MS_MAX), ...groupOverlapping(recoveries)];
  return groups.map((group): Fault => {
    const [[{ cause, fromMs }], nodes] = [group, group.map(({ node }) => node)];
    const describe = (ids: readonly number[]): string =>
      describeCause(cause, { ...OWN_VOICE, self: records.nodes(ids) });
    const removed = changes
      .filter(({ change, isRecovery }) => isRecovery && change === "removed")
      .filter(({ atMs }) => records.historyAt(atMs) === records.historyAt(fromMs))
      .map(({ node }) => node);
    return {
      kind: cause.kind,
      nodes,
      ...cover(group),
      start: around(fromMs),
      title: describe(nodes),
      sentences: [
        ...group.map((each) => `${describe([each.node])} at ${formatTime(each.fromMs)}`),
        ...(cause.kind === "recovered" && removed.length > 0
          ? [`the recovery removed ${records.nodes(removed)}`]
          : []),
        ...(cause.kind === "restored"
          ? ["a restore founds a new cluster, so an outage before it is not in these records"]
          : []),
      ],
      caveat: "the records do not show whether a recovery or a restore has lost writes",
    };
  });
}

/** Describes a cluster of the nodes that a recovery removed, which the incidents do not cover. */
export function describeRival(records: Records): readonly string[] {
  const window = { fromMs: records.data.from_ms, toMs: records.data.to_ms };
  const leaders = records.rivalLeaders.filter((each) => overlaps(each, window));
  if (leaders.length === 0) return [];
  const { fromMs, toMs } = cover(leaders);
  return [
    `${records.nodes(leaders.map(({ node }) => node))}, which a recovery had removed, led a ` +
      `rival cluster from about ${formatTime(fromMs)} until at least ${formatTime(toMs)}, and ` +
      "any writes to it are missing from the recovered cluster",
  ];
}

const ADMISSIONS: Readonly<Record<TransitionCause<"admitted">["code"], string>> = {
  empty: "came back with an empty data directory and replaced itself",
  damaged: "found that its data was damaged and replaced itself",
  outdated: "found that its data was an outdated copy and replaced itself",
  removed: "joined again after its removal",
};

function describeReplacement(
  records: Records,
  addition: MemberChange,
  oldId: number | undefined,
  changes: readonly MemberChange[],
): Fault {
  const { atMs, node } = addition;
  const [admitted] = records
    .of(node, "enrollment")
    .flatMap((each) => causeOf(each, "admitted") ?? []);
  // A later release may record other codes.
  const isKnown = admitted !== undefined && Object.hasOwn(ADMISSIONS, admitted.code);
  const action = isKnown ? ADMISSIONS[admitted.code] : "was replaced with a new data directory";
  const title = `${records.nodes([node])} ${action}`;
  const votingMs = findPromotion(node, changes)?.atMs;
  const isDamaged = admitted?.code === "damaged" || admitted?.code === "outdated";
  return {
    kind: isDamaged ? "damaged" : "disk_replaced",
    nodes: [oldId ?? node, node],
    title,
    start: around(atMs),
    fromMs: atMs,
    toMs: votingMs ?? NEVER_MS,
    sentences: [`${title} ${formatChange(addition)}: its ID changed from ${oldId} to ${node}`],
    endings: [
      votingMs === undefined
        ? "it had not become a voter by the end of the records"
        : `it had caught up and become a voter by ${formatUpperBound(votingMs)}`,
    ],
    ...(isDamaged && { caveat: `the log of ${records.nodes([node])} describes the damage` }),
  };
}
