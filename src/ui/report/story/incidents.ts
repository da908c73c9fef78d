/** Collects the faults, and attributes each interruption of writes to the fault that caused it. */
import { formatNodes } from "../../../base/wording";
import {
  type Absence,
  describeAbsence,
  findAbsences,
  findLostLinks,
  type LostLink,
  SAMPLE_MS,
} from "./absences";
import {
  describeMemberChanges,
  describeReplacement,
  findDiskFaults,
  findMemberChanges,
  findReplacements,
  findStrain,
  rejectionOf,
} from "./conditions";
import type { Fault, FaultKind } from "./faults";
import { findTenures, type Tenure } from "./leaders";
import { cover, formatTime, groupOverlapping, NEVER_MS, overlaps, type Period } from "./moments";
import { findInterruptions, type Interruption } from "./outages";
import { findPartitions } from "./partitions";
import type { Records } from "./records";

export interface FaultWithEffects {
  readonly fault: Fault;
  readonly interruptions: readonly Interruption[];
}

const ABSENT: readonly FaultKind[] = [
  "killed",
  "shutdown",
  "failed",
  "exited",
  "silent",
  "frozen",
  "disk_replaced",
];
/** A node that shuts down transfers leadership first, and then finishes its requests. */
const SHUTDOWN_MS_MAX = 3_000;
/** A slow disk is recorded only after several slow syncs. */
const DISK_NOTICE_MS_MAX = 2_000;

export function findIncidents(records: Records) {
  const links = findLostLinks(records);
  const absences = findAbsences(records, links);
  const tenures = findTenures(records, absences);
  const faults = [
    ...findMemberFaults(records, { absences, links, tenures }),
    ...findPartitions({ records, links, absences, tenures }),
    ...findDiskFaults(records),
    ...findStrain(records),
  ];
  const effects = new Map<Fault, Interruption[]>(faults.map((fault) => [fault, []]));
  for (const interruption of findInterruptions(records, tenures, absences)) {
    const cause = causeOf(interruption, faults);
    effects.set(cause, [...(effects.get(cause) ?? []), interruption]);
  }
  const incidents = [...effects].map(
    ([fault, interruptions]): FaultWithEffects => ({ fault, interruptions }),
  );
  return { incidents, tenures };
}

interface Evidence {
  readonly absences: readonly Absence[];
  readonly links: readonly LostLink[];
  readonly tenures: readonly Tenure[];
}

/** Describes the nodes that were absent, replaced, added, removed or refused. */
function findMemberFaults(
  records: Records,
  { absences, links, tenures }: Evidence,
): readonly Fault[] {
  const changes = findMemberChanges(records);
  const replacements = findReplacements(records);
  const removedMs = (id: number): number =>
    changes.find(({ change, node }) => node === id && change === "was removed")?.atMs ?? NEVER_MS;
  // A node exits when it is removed.
  const stops = absences
    .filter(({ node, start }) => start.latestMs < removedMs(node))
    .map((absence): Fault => {
      const fault = describeAbsence(absence, subjectOf(absence, tenures));
      const toMs = removedMs(absence.node);
      if (absence.toMs < toMs - SAMPLE_MS || toMs === NEVER_MS) return fault;
      return {
        ...fault,
        toMs,
        ending: `node ${absence.node} did not return before it was removed`,
      };
    });
  const lastStop = (id: number): Fault | undefined =>
    stops.findLast(
      ({ kind, nodes, toMs }) =>
        nodes.includes(id) && kind !== "frozen" && toMs >= removedMs(id) - DISK_NOTICE_MS_MAX * 5,
    );
  const isReplaced = (id: number): boolean =>
    replacements.some(({ newId, oldId }) => id === oldId || id === newId);
  return [
    ...stops.filter((stop) => !replacements.some(({ oldId }) => lastStop(oldId) === stop)),
    ...replacements.map((each) => describeReplacement(each, changes, lastStop(each.oldId))),
    ...describeMemberChanges(changes.filter(({ node }) => !isReplaced(node))),
    ...findRefusals(
      links.filter(
        ({ node, peer }) =>
          ![node, peer].some((id) => replacements.some(({ oldId }) => oldId === id)),
      ),
    ),
  ];
}

function subjectOf({ kind, node, start }: Absence, tenures: readonly Tenure[]): string {
  const slackMs = kind === "shutdown" || kind === "exited" ? SHUTDOWN_MS_MAX : 0;
  const wasLeader = tenures.some(({ fromMs, leader, resigned, stop }) => {
    const hasTransferred = resigned?.to === "leader.transferring";
    return (
      leader === node &&
      fromMs <= start.atMs &&
      stop.latestMs + (hasTransferred ? slackMs : 0) >= start.earliestMs
    );
  });
  return wasLeader ? `the leader, node ${node},` : `node ${node}`;
}

