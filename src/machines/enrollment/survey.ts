/**
 * Draws conclusions from a survey: the replies of all listed peers to one round of inquiries.
 * docs/membership.md explains why these rules are safe.
 */
import { continuesCluster, isSameCluster } from "../../model/cluster-id";
import {
  findNamesake,
  haveForked,
  type InquiryReply,
  type ListedPeer,
  type MemberState,
  type Naming,
} from "../../model/enrollment";
import { isSplitByRecovery } from "../../model/lineage";
import {
  type ClusterId,
  type Configuration,
  type DiskId,
  initialConfiguration,
  type Member,
  membersOf,
  type NodeId,
  nodeId,
} from "../../model/types";
import { majority } from "../raft/context";

export interface Answer extends ListedPeer {
  readonly reply: InquiryReply;
}

/** One answer for each listed peer, including this node, in the order of the list. */
export type Survey = readonly Answer[];

/** Why a node cannot use its data. */
export interface Damage {
  /** Null if the identity itself is unreadable. */
  readonly clusterId: ClusterId | null;
  /** The ID of the damaged directory, if its identity is readable. */
  readonly diskId?: DiskId | undefined;
  readonly cause: string;
  /** What the operator can do if no node has intact data. */
  readonly lastResort: string;
  /** Whether the data is readable, but a peer has seen a later state of this node. */
  readonly isOutdated: boolean;
}

/** What a node that is not a member knows about itself. */
export interface Applicant {
  readonly naming: Naming;
  /** A hash of the flags that all founders must share. */
  readonly plan: string;
  /** The ID that its data directory will get. It is not stored until the node is a member. */
  readonly diskId: DiskId;
  readonly pledge: string | null;
  /** The cluster whose data this node still has, although it was removed. */
  readonly formerCluster: ClusterId | null;
  /** The only cluster that the node may join, or null for any. */
  readonly pinnedCluster: ClusterId | null;
  /** Set while the node has data that it cannot use. Such a node never founds a cluster. */
  readonly damage?: Damage | undefined;
}

/** The identity with which an empty data directory is initialized. */
export interface Admission {
  readonly nodeId: NodeId;
  readonly diskId: DiskId;
  readonly founders: Configuration;
  /** Null for a founder, which derives the ID from the founders and its backup. */
  readonly clusterId: ClusterId | null;
}

type MemberAnswer = ListedPeer & { readonly reply: MemberState };

const othersIn = (survey: Survey, { naming }: Applicant): Survey =>
  survey.filter(({ name }) => name !== naming.name);

/** The answers of members. A removed or pinned node considers only its cluster and successors. */
function membersIn(survey: Survey, applicant: Applicant): readonly MemberAnswer[] {
  const own = applicant.formerCluster ?? applicant.pinnedCluster;
  return survey
    .filter((answer): answer is MemberAnswer => answer.reply.kind === "member")
    .filter(({ reply }) => own === null || continuesCluster(reply.clusterId, own));
}

/** Whether any peer has the data of a cluster, which rules out founding one. */
export const hasPeerWithData = (survey: Survey): boolean =>
  survey.some(({ reply }) => reply.kind === "member" || reply.kind === "removed");

/** Whether this node's listed address leads to another process. */
export const hasRival = (survey: Survey, { diskId, naming }: Applicant): boolean =>
  survey.some(
    ({ name, reply }) => name === naming.name && reply.kind !== "failed" && reply.diskId !== diskId,
  );

/** Finds a committed configuration that binds a member to this node's disk ID. */
export function findAdmission(survey: Survey, applicant: Applicant): Admission | null {
  const { diskId } = applicant;
  const isOwn = (member: Member) => member.diskId === diskId;
  for (const { reply } of membersIn(survey, applicant)) {
    const own = membersOf(reply.committed).find(isOwn);
    if (own === undefined) continue;
    const { clusterId, founders } = reply;
    const isFounder = founders.voters.some(isOwn);
    return { nodeId: own.id, diskId, founders, clusterId: isFounder ? null : clusterId };
  }
  return null;
}

/** Whether both sides of a recovery answer. A side without a leader may still be the right one. */
const spansRecovery = (members: readonly MemberAnswer[]): boolean =>
  members.some(({ reply: a }) =>
    members.some(({ reply: b }) =>
      a.clusterId === b.clusterId ? haveForked(a, b) : isSplitByRecovery(a.clusterId, b.clusterId),
    ),
  );

/** Finds the best-informed member that has a leader, unless there are two clusters. */
export function findSponsor(survey: Survey, applicant: Applicant): MemberAnswer | null {
  const members = membersIn(survey, applicant);
  if (spansRecovery(members)) return null;
  const [best, ...others] = members
    .filter(({ reply }) => reply.hasLeader)
    .toSorted((a, b) => b.reply.committedIndex - a.reply.committedIndex);
  if (best === undefined) return null;
  const { clusterId } = best.reply;
  return others.every(({ reply }) => isSameCluster(reply.clusterId, clusterId)) ? best : null;
}

/** Finds the member that has this node's name, according to the sponsor. */
export function findFormerSelf(survey: Survey, applicant: Applicant): Member | null {
  const committed = findSponsor(survey, applicant)?.reply.committed;
  return (committed && findNamesake(membersOf(committed), applicant.naming)) ?? null;
}

