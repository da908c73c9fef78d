/**
 * Decides whether a node that is not a member founds a cluster, joins one, or waits.
 * docs/reference/founding.md explains these rules, and founding.test.ts has them as a table.
 */
import { assert } from "../../base/assert";
import { isProvisional } from "../../model/cluster-id";
import type { ListedPeer } from "../../model/enrollment";
import type { Configuration, NodeId } from "../../model/types";
import { relation } from "../cluster-relation";
import { findExclusion } from "../exclusion";
import { findLostMajority } from "../lost-majority";
import {
  type Admission,
  type Applicant,
  checksumOf,
  type FoundingEvidence,
  type FoundingSettings,
  findAdmission,
  findFormerSelf,
  findFounders,
  findSponsor,
  findSuccessor,
  hasPeerWithData,
  isAddressTaken,
  isEmpty,
  membersIn,
  offersIn,
  pledgeFor,
  pledgesIn,
  spansRecovery,
} from "./survey";
import type { WaitReason } from "./wait-reasons";

/** The member that submits an enrollment to the leader. */
export type Sponsor = ListedPeer & { readonly nodeId: NodeId };

export type FoundingDecision =
  /** With `start`, a cluster already has this node's disk ID. */
  | { readonly kind: "start" | "found"; readonly admission: Admission }
  | {
      readonly kind: "join" | "replace";
      readonly sponsor: Sponsor;
      readonly replaces: NodeId | null;
    }
  | { readonly kind: "pledge"; readonly pledge: string }
  /** The pledge is outdated, so the node continues with a new disk ID. */
  | { readonly kind: "renew" }
  /** A peer with another pledge is about to change its disk ID, which would outdate a pledge. */
  | { readonly kind: "await_pledges" }
  | { readonly kind: "wait"; readonly reason: WaitReason };

const wait = (reason: WaitReason): FoundingDecision => ({ kind: "wait", reason });

export function decideFounding(
  settings: FoundingSettings,
  evidence: FoundingEvidence,
): FoundingDecision {
  const applicant: Applicant = { ...settings, ...evidence };
  const admission = findAdmission(applicant);
  if (admission !== null) return { kind: "start", admission };
  if (isAddressTaken(applicant)) return wait({ kind: "address_taken" });
  const successor = findSuccessor(applicant);
  if (successor !== null) return wait({ kind: "replaced", successor });
  const objection = findObjection(applicant);
  if (objection !== null) return wait(objection);
  const member = findSponsor(applicant);
  if (member !== null) {
    if (applicant.mustFound && isEmpty(applicant)) return wait({ kind: "cluster_running" });
    const sponsor = { address: member.address, name: member.name, nodeId: member.reply.nodeId };
    const replaces = findFormerSelf(applicant)?.id ?? null;
    return { kind: replaces === null ? "join" : "replace", sponsor, replaces };
  }
  const founders = findFounders(applicant);
  return founders === null ? wait(findObstacle(applicant)) : agreeOn(founders, applicant);
}

/** Takes the next step toward one pledge of all founders, which are all empty. */
function agreeOn(founders: Configuration, applicant: Applicant): FoundingDecision {
  const { backup, diskId, naming, pledge: ownPledge } = applicant;
  const checksum = checksumOf(backup);
  const pledge = pledgeFor(founders, checksum);
  if (ownPledge !== null && ownPledge !== pledge) return { kind: "renew" };
  const mismatch = compareBackups(applicant);
  // A pledge would keep this node from opening the file that the operator provides next.
  if (mismatch !== null) return ownPledge === null ? wait(mismatch) : { kind: "renew" };
  const pledges = pledgesIn(applicant);
  if (pledges.some((one) => one !== null && one !== pledge)) return { kind: "await_pledges" };
  if (pledges.includes(null)) return { kind: "pledge", pledge };
  const own = founders.voters.find(({ name }) => name === naming.name);
  assert(own !== undefined, "a founder is among the founders");
  const admission = { nodeId: own.id, diskId, founders, clusterId: null, checksum };
  return { kind: "found", admission };
}