function findRefusals(links: readonly LostLink[]): readonly Fault[] {
  const refusals = links.flatMap(({ node, peer, refusal, toMs }) =>
    refusal !== null && toMs - refusal.wall_ms > SAMPLE_MS
      ? [{ node, peer, refusal, fromMs: refusal.wall_ms, toMs }]
      : [],
  );
  return groupOverlapping(refusals).map((group) => {
    const [{ fromMs, node, peer, refusal }] = group;
    const title = `a connection between ${formatNodes([node, peer])} was refused`;
    const sentences = [`${title} at ${formatTime(fromMs)}: ${asSeenBy(node, refusal.reason)}`];
    return { kind: "refused", nodes: [node, peer], title, sentences, ...cover(group) };
  });
}

/** Rewrites a node's own reason in the third person. */
export const asSeenBy = (node: number, reason: string): string =>
  reason.replaceAll("this node", `node ${node}`);

const onsetOf = ({ fromMs, start }: Fault): Period => ({
  fromMs: start?.earliestMs ?? fromMs,
  toMs: start?.latestMs ?? fromMs,
});

/**
 * Prefers what happened to the leader, and then the latest fault that can have cost it its quorum.
 */
function causeOf(interruption: Interruption, faults: readonly Fault[]): Fault {
  const { before, blocked, elected, fromMs, start, toMs } = interruption;
  const onset = { fromMs: start.earliestMs, toMs: start.latestMs };
  const latest = (
    kinds: readonly FaultKind[],
    slackMs: number,
    leader?: number,
  ): Fault | undefined =>
    faults
      .filter(
        (each) =>
          kinds.includes(each.kind) &&
          overlaps({ ...each, fromMs: onsetOf(each).fromMs }, onset, slackMs),
      )
      .filter(({ nodes }) => leader === undefined || nodes[0] === leader)
      .sort((a, b) => Math.abs(a.fromMs - fromMs) - Math.abs(b.fromMs - fromMs))[0];
  const own = (kind: FaultKind, title: string, detail: string): Fault => ({
    ...{ kind, nodes: [before.leader], title, fromMs, toMs },
    sentences: [`${title} at ${formatTime(fromMs)}${detail}`],
  });
  const { leader, resigned } = before;
  const rejection = rejectionOf(interruption);
  if (rejection !== null)
    return (rejection.kind === "disk_full" && latest(["disk_full"], SAMPLE_MS)) || rejection;
  const isTransfer =
    blocked === null &&
    (resigned?.to?.startsWith("leader.") || elected[0]?.campaign?.event === "TimeoutNow");
  if (isTransfer) {
    const isFull = resigned?.reason.includes("disk is full");
    const cause = isFull
      ? latest(["disk_full"], SAMPLE_MS)
      : latest(["shutdown", "exited", "disk_replaced"], SHUTDOWN_MS_MAX, leader);
    return (
      cause ??
      own(
        "transfer",
        `node ${leader} transferred leadership`,
        isFull ? ", because its disk was full" : "",
      )
    );
  }
  const isStall =
    blocked !== null ||
    resigned?.event === "progress.stalled" ||
    resigned?.reason.includes("disk is stalled");
  const lostQuorum =
    elected.length === 0 ||
    toMs - fromMs > SHUTDOWN_MS_MAX ||
    resigned?.event === "quorumCheck.due";
  const cause =
    latest(ABSENT, SAMPLE_MS / 2, leader) ??
    latest(["cut_off"], SAMPLE_MS / 2, leader) ??
    (isStall ? latest(["slow_disk"], DISK_NOTICE_MS_MAX) : undefined) ??
    (lostQuorum
      ? faults.findLast(
          (each) =>
            [...ABSENT, "cut_off"].includes(each.kind) && overlaps(onsetOf(each), onset, SAMPLE_MS),
        )
      : undefined);
  if (cause !== undefined) return cause;
  const caveat =
    `the records show no cause for the interruption at ${formatTime(fromMs)}: a ` +
    "network fault or a pause of a second or two leaves no other trace";
  const unexplained = blocked
    ? own("unexplained", "writes stalled", `: ${asSeenBy(blocked.node, blocked.first.reason)}`)
    : own("unexplained", `the leader, node ${leader}, lost contact with its followers`, "");
  return { ...unexplained, caveat };
}
