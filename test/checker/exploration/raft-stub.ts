/**
 * What enrollment needs of Raft and the disks. A cluster can have a leader while a majority of its
 * voters have intact logs. Each member finds or loses that leader in a step of its own, and a
 * membership change reaches the intact voters atomically.
 */
import type { Admission } from "../../../src/machines/enrollment/survey";
import { majority } from "../../../src/machines/raft/context";
import { findNamesake, type ListedPeer, type MemberState } from "../../../src/model/enrollment";
import {
  type Configuration,
  clusterId,
  type DiskId,
  logIndex,
  type Member,
  membersOf,
  type NodeId,
  nodeId,
} from "../../../src/model/types";
import { NAMES } from "./disk-ids";
import type { Step } from "./search";

export interface Replica extends Omit<MemberState, "kind" | "mayVote"> {
  /** A node runs with a deleted log but cannot vote. With a corrupt one, it cannot start. */
  readonly log: "empty" | "entries" | "deleted" | "corrupt";
}

/** The replica of each node, or null for an empty disk. */
export type Replicas = readonly (Replica | null)[];

export interface EnrollRequest extends ListedPeer {
  readonly diskId: DiskId;
  readonly replaces: NodeId | null;
  /** The index of the node that receives the request. */
  readonly sponsor: number;
}

/** Like the real cluster ID, a founder's consists of the founders' disk IDs and the backup. */
export function createReplica(admission: Admission): Replica {
  const { checksum, diskId, founders } = admission;
  const disks = founders.voters.map((founder) => founder.diskId).join("+");
  const origin = checksum === null ? "empty" : `backup-${checksum}`;
  return {
    nodeId: admission.nodeId,
    diskId,
    clusterId: admission.clusterId ?? clusterId(`${disks}/${origin}`),
    founders,
    committed: founders,
    committedIndex: logIndex(0),
    hasLeader: false,
    log: "empty",
  };
}

export const isRestored = (replica: Replica): boolean => replica.clusterId.includes("/backup-");

const mayVote = ({ log }: Replica): boolean => log === "empty" || log === "entries";

export const isAmong = (members: readonly Member[], { diskId }: Replica): boolean =>
  members.some((member) => member.diskId === diskId);

export function memberState(replica: Replica): MemberState {
  const { log: _, ...state } = replica;
  return { kind: "member", ...state, mayVote: mayVote(replica) };
}

/** Returns a replica with the latest configuration, if that has a quorum. */
export function findLeader(replicas: Replicas): Replica | null {
  const intact = replicas.filter((one): one is Replica => one !== null && mayVote(one));
  const [latest] = intact.toSorted((a, b) => b.committedIndex - a.committedIndex);
  if (latest === undefined) return null;
  const { voters } = latest.committed;
  const votes = intact.filter((one) => isAmong(voters, one)).length;
  return votes >= majority(voters.length) ? latest : null;
}

const follow = (replica: Replica, { committed, committedIndex }: Replica): Replica => ({
  ...replica,
  ...{ committed, committedIndex, hasLeader: true, log: "entries" },
});

function commit(replicas: Replicas, leader: Replica, committed: Configuration): Replicas {
  const next = { ...leader, committed, committedIndex: logIndex(leader.committedIndex + 1) };
  return replicas.map((one) =>
    one && mayVote(one) && isAmong(committed.voters, one) ? follow(one, next) : one,
  );
}

/** Replaces the applicant's former self with a learner. Returns null if the request is refused. */
export function enroll(replicas: Replicas, request: EnrollRequest): Replicas | null {
  const { address: peerAddress, diskId, name, replaces, sponsor } = request;
  const leader = findLeader(replicas);
  if (leader === null || !replicas[sponsor]?.hasLeader) return null;
  const { learners, voters } = leader.committed;
  const members = membersOf(leader.committed);
  const former = findNamesake(members, request);
  if ((former?.id ?? null) !== replaces || former?.diskId === diskId) return null;
  const id = nodeId(Math.max(...members.map((member) => member.id)) + 1);
  const learner = { id, name, peerAddress, diskId, stays: false };
  return commit(replicas, leader, {
    voters: voters.filter((one) => one !== former),
    learners: [...learners.filter((one) => one !== former), learner],
    removed: [],
  });
}

export function raftSteps(replicas: Replicas): readonly Step<Replicas>[] {
  const leader = findLeader(replicas);
  const steps: Step<Replicas>[] = [];
  for (const [index, own] of replicas.entries()) {
    if (own === null || own.log === "corrupt") continue;
    const name = NAMES[index];
    const isLed = leader !== null && isAmong(membersOf(leader.committed), own);
    if (own.hasLeader) {
      const to = replicas.with(index, { ...own, hasLeader: false });
      steps.push({ label: `${name} loses the leader`, to, isFault: isLed });
    }
    if (!isLed) continue;
    const { learners, voters } = leader.committed;
    const learner = learners.find(({ diskId }) => diskId === own.diskId);
    if (!own.hasLeader || own.committedIndex < leader.committedIndex) {
      const to = replicas.with(index, follow(own, leader));
      steps.push({ label: `${name} receives entries from a leader`, to });
    } else if (learner !== undefined) {
      const others = learners.filter((one) => one !== learner);
      const promoted = { voters: [...voters, learner], learners: others, removed: [] };
      steps.push({ label: `${name} becomes a voter`, to: commit(replicas, leader, promoted) });
    }
  }
  return steps;
}
