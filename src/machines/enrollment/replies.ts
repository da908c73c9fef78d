/** The replies of a node that is not a member to the inquiries of its peers. */
import type { InquiryReply } from "../../model/enrollment";
import { findObjection } from "./founding";
import type { Applicant } from "./survey";
import { describeWait } from "./wait-reasons";

/** Prevents founding like a missing reply, but shows `balsa recover` that no voter runs here. */
const refusal = (reason: string): InquiryReply => ({ kind: "failed", reason, mayVote: false });

/** The state of the node's disk, regardless of any objection. */
export function stateOf(applicant: Applicant): InquiryReply {
  const { backup, damage, diskId, exclusion, formerCluster, naming, plan, pledge } = applicant;
  const { name } = naming;
  if (damage?.clusterId === null) return refusal("its data is damaged");
  return formerCluster === null
    ? { kind: "empty", name, diskId, plan, pledge, backup: backup ?? undefined }
    : { kind: "removed", name, diskId, clusterId: formerCluster, exclusion };
}

/** The peers may not see this node's evidence, so they receive its objection and report it too. */
export function replyToInquiry(applicant: Applicant): InquiryReply {
  const objection = findObjection(applicant);
  if (objection === null) return stateOf(applicant);
  return refusal(describeWait(objection, applicant));
}