/** Returns null if the founders restore nothing, or have all opened the same backup. */
function compareBackups(applicant: Applicant): WaitReason | null {
  if (applicant.restoreFile === null) return null;
  const offers = offersIn(applicant).map(({ backup }) => backup);
  if (offers.some((one) => one?.kind === "unreadable")) return { kind: "backup_unreadable" };
  if (offers.includes(null)) return { kind: "backup_pending" };
  return new Set(offers.map(checksumOf)).size > 1 ? { kind: "backups_differ" } : null;
}

/** Explains why the peers allow neither founding nor joining. */
function findObstacle(applicant: Applicant): WaitReason {
  const { damage, formerCluster, pinnedCluster, survey } = applicant;
  const members = membersIn(applicant);
  if (spansRecovery(members)) return { kind: "split_by_recovery" };
  if (members.some(({ reply }) => reply.hasLeader)) return { kind: "several_clusters" };
  const [best] = members.toSorted((a, b) => b.reply.committedIndex - a.reply.committedIndex);
  // Advice for a recovered cluster without a leader would read as advice for this node's old one.
  if (best && formerCluster && relation(formerCluster, best.reply.clusterId) === "successor") {
    const exclusion = { address: best.address, successor: best.reply.clusterId };
    return { kind: "left_behind", exclusion };
  }
  // The survey lacks this node's own evidence if it cannot reach its listed address.
  if (applicant.exclusion?.successor) {
    return { kind: "left_behind", exclusion: applicant.exclusion };
  }
  const exclusion = findExclusion(best?.reply ?? formerCluster ?? pinnedCluster, survey);
  // Without a member, only a recovery or this node's own removal explains the wait.
  if (exclusion && (best || exclusion.successor !== null || applicant.exclusion)) {
    return { kind: "left_behind", exclusion };
  }
  const wouldRestore = applicant.restoreFile !== null && isEmpty(applicant);
  // A provisional ID shows that the peers are in the middle of a restore themselves.
  if (best && wouldRestore && !isProvisional(best.reply.clusterId)) return { kind: "data_remains" };
  if (best) return { kind: "no_leader", lostMajority: findLostMajority(best.reply, survey) };
  if (damage) return { kind: "damaged", damage };
  if (formerCluster !== null) return { kind: "removed" };
  return { kind: pinnedCluster === null ? "not_all_empty" : "pinned_elsewhere" };
}

const seesNoData = (applicant: Applicant): boolean =>
  isEmpty(applicant) && applicant.survey.length > 0 && !hasPeerWithData(applicant.survey);

/**
 * Finds evidence that the empty nodes have lost a cluster instead of being new.
 * `--new-cluster-after` names the cluster that it gives up, so it no longer applies once the new
 * cluster has stored a backup.
 */
export function findObjection(applicant: Applicant): WaitReason | null {
  const { abandonedClusters, listing, mustFound, pinnedCluster } = applicant;
  if (!seesNoData(applicant)) return null;
  if (pinnedCluster !== null) return { kind: "pinned" };
  if (listing === null || mustFound) return null;
  if (listing.kind === "unlistable") return { kind: "unlistable", cause: listing.reason };
  if (abandonedClusters.includes(listing.cluster)) return null;
  if (listing.restores === "other") return { kind: "earlier_cluster", latest: listing };
  const mayBeLeftOver = listing.wasRestored && listing.restores === "latest_at_location";
  return mayBeLeftOver ? { kind: "restore_unconfirmed", latest: listing } : null;
}

/** Whether to list `--backup-to` after a survey. Joining does not depend on it. */
export const needsListing = (applicant: Applicant): boolean =>
  seesNoData(applicant) && applicant.pinnedCluster === null;

/** Whether to open `--restore` after the listing. A node that has pledged keeps its file. */
export const needsBackup = (applicant: Applicant): boolean =>
  applicant.restoreFile !== null &&
  applicant.pledge === null &&
  findObjection(applicant) === null &&
  findFounders(applicant) !== null;