/**
 * Finds the member that has replaced this removed node on another machine. Two machines with one
 * name would otherwise replace each other at every restart.
 */
export function findSuccessor(survey: Survey, applicant: Applicant): Member | null {
  const { formerCluster, naming } = applicant;
  if (formerCluster === null) return null;
  const namesake = findFormerSelf(survey, applicant);
  // A damaged node whose address has changed finds its own record.
  if (namesake?.diskId === applicant.damage?.diskId) return null;
  // The address may be a host name that now leads to the other machine.
  const answersItself = survey.some(
    ({ name, reply }) => name === naming.name && reply.kind !== "failed",
  );
  return namesake?.peerAddress === naming.address && answersItself ? null : namesake;
}

/** Returns the founders if this node and every listed peer are empty and have the same flags. */
export function findFounders(survey: Survey, applicant: Applicant): Configuration | null {
  if (applicant.formerCluster !== null || applicant.damage) return null;
  const founders: Member[] = [];
  for (const { address, name, reply } of survey) {
    const isEmpty = reply.kind === "empty" && reply.name === name && reply.plan === applicant.plan;
    const isSelf = name === applicant.naming.name;
    const diskId = isSelf ? applicant.diskId : isEmpty ? reply.diskId : null;
    if (diskId === null) return null;
    founders.push({ id: nodeId(founders.length + 1), name, peerAddress: address, diskId });
  }
  return initialConfiguration(founders);
}

export const pledgeFor = ({ voters }: Configuration): string =>
  voters.map(({ diskId }) => diskId).join();

/** The pledges of the other peers, with null for each that has made none. */
export const pledgesIn = (survey: Survey, applicant: Applicant): readonly (string | null)[] =>
  othersIn(survey, applicant).map(({ reply }) => (reply.kind === "empty" ? reply.pledge : null));

/** Whether so many founders answer from another disk that the rest can never elect a leader. */
export function hasLostFounders(survey: Survey, { voters }: Configuration): boolean {
  const isLost = (founder: Member) =>
    survey.some(
      ({ name, reply }) =>
        name === founder.name && reply.kind !== "failed" && reply.diskId !== founder.diskId,
    );
  return voters.filter((founder) => !isLost(founder)).length < majority(voters.length);
}

/** Explains why a survey allows neither founding nor joining. */
export function describeObstacle(survey: Survey, applicant: Applicant): string {
  const obstacle = describeSurvey(survey, applicant);
  return applicant.damage ? `${describeDamage(applicant.damage)}; ${obstacle}` : obstacle;
}

export const describeDamage = ({ cause }: Damage): string => `its data is damaged (${cause})`;

function describeSurvey(survey: Survey, applicant: Applicant): string {
  const { formerCluster, naming, pinnedCluster } = applicant;
  if (hasRival(survey, applicant)) {
    return `another process answers at ${naming.address}, the address of ${naming.name} in --peers`;
  }
  const successor = findSuccessor(survey, applicant);
  if (successor !== null) {
    return (
      `node ${successor.id} at ${successor.peerAddress} has replaced this node: stop this one, ` +
      "or stop the other and restart this one with an empty data directory"
    );
  }
  const members = membersIn(survey, applicant);
  const details = othersIn(survey, applicant).flatMap((one) => describeAnswer(one, applicant));
  const listed = details.length === 0 ? "" : ` (${details.join("; ")})`;
  if (spansRecovery(members)) {
    return (
      "--peers lists members of two clusters that `balsa recover` has split: stop the nodes of " +
      `one side, and this node joins the other${listed}`
    );
  }
  if (members.some(({ reply }) => reply.hasLeader)) {
    return `--peers lists members of different clusters${listed}`;
  }
  if (members.length > 0) {
    return (
      "the cluster has no leader, and a majority of its voters must agree to admit this node; " +
      "check that they run and that their volumes are mounted; " +
      `if they are lost for good, run \`balsa recover\` on a survivor${listed}`
    );
  }
  if (applicant.damage) {
    // Clones of the disks make the originals look outdated, although these have all writes.
    const lastResort = applicant.damage.isOutdated
      ? "if none is left, stop any copies of these nodes, and run `balsa recover` on the node " +
        "with the latest log"
      : `if no node has intact data, ${applicant.damage.lastResort}`;
    return `it keeps its files until a healthy majority admits it again; ${lastResort}${listed}`;
  }
  if (formerCluster === null && pinnedCluster !== null) {
    return `no peer is a member of cluster ${pinnedCluster}, which --cluster-id requires${listed}`;
  }
  return formerCluster === null
    ? `a new cluster is founded only when all peers answer that they are empty${listed}`
    : `this node keeps the data of cluster ${formerCluster} until that admits it again${listed}`;
}

function describeAnswer({ address, name, reply }: Answer, { plan }: Applicant): readonly string[] {
  switch (reply.kind) {
    case "failed":
      return [`${name} at ${address}: ${reply.reason}`];
    case "member":
      return [`${name} is a member of cluster ${reply.clusterId}`];
    case "removed":
      return [`${name} has data of cluster ${reply.clusterId}`];
    case "empty":
      if (reply.name !== name) return [`${reply.name} answers at ${address}, instead of ${name}`];
      return reply.plan === plan ? [] : [`${name} has other --peers, --cluster-token or --restore`];
  }
}
