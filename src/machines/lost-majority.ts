/**
 * Recognizes a cluster that only a recovery can continue. A voter with rolled-back, damaged or
 * missing data waits for a majority to admit it again, so too many of them wait forever. Members
 * and waiting nodes draw this conclusion from the same replies, and so give the same advice.
 */
import { formatList } from "../base/wording";
import {
  findNamesake,
  type InquiryReply,
  type ListedPeer,
  type MemberState,
} from "../model/enrollment";
import type { Member } from "../model/types";
import { majority } from "./raft/context";
import { relation } from "./relation";

export type PeerReply = ListedPeer & { readonly reply: InquiryReply };

export interface LostMajority {
  /** The names of the running voters that have no usable data. */
  readonly lost: readonly string[];
  /** The names of the other voters, or of the learners if no voter is left. */
  readonly survivors: readonly string[];
}

/**
 * Checks the cluster of `member`. A voter that is slow or down never counts as lost. Returns null
 * if a member has lost entries or has another history, because the operator must then choose.
 */
export function findLostMajority(
  member: MemberState,
  replies: readonly PeerReply[],
): LostMajority | null {
  const peers = replies.flatMap(({ reply }) => (reply.kind === "member" ? [reply] : []));
  const isStranded = (one: MemberState) =>
    !one.hasLeader && one.mayVote !== false && relation(member, one.clusterId) === "same";
  if (![member, ...peers].every(isStranded)) return null;
  const { learners, voters } = member.committed;
  const lost = replies.flatMap(({ reply, ...peer }) => {
    const voter = findNamesake(voters, peer);
    if (voter === undefined) return [];
    const isUnusable = reply.kind === "removed" && relation(member, reply.clusterId) === "same";
    // A founder that has not started yet is empty too, but has the recorded disk.
    const isWiped = reply.kind === "empty" && reply.diskId !== voter.diskId;
    return isUnusable || isWiped ? [voter] : [];
  });
  const left = voters.filter((voter) => !lost.includes(voter));
  const survivors = left.length > 0 ? left : learners;
  if (left.length >= majority(voters.length) || survivors.length === 0) return null;
  return { lost: namesOf(lost), survivors: namesOf(survivors) };
}

const namesOf = (members: readonly Member[]): readonly string[] =>
  members.map(({ name, peerAddress }) => name ?? peerAddress).sort();

/** `command` lacks `--yes`. Only a survivor knows its own data directory. */
export function describeLostMajority(
  { lost, survivors }: LostMajority,
  command = "balsa recover --data DIR",
): string {
  const names = formatList(survivors);
  const node = survivors.length === 1 ? names : `whichever of ${names} has the latest log`;
  return (
    `no majority can vote, because the data of ${formatList(lost)} is rolled back, damaged or ` +
    `missing: unless you can mount the current data, stop ${names}, run \`${command} --yes\` on ` +
    `${node}, and start ${names} again; the others then rejoin, and writes that only they ` +
    "had are lost"
  );
}
