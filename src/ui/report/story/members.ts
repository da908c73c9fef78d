/** Finds the members that were added, removed or replaced. */
import type { TransitionCause } from "../../../model/causes";
import { causeOf } from "../causes";
import { peerOf } from "../runs";
import type { Fault } from "./faults";
import { subjectOf, type Tenure } from "./leaders";
import { around, cover, formatTime, groupOverlapping, instant, NEVER_MS } from "./moments";
import type { Records } from "./records";

export interface MemberChange {
  readonly node: number;
  readonly change: keyof typeof CHANGES;
  readonly index: number;
  /** When a node first had the entry. It takes effect then, and is known to have committed. */
  readonly atMs: number;
}

const CHANGES = {
  added: "was added to the cluster",
  promoted: "became a voter",
  removed: "was removed from the cluster",
} as const;

/** Changes that follow each other within this time are one incident. */
const TOGETHER_MS_MAX = 5_000;

export function findMemberChanges({ memberships }: Records): readonly MemberChange[] {
  const committed = memberships.filter(({ record }) => record.to === "settled");
  const entries = [...new Map(committed.map((each) => [each.index, each])).values()];
  return entries
    .sort((a, b) => a.index - b.index)
    .flatMap(({ index, learners, voters }, at) => {
      const before = entries[at - 1];
      const { record } =
        memberships.find((each) => each.index === index && `${each.voters}` === `${voters}`) ?? {};
      // A node that starts reports its membership, which does not date the change.
      if (before === undefined || !record?.from) return [];
      const was = [...before.voters, ...before.learners];
      // A new member replays the entries from before its time.
      if (!was.includes(record.node)) return [];
      const changed = (
        change: MemberChange["change"],
        ids: readonly number[],
        except: readonly number[],
      ) =>
        ids
          .filter((id) => !except.includes(id))
          .map((node) => ({ node, change, index, atMs: record.wall_ms }));
      return [
        ...changed("removed", was, [...voters, ...learners]),
        ...changed("added", learners, was),
        ...changed("promoted", voters, before.voters),
      ];
    });
}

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
  const isReplacing = ({ change, index, node }: MemberChange): boolean =>
    additions.some((each) => each.index === index || (each.node === node && change === "promoted"));
  const others = changes
    .filter((each) => !isReplacing(each))
    .map((each) => ({ ...each, ...instant(each.atMs), start: around(each.atMs) }));
  const describe = (change: (typeof others)[number]): string =>
    `${subjectOf(records, tenures, [change]).subject} ${CHANGES[change.change]}`;
  return [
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
        sentences: group.map((each) => `${describe(each)} at ${formatTime(each.atMs)}`),
      };
    }),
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
  { atMs, node }: MemberChange,
  oldId: number | undefined,
  changes: readonly MemberChange[],
): Fault {
  const [admitted] = records
    .of(node, "enrollment")
    .flatMap((each) => causeOf(each, "admitted") ?? []);
  // A later release may record other codes.
  const isKnown = admitted !== undefined && Object.hasOwn(ADMISSIONS, admitted.code);
  const action = isKnown ? ADMISSIONS[admitted.code] : "was replaced with a new data directory";
  const title = `${records.nodes([node])} ${action}`;
  const votingMs = changes.find((each) => each.node === node && each.change === "promoted")?.atMs;
  const isDamaged = admitted?.code === "damaged" || admitted?.code === "outdated";
  return {
    kind: isDamaged ? "damaged" : "disk_replaced",
    nodes: [oldId ?? node, node],
    title,
    start: around(atMs),
    fromMs: atMs,
    toMs: votingMs ?? NEVER_MS,
    sentences: [`${title} at ${formatTime(atMs)}: its ID changed from ${oldId} to ${node}`],
    endings: [
      votingMs === undefined
        ? "it had not become a voter by the end of the records"
        : `it had caught up and become a voter by ${formatTime(votingMs)}`,
    ],
    ...(isDamaged && { caveat: `the log of ${records.nodes([node])} describes the damage` }),
  };
}
